package proc

import (
	"os"
	"testing"

	"tidemark/vfs"
)

// RoomyDir returns a temporary directory for a broker that receives replicas from "tidemark cluster", which keeps a
// tenth of each disk free. If the host's disk is too full for that, the directory is in shared memory where available.
func RoomyDir(t testing.TB) string {
	dir := t.TempDir()
	total, _, _ := vfs.TotalBytes(vfs.OS(), dir)
	if free, known, _ := vfs.FreeBytes(vfs.OS(), dir); !known || free > total/8 {
		return dir
	}
	inMemory, err := os.MkdirTemp("/dev/shm", "tidemark-test-")
	if err != nil {
		t.Logf("the disk may be too full for this test, and shared memory is not available: %v", err)
		return dir
	}
	t.Cleanup(func() { _ = os.RemoveAll(inMemory) })
	return inMemory
}
