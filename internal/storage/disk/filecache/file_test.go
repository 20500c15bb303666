package filecache

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"tidemark/vfs"
)

func TestEvictedFileKeepsItsWriteBackError(t *testing.T) {
	disk := vfs.NewMem()
	cache := New(disk, 1)
	f := cache.File("/f", os.O_RDWR|os.O_CREATE)
	_, err := f.WriteAt([]byte("x"), 0)
	closed := cache.Spare(1)
	if err = errors.Join(err, disk.FailWriteBack("/f", syscall.EIO)); err != nil || closed != 1 {
		t.Fatalf("closed %d files: %v", closed, err)
	}
	disk.DropCaches()
	if err := f.Sync(); !errors.Is(err, syscall.EIO) {
		t.Errorf("sync: got %v, want EIO", err)
	}
}
