package broker_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"tidemark/vfs"
)

// mountSmall mounts a file system of 16 MB if the process is allowed to. The test also runs on a simulated disk.
func mountSmall(t *testing.T) (smallDisk, bool) {
	dir := t.TempDir()
	if err := syscall.Mount("none", dir, "tmpfs", 0, "size=16m"); err != nil {
		t.Logf("no file system is mounted: %v", err)
		return smallDisk{}, false
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	n := 0
	return smallDisk{dir: dir, fsys: vfs.OS(), fill: func(t *testing.T) {
		// Deleting the topic frees the larger filler; the other one stays.
		block := bytes.Repeat([]byte{1}, 4096)
		n++
		into := []string{filepath.Join(dir, "data", "gone-0", fmt.Sprintf("filler-%d", n)),
			filepath.Join(dir, fmt.Sprintf("filler-%d", n))}
		for i, name := range into {
			f, err := os.Create(name)
			if err != nil {
				continue // not even a name fits
			}
			for size := 0; i > 0 || size < 8<<20; size += len(block) {
				if _, err := f.Write(block); err != nil {
					break
				}
			}
			_ = f.Close() // errors are expected on a full disk
		}
	}}, true
}
