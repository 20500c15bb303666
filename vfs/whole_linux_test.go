package vfs

import (
	"os"
	"path/filepath"
	"testing"
)

func TestSyncfsIsUsedOnlyOnKnownFileSystems(t *testing.T) {
	for dir, want := range map[string]bool{"/dev/shm": KernelAtLeast(5, 8), "/proc": false} {
		whole, err := OpenWhole(OS(), dir)
		if got := whole != nil; got != want || err != nil {
			t.Errorf("%s: got %v, %v, want %v", dir, got, err, want)
		}
		if whole != nil {
			_ = whole.Close()
		}
	}
	if _, err := OpenWhole(OS(), filepath.Join(t.TempDir(), "absent")); err == nil {
		t.Error("an absent directory has no error")
	}
}

// This test does not use OpenWhole, because the temporary directory may be on a file system that it rejects.
func TestSyncfs(t *testing.T) {
	dir := t.TempDir()
	f, err := os.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	whole := &dirWhole{Whole: osWhole{f}, fs: OS(), dir: dir}
	if err := writeUnsynced(OS(), filepath.Join(dir, "f"), "bytes"); err != nil {
		t.Fatal(err)
	}
	if err := whole.Sync(); err != nil {
		t.Error(err)
	}
	if err := whole.Close(); err != nil {
		t.Error(err)
	}
	if err := whole.Sync(); err == nil {
		t.Error("a sync after Close has no error")
	}
}
