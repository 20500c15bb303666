package quorum

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"tidemark/vfs"
)

const snapshotSuffix = ".checkpoint"

// SnapshotID identifies a snapshot of all records below EndOffset. Epoch is the leader epoch of the last record.
type SnapshotID struct {
	EndOffset int64
	Epoch     int32
}

// FileName returns the name of the snapshot's file.
func (s SnapshotID) FileName() string {
	return fmt.Sprintf("%020d-%010d%s", s.EndOffset, s.Epoch, snapshotSuffix)
}

// parseSnapshotName reads what [SnapshotID.FileName] writes.
func parseSnapshotName(name string) (SnapshotID, bool) {
	id, ok := strings.CutSuffix(name, snapshotSuffix)
	if !ok || len(id) != 31 || id[20] != '-' {
		return SnapshotID{}, false
	}
	end, err1 := strconv.ParseUint(id[:20], 10, 63)
	epoch, err2 := strconv.ParseUint(id[21:], 10, 31)
	return SnapshotID{int64(end), int32(epoch)}, err1 == nil && err2 == nil
}

// listSnapshots returns the snapshots in a folder, oldest first. It also removes the leftovers of interrupted writes
// and removals.
func listSnapshots(fsys vfs.FS, dir string) ([]SnapshotID, error) {
	entries, err := fsys.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		name := e.Name()
		for _, leftover := range []string{".part", ".deleted"} {
			if base, ok := strings.CutSuffix(name, leftover); ok && strings.HasSuffix(base, snapshotSuffix) {
				if err := fsys.Remove(filepath.Join(dir, name)); err != nil {
					return nil, err
				}
			}
		}
	}
	return snapshotsOf(entries), nil
}

// snapshotsOf returns the snapshots in a folder listing, oldest first.
func snapshotsOf(entries []fs.DirEntry) (list []SnapshotID) {
	for _, e := range entries {
		if id, ok := parseSnapshotName(e.Name()); ok {
			list = append(list, id)
		}
	}
	slices.SortFunc(list, func(a, b SnapshotID) int {
		if a.EndOffset != b.EndOffset {
			return int(min(max(a.EndOffset-b.EndOffset, -1), 1))
		}
		return int(a.Epoch) - int(b.Epoch)
	})
	return list
}
