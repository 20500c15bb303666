package tiers

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/cluster/tiered/tiering"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// recovery returns the value of config.RemoteRecoveryKey, and warns unless it is the default. A node restored with
// --rehearse stays in rehearsal mode regardless of its configs.
func (s *Storage) recovery(metadataDir string) string {
	mode := s.config().Recovery
	if _, err := s.fs.Stat(filepath.Join(metadataDir, layout.RehearsalFile)); err == nil {
		mode = config.RecoveryRehearse
	}
	switch mode {
	case config.RecoveryRehearse:
		s.log.Warn("this is a rehearsal: the broker reads remote storage, but uploads and deletes nothing")
	case config.RecoveryBucket, config.RecoveryLocal:
		s.log.Warn("this broker takes over its remote segments from any other owner: remove the setting before the next "+
			"restart", config.RemoteRecoveryKey, mode)
	}
	return mode
}

func hasOneBroker(image *metadata.Image) bool {
	return image == nil || len(slices.Collect(image.Brokers())) <= 1
}

// diskIdentity returns a fingerprint that changes when the directories are copied. It consists of the inode number and
// ctime of each meta.properties file.
func (s *Storage) diskIdentity() string {
	c := s.settings.Broker()
	var identity []byte
	for _, dir := range append([]string{c.MetadataLogDir}, c.LogDirs...) {
		switch inode, changed, err := statFile(s.fs, filepath.Join(dir, layout.MetaPropertiesFile)); {
		case err != nil: // the directory is offline
		case inode != 0:
			identity = fmt.Appendf(identity, "%d:%d,", inode, changed.UnixNano())
		default:
			identity = fmt.Appendf(identity, "%d,", changed.UnixNano())
		}
	}
	return string(identity)
}

// statFile returns a file's inode number and ctime. For a file system in memory, it returns 0 and the mtime.
func statFile(fsys vfs.FS, name string) (inode uint64, changed time.Time, err error) {
	info, err := fsys.Stat(name)
	if err != nil {
		return 0, time.Time{}, err
	}
	var stat unix.Stat_t
	if info.Sys() != nil && unix.Stat(name, &stat) == nil {
		return stat.Ino, time.Unix(0, stat.Ctim.Nano()), nil
	}
	return 0, info.ModTime(), nil
}

// readShutdown examines the clean shutdown markers of the log directories, and returns the time of the earliest. It
// returns the zero value after a crash, and if the directories may have been copied or restored.
func (s *Storage) readShutdown() tiering.Shutdown {
	var times []time.Time
	for _, dir := range s.settings.Broker().LogDirs {
		switch marker, err := s.fs.Stat(filepath.Join(dir, checkpoint.CleanShutdownFile)); {
		case err != nil: // the broker has crashed, or the directory is new or offline
		case copiedSince(s.fs, dir, marker.ModTime()):
			return tiering.Shutdown{}
		default:
			times = append(times, marker.ModTime())
		}
	}
	if len(times) == 0 || s.checkMarkerDeleted() {
		return tiering.Shutdown{}
	}
	return tiering.Shutdown{Time: slices.MinFunc(times, time.Time.Compare)}
}

// checkMarkerDeleted reports whether layout.RemoteCheckedFile is missing although the previous process was a version
// that writes it. Operators delete the file from a restored disk snapshot.
func (s *Storage) checkMarkerDeleted() bool {
	c := s.settings.Broker()
	if _, err := s.fs.Stat(filepath.Join(c.MetadataLogDir, layout.RemoteCheckedFile)); err == nil {
		return false
	}
	image, _ := metalog.ReadImage(s.fs, c.MetadataLogDir) // opening the metadata log reports any error
	last := image.Broker(c.NodeID)
	return last == nil || metadata.ProgramOf(last.IncarnationID) == metadata.CurrentTidemark
}

// minUptime is less than any broker with remote segments has been running since it was formatted.
const minUptime = 100 * time.Millisecond

// copiedSince reports whether a log directory may have been copied since the shutdown that its marker dates from. A
// copy cannot preserve ctimes. If it does not preserve the marker's mtime either, it is recognized only if it was quick
// or has created a partition directory after the marker.
func copiedSince(fsys vfs.FS, dir string, shutdown time.Time) bool {
	changedAfter := func(name string, limit time.Time) bool {
		_, changed, err := statFile(fsys, filepath.Join(dir, name))
		return err != nil || changed.After(limit)
	}
	copied := changedAfter(layout.MetaPropertiesFile, shutdown.Add(-minUptime))
	err := vfs.EachEntry(fsys, dir, func(e fs.DirEntry) error {
		// The metadata log may be closed after the marker is written.
		copied = copied || e.IsDir() && e.Name() != layout.MetadataDir && !layout.IsForeign(fsys, dir, e.Name()) &&
			changedAfter(e.Name(), shutdown)
		return nil
	})
	return copied || err != nil
}
