package inspect

import (
	"errors"
	"io/fs"
	"path/filepath"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/logdir"
	"tidemark/vfs"
)

// dirState holds the content of the files at the top level of a log directory.
type dirState struct {
	path      string
	clean     bool                       // the clean marker exists
	node      *checkpoint.MetaProperties // nil if meta.properties is missing or malformed
	zooKeeper bool                       // a broker in ZooKeeper mode wrote meta.properties; node is nil then
	recovery  checkpoint.Offsets
	start     checkpoint.Offsets
	high      checkpoint.Offsets
	cleaner   checkpoint.Offsets
	// cleanerKnown is true if the cleaner's checkpoint exists. A partition that it does not list was never compacted.
	cleanerKnown bool
}

// offsetFiles returns the offset checkpoints, starting with the most reliable source for the end of a log.
func (s *dirState) offsetFiles() []offsetFile {
	return []offsetFile{
		{checkpoint.RecoveryPointFile, &s.recovery}, {checkpoint.HighWatermarkFile, &s.high},
		{checkpoint.LogStartOffsetFile, &s.start}, {checkpoint.CleanerOffsetFile, &s.cleaner},
	}
}

type offsetFile struct {
	name  string
	lines *checkpoint.Offsets
}

// readDirState reports each malformed file to the callback and treats that file as empty.
func readDirState(fsys vfs.FS, dir string, malformed func(file string, err *checkpoint.MalformedError)) (*dirState,
	error) {
	s := &dirState{path: dir}
	if _, err := fsys.Stat(filepath.Join(dir, checkpoint.CleanShutdownFile)); err == nil {
		s.clean = true
	}
	for _, f := range s.offsetFiles() {
		lines, err := readOffsets(fsys, dir, f.name)
		var bad *checkpoint.MalformedError
		switch {
		case errors.As(err, &bad):
			malformed(f.name, bad)
		case err != nil:
			return nil, err
		}
		*f.lines = lines
	}
	if size, err := fileSize(fsys, filepath.Join(dir, checkpoint.CleanerOffsetFile)); err == nil {
		s.cleanerKnown = size >= 0 && s.cleaner != nil
	}
	node, err := checkpoint.ReadMetaProperties(fsys, filepath.Join(dir, checkpoint.MetaPropertiesFile))
	var bad *checkpoint.MalformedError
	switch {
	case errors.As(err, &bad):
		malformed(checkpoint.MetaPropertiesFile, bad)
	case errors.As(err, new(*checkpoint.ZooKeeperError)):
		s.zooKeeper = true
	case err == nil:
		s.node = &node
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}
	return s, nil
}

// OfZooKeeperMode returns the log directories of the targets that a broker in ZooKeeper mode wrote.
func OfZooKeeperMode(fsys vfs.FS, targets []Target) (dirs []string) {
	seen := map[string]bool{"": true}
	for _, t := range targets {
		if seen[t.LogDir] {
			continue
		}
		seen[t.LogDir] = true
		_, err := checkpoint.ReadMetaProperties(fsys, filepath.Join(t.LogDir, checkpoint.MetaPropertiesFile))
		if errors.As(err, new(*checkpoint.ZooKeeperError)) {
			dirs = append(dirs, t.LogDir)
		}
	}
	return dirs
}

// evidence names a file that shows how far a log once reached.
type evidence struct {
	file string // "" if there is no evidence
	end  int64  // the log reached this offset
}

// evidence returns the highest offset that any checkpoint has for a partition.
func (s *dirState) evidence(tp kafka.TopicPartition) (t evidence) {
	for _, f := range s.offsetFiles() {
		if offset, ok := (*f.lines)[tp]; ok && (t.file == "" || offset > t.end) {
			t = evidence{f.name, offset}
		}
	}
	return t
}

func readOffsets(fsys vfs.FS, dir, file string) (checkpoint.Offsets, error) {
	return checkpoint.ReadOffsets(fsys, filepath.Join(dir, file))
}

// startOffset returns the partition's checkpointed log start offset, or 0 if it is missing or unreadable.
func startOffset(fsys vfs.FS, t Target) int64 {
	if t.LogDir == "" || t.State != layout.Live {
		return 0
	}
	offsets, err := readOffsets(fsys, t.LogDir, checkpoint.LogStartOffsetFile)
	if err != nil {
		return 0
	}
	return logdir.OwnStartOffset(fsys, t.LogDir, t.Dir, offsets[t.key()])
}

// lockHolder reports whether a process holds the lock of a target's log directory. pid is 0 if it is unknown.
func lockHolder(fsys vfs.FS, t Target) (held bool, pid int, err error) {
	if t.LogDir == "" {
		return false, 0, nil
	}
	l, err := vfs.Locked(fsys, filepath.Join(t.LogDir, layout.LockFile))
	if err != nil || l == nil {
		return false, 0, err
	}
	return true, l.PID, nil
}
