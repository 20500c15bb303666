package repair_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/offline/repair"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/golden"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

func TestRemoveDurably(t *testing.T) {
	disk := vfs.NewMem()
	must.Succeed(t, vfs.WriteFileAtomic(disk, "/file", nil), repair.RemoveDurably(disk, "/file"))
	if paths := offlinetest.Unsynced(disk); len(paths) > 0 {
		t.Errorf("not durable: %v", paths)
	}
}

// Removing a batch moves the later ones, so a power loss must not combine the old indexes with the new log, or the new
// indexes with the old log.
func TestLogAndIndexesAreReplacedInOrder(t *testing.T) {
	disk, dir := offlinetest.Load(t, golden.Load(t, "10-crash-torn-tail"), golden.Before)
	log, index := filepath.Join(dir, layout.FileName(78, layout.Log)), layout.FileName(78, layout.OffsetIndex)
	data := must.Value(vfs.ReadFile(disk, log))
	copy(data[1399+70:], "damage in many bytes")
	offlinetest.Replace(t, disk, log, data)
	disk.SyncAll()
	replaced, reindexed := false, false
	watched := faultfs.Wrap(disk, faultfs.Func(func(op faultfs.Op, name string) error {
		switch {
		case op == faultfs.Rename && strings.HasPrefix(name, log):
			replaced = true
			if slices.Contains(offlinetest.Unsynced(disk), filepath.Join(dir, index)) {
				t.Error("the log is replaced before its index is durably removed")
			}
		case op == faultfs.WriteAt && replaced && strings.Contains(name, index):
			reindexed = true
			if slices.Contains(offlinetest.Unsynced(disk), log) {
				t.Error("the index is written before the new log is durable")
			}
		}
		return nil
	}))
	_, _, _, err := offlinetest.Repair(t, watched, dir, true)
	if err != nil || !reindexed {
		t.Errorf("replaced %t, reindexed %t: %v", replaced, reindexed, err)
	}
}
