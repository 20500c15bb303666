package target

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
)

// dirFiles lists the files at the top level of a log directory.
var dirFiles = []string{
	checkpoint.MetaPropertiesFile, checkpoint.RecoveryPointFile, checkpoint.HighWatermarkFile,
	checkpoint.LogStartOffsetFile, checkpoint.CleanerOffsetFile, layout.BootstrapFile, checkpoint.CleanShutdownFile,
	layout.LockFile, layout.LocalStartsFile, layout.SyncedLogsFile, layout.RemoteDeletionsFile, layout.RemoteCheckedFile,
	layout.RehearsalFile,
	layout.SyncedReplicasFile, layout.ConventionFile,
}

// selectsDir reports whether a file, given among several paths, selects its whole directory. This makes DIR/* work
// like DIR.
func selectsDir(path string) bool {
	name := filepath.Base(path)
	return slices.Contains(dirFiles, name) || rawlog.IsUnnumberedFile(name)
}

// addFile adds the segment that a file belongs to, extending the last target if it is in the same directory. Among
// several paths a producer snapshot is skipped, because a wildcard matches it along with its segment.
func (r *resolver) addFile(path string) error {
	base, kind, ok := layout.ParseFile(filepath.Base(path))
	switch {
	case !ok:
		return fmt.Errorf("%s: not a file of a partition (NNNNNNNNNNNNNNNNNNNN.log, .index, …)", path)
	case r.several && kind == layout.Snapshot:
		return nil
	case !rawlog.IsSegmentFile(kind):
		return notSegment(path, kind)
	}
	dir := filepath.Dir(path)
	log := filepath.Join(dir, layout.FileName(base, layout.Log))
	if size, err := rawlog.FileSize(r.fs, log); err != nil {
		return err
	} else if size < 0 {
		return fmt.Errorf("%s: the segment's records are in %s, which is missing", path, log)
	}
	if n := len(r.found); n > 0 && r.found[n-1].Dir == dir && r.found[n-1].Segments != nil {
		if !r.found[n-1].Selects(base) {
			r.found[n-1].Segments = append(r.found[n-1].Segments, base)
		}
		return nil
	}
	t := r.partitionTarget(dir)
	t.Segments = []int64{base}
	r.found = append(r.found, t)
	return nil
}

// compressedExtensions lists the extensions of compressed files.
var compressedExtensions = []string{".gz", ".bz2", ".xz", ".zst", ".lz4", ".zip", ".7z", ".Z"}

// IsCompressed reports whether a file is named like the output of a compression tool.
func IsCompressed(name string) bool { return slices.Contains(compressedExtensions, filepath.Ext(name)) }

// notSegment explains why a numbered file is not a segment, and what to do about it.
func notSegment(path, kind string) error {
	advice := "if it holds a segment, copy it into a separate directory, under a name that ends in .log"
	switch {
	case IsCompressed(kind):
		advice = "decompress it first"
	case kind == layout.Snapshot:
		advice = "it is checked with its partition: specify the directory " + filepath.Dir(path)
	case strings.HasSuffix(kind, segment.DeletedSuffix):
		advice = "it is waiting to be deleted; to read it, copy it to a separate directory without this suffix"
	}
	return fmt.Errorf("%s: not a segment, because its name ends in %q and not in .log: %s", path, kind, advice)
}
