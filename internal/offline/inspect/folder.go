package inspect

import (
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// folder holds one listing of a partition's folder.
type folder struct {
	logs      []int64             // base offsets with a .log, ascending
	files     map[int64]fileKinds // by base
	snapshots []int64             // ascending
	others    []string            // every other name
}

// readFolder lists a partition's folder.
func readFolder(fsys vfs.FS, dir string) (*folder, error) {
	f := &folder{files: make(map[int64]fileKinds)}
	err := vfs.EachEntry(fsys, dir, func(e fs.DirEntry) error {
		base, kind, ok := layout.ParseFile(e.Name())
		switch {
		case e.IsDir():
			f.others = append(f.others, e.Name()+string(filepath.Separator))
		case ok && kind == layout.Snapshot:
			f.snapshots = append(f.snapshots, base)
		case !ok || !plainKind(kind):
			f.others = append(f.others, e.Name())
		default:
			f.files[base] |= kindOf(kind)
			if kind == layout.Log {
				f.logs = append(f.logs, base)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(f.logs)
	slices.Sort(f.snapshots)
	slices.Sort(f.others)
	return f, nil
}

// nextBase returns the base offset of the segment after segment i, or -1.
func (f *folder) nextBase(i int) int64 {
	if i+1 < len(f.logs) {
		return f.logs[i+1]
	}
	return -1
}

// names returns the names of all files except logs and producer snapshots.
func (f *folder) names() []string {
	out := slices.Clone(f.others)
	for _, base := range f.Bases() {
		for _, kind := range []string{layout.OffsetIndex, layout.TimeIndex, layout.TxnIndex} {
			if f.files[base].has(kind) {
				out = append(out, layout.FileName(base, kind))
			}
		}
	}
	return out
}

// Bases returns the base offsets that have a log or an index, ascending.
func (f *folder) Bases() []int64 { return slices.Sorted(maps.Keys(f.files)) }

// fileKinds is the set of a segment's existing files: the bits of [segment.Present], plus hasLog.
type fileKinds segment.Present

// has reports whether the file with a suffix, such as layout.Log, exists.
func (k fileKinds) has(suffix string) bool { return k&kindOf(suffix) != 0 }

// indexes returns the set without the log.
func (k fileKinds) indexes() segment.Present { return segment.Present(k &^ hasLog) }

const hasLog fileKinds = 1 << 31

// kindOf returns the bit for the suffix of a log or index file, and 0 for any other suffix.
func kindOf(suffix string) fileKinds {
	switch suffix {
	case layout.Log:
		return hasLog
	case layout.OffsetIndex:
		return fileKinds(segment.HasIndex)
	case layout.TimeIndex:
		return fileKinds(segment.HasTime)
	case layout.TxnIndex:
		return fileKinds(segment.HasTxn)
	}
	return 0
}

// plainKind reports whether a suffix is that of a log or of one of its indexes.
func plainKind(suffix string) bool { return kindOf(suffix) != 0 }

// IsUnnumberedFile reports whether name is one of the files in a partition's folder that have no offset in their name.
func IsUnnumberedFile(name string) bool {
	switch name {
	case checkpoint.LeaderEpochFile, checkpoint.PartitionMetadataFile, commitlog.SealsFile, layout.QuorumStateFile:
		return true
	}
	return false
}
