package vfs

import (
	"errors"
	"syscall"
	"testing"
)

// Linux rejects an fsync in /proc, which shows that the call has reached the kernel.
func TestSyncDirCallsFsync(t *testing.T) {
	for _, mode := range []syncMode{syncDurable, syncPlain} {
		if err := (osFS{mode: mode}).SyncDir("/proc"); !errors.Is(err, syscall.EINVAL) {
			t.Errorf("mode %d: got %v, want EINVAL", mode, err)
		}
	}
}
