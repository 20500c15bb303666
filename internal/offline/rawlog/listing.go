package rawlog

import (
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// Listing holds one listing of a partition directory.
type Listing struct {
	Logs      []int64             // base offsets with a .log, ascending
	Files     map[int64]FileKinds // keyed by base offset
	Snapshots []int64             // ascending
	Others    []string            // every other name
}

// ListDir lists a partition directory.
func ListDir(fsys vfs.FS, dir string) (*Listing, error) {
	f := &Listing{Files: make(map[int64]FileKinds)}
	err := vfs.EachEntry(fsys, dir, func(e fs.DirEntry) error {
		base, kind, ok := layout.ParseFile(e.Name())
		switch {
		case e.IsDir():
			f.Others = append(f.Others, e.Name()+string(filepath.Separator))
		case ok && kind == layout.Snapshot:
			f.Snapshots = append(f.Snapshots, base)
		case !ok || !IsSegmentFile(kind):
			f.Others = append(f.Others, e.Name())
		default:
			f.Files[base] |= kindOf(kind)
			if kind == layout.Log {
				f.Logs = append(f.Logs, base)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(f.Logs)
	slices.Sort(f.Snapshots)
	slices.Sort(f.Others)
	return f, nil
}

// NextBase returns the base offset of the segment after segment i, or -1.
func (l *Listing) NextBase(i int) int64 {
	if i+1 < len(l.Logs) {
		return l.Logs[i+1]
	}
	return -1
}

// Names returns the names of all files except logs and producer snapshots.
func (l *Listing) Names() []string {
	out := slices.Clone(l.Others)
	for _, base := range l.Bases() {
		for _, kind := range []string{layout.OffsetIndex, layout.TimeIndex, layout.TxnIndex} {
			if l.Files[base].Has(kind) {
				out = append(out, layout.FileName(base, kind))
			}
		}
	}
	return out
}

// Bases returns the base offsets that have a log or an index, ascending.
func (l *Listing) Bases() []int64 { return slices.Sorted(maps.Keys(l.Files)) }

// FileKinds is the set of a segment's existing files: the bits of [segment.PresentFiles], plus hasLog.
type FileKinds segment.PresentFiles

// Has reports whether the file with a suffix, such as layout.Log, exists.
func (k FileKinds) Has(suffix string) bool { return k&kindOf(suffix) != 0 }

// Indexes returns the set without the log.
func (k FileKinds) Indexes() segment.PresentFiles { return segment.PresentFiles(k &^ hasLog) }

const hasLog FileKinds = 1 << 31

// kindOf returns the bit for the suffix of a log or index file, and 0 for any other suffix.
func kindOf(suffix string) FileKinds {
	switch suffix {
	case layout.Log:
		return hasLog
	case layout.OffsetIndex:
		return FileKinds(segment.HasIndex)
	case layout.TimeIndex:
		return FileKinds(segment.HasTime)
	case layout.TxnIndex:
		return FileKinds(segment.HasTxn)
	}
	return 0
}

// IsSegmentFile reports whether a suffix is that of a log or of one of its indexes.
func IsSegmentFile(suffix string) bool { return kindOf(suffix) != 0 }

// IsUnnumberedFile reports whether name is one of the files in a partition directory whose name does not begin with an
// offset.
func IsUnnumberedFile(name string) bool {
	if _, _, ok := layout.ParseOwnFile(name); ok {
		return true
	}
	if _, ok := layout.ParseStartMarker(name); ok {
		return true
	}
	if _, ok := layout.ParseHoleMarker(name); ok || name == layout.ManifestFile {
		return true
	}
	switch name {
	case checkpoint.LeaderEpochFile, checkpoint.PartitionMetadataFile, verification.File, layout.QuorumStateFile,
		layout.MetadataCommitFile, layout.MetadataRepairFile:
		return true
	}
	return false
}
