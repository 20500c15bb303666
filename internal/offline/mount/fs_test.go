package mount_test

import (
	"testing"

	"tidemark/internal/offline/mount"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

func TestSyncsReachTheRealFileSystem(t *testing.T) {
	disk := vfs.NewMem()
	must.Succeed(t, vfs.WriteFileAtomic(mount.New(t.Context(), disk), "/file", []byte("x")))
	if paths := offlinetest.Unsynced(disk); len(paths) > 0 {
		t.Errorf("not durable: %v", paths)
	}
}
