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

func TestSyncOfTheFileSystemReleasesTheInode(t *testing.T) {
	for _, writesMeanwhile := range []bool{false, true} {
		cache := New(vfs.NewMem(), 1)
		f := cache.File("/f", os.O_RDWR|os.O_CREATE)
		writeAndEvict := func() {
			if _, err := f.WriteAt([]byte("x"), 0); err != nil || cache.Spare(1) != 1 {
				t.Fatalf("the file was not evicted: %v", err)
			}
		}
		writeAndEvict()
		succeeded := f.BeginSync()
		if writesMeanwhile {
			writeAndEvict()
		}
		if f.releaseInode == nil {
			t.Error("the inode was released before the sync had succeeded")
		}
		succeeded()
		if held := f.releaseInode != nil; held != writesMeanwhile {
			t.Errorf("write during the sync: %t, inode held: %t", writesMeanwhile, held)
		}
	}
}
