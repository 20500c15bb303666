package inspect

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"tidemark/internal/checkpoint"
	"tidemark/internal/commitlog"
	"tidemark/internal/producerstate"
	"tidemark/internal/segment"
	"tidemark/vfs"
)

// isFolder reports whether an entry of a directory is a folder, or a link to one. lost is why the other end of a link
// cannot be reached.
func isFolder(fsys vfs.FS, dir string, e fs.DirEntry) (folder bool, lost error) {
	folder, err := vfs.IsFolder(fsys, dir, e)
	if err != nil {
		return false, nowhere(filepath.Join(dir, e.Name()), err)
	}
	return folder, nil
}

func nowhere(path string, err error) error {
	return fmt.Errorf("%s is a link that leads nowhere: %w", path, err)
}

// lostLink explains the error of a path that is a link whose other end cannot be reached, and returns others as they
// are.
func lostLink(fsys vfs.FS, path string, err error) error {
	entries, listErr := fsys.ReadDir(filepath.Dir(absolute(path)))
	if listErr != nil {
		return err
	}
	name := filepath.Base(absolute(path))
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return e.Name() == name && e.Type()&fs.ModeSymlink != 0
	}) {
		return nowhere(path, err)
	}
	return err
}

// dirFiles are the files of a log directory itself.
var dirFiles = []string{
	checkpoint.MetaPropertiesFile, checkpoint.RecoveryPointFile, checkpoint.HighWatermarkFile,
	checkpoint.LogStartOffsetFile, checkpoint.CleanerOffsetFile, bootstrapFile, checkpoint.CleanShutdownFile, lockFile,
}

// standsForFolder reports whether a file among several means the folder that it is in, as one of DIR/* does.
func standsForFolder(path string) bool {
	name := filepath.Base(path)
	return slices.Contains(dirFiles, name) || slices.Contains(knownNames, name)
}

// addFile adds a file's segment, to the target before when that is of the same folder. Among several files a producer
// snapshot is passed over: it lies beside the segment that is meant.
func addFile(fsys vfs.FS, out []Target, path string, several bool) ([]Target, error) {
	base, kind, ok := splitName(filepath.Base(path))
	switch {
	case !ok:
		return nil, fmt.Errorf("%s: not a file of a partition (NNNNNNNNNNNNNNNNNNNN.log, .index, …)", path)
	case several && kind == producerstate.SnapshotSuffix:
		return out, nil
	case !plainKind(kind):
		return nil, notSegment(path, kind)
	}
	dir := filepath.Dir(path)
	log := filepath.Join(dir, segment.Name(base, segment.LogSuffix))
	if size, err := fileSize(fsys, log); err != nil {
		return nil, err
	} else if size < 0 {
		return nil, fmt.Errorf("%s: the log of this segment is not there: %s holds its records", path, log)
	}
	if n := len(out); n > 0 && out[n-1].Dir == dir && out[n-1].Segments != nil {
		if !out[n-1].wants(base) {
			out[n-1].Segments = append(out[n-1].Segments, base)
		}
		return out, nil
	}
	t := partitionTarget(fsys, dir)
	t.Segments = []int64{base}
	return append(out, t), nil
}

// packed are endings of compressed files.
var packed = []string{".gz", ".bz2", ".xz", ".zst", ".lz4", ".zip", ".7z", ".Z"}

// notSegment says why a file with a segment's number is none, and what to do.
func notSegment(path, kind string) error {
	advice := "if it holds a segment, copy it into a folder of its own, under a name that ends in .log"
	switch {
	case slices.Contains(packed, filepath.Ext(kind)):
		advice = "decompress it first"
	case kind == producerstate.SnapshotSuffix:
		advice = "it is checked with its partition: give the folder " + filepath.Dir(path)
	case strings.HasSuffix(kind, segment.DeletedSuffix):
		advice = "it waits for its removal; to look into it, copy it into a folder of its own, without this ending"
	}
	return fmt.Errorf("%s: not a segment, since its name ends in %q and not in .log: %s", path, kind, advice)
}

// knownNames are files of a partition's folder that are not numbered.
var knownNames = []string{
	checkpoint.LeaderEpochFile, checkpoint.PartitionMetadataFile, commitlog.SealsFile, quorumStateFile,
}
