package repair

import (
	"os"
	"testing"

	"tidemark/internal/storage/format/batchlog"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

func TestPatchThatWasNotSyncedIsUndone(t *testing.T) {
	disk := vfs.NewMem()
	must.Succeed(t, vfs.WriteFileAtomic(disk, "/log", []byte("bad")))
	fault := &faultfs.Nth{N: 1, Match: func(op faultfs.Op, _ string) bool { return op == faultfs.Sync }}
	f, err := faultfs.Wrap(disk, fault).OpenFile("/log", os.O_RDWR, 0)
	must.Succeed(t, err)
	err = patchInPlace(f, []batchlog.Patch{{Pos: 1, Data: []byte("e")}}, 3)
	if got, _ := vfs.ReadFile(disk, "/log"); err == nil || string(got) != "bad" {
		t.Errorf("the file holds %q after the error %v", got, err)
	}
}
