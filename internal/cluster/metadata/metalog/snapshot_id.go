package metalog

import (
	"cmp"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// SnapshotID identifies a snapshot of all records below EndOffset. Epoch is the leader epoch of the last record.
type SnapshotID struct {
	EndOffset int64 `json:"endOffset"`
	Epoch     int32 `json:"epoch"`
}

// Compare orders two log ends as Raft does: by epoch, and then by offset.
func (s SnapshotID) Compare(other SnapshotID) int {
	return cmp.Or(cmp.Compare(s.Epoch, other.Epoch), cmp.Compare(s.EndOffset, other.EndOffset))
}

// FileName returns the name of the snapshot's file.
func (s SnapshotID) FileName() string {
	return layout.MetadataSnapshotName(s.EndOffset, s.Epoch)
}

// listSnapshots returns the snapshots in a directory, oldest first. It also removes the leftovers of interrupted writes
// and removals.
func listSnapshots(fsys vfs.FS, dir string) ([]SnapshotID, error) {
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		name := e.Name()
		for _, leftover := range []string{".part", ".deleted"} {
			if base, ok := strings.CutSuffix(name, leftover); ok && strings.HasSuffix(base, layout.MetadataSnapshot) {
				if err := fsys.Remove(filepath.Join(dir, name)); err != nil {
					return nil, err
				}
			}
		}
	}
	return snapshotsOf(entries), nil
}

// snapshotsOf returns the snapshots in a directory listing, oldest first.
func snapshotsOf(entries []fs.DirEntry) (list []SnapshotID) {
	for _, e := range entries {
		if end, epoch, suffix, ok := layout.ParseMetadataSnapshot(e.Name()); ok && suffix == "" {
			list = append(list, SnapshotID{end, epoch})
		}
	}
	slices.SortFunc(list, func(a, b SnapshotID) int {
		return cmp.Or(cmp.Compare(a.EndOffset, b.EndOffset), cmp.Compare(a.Epoch, b.Epoch))
	})
	return list
}
