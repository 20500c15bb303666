package vfs

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestReadsKeepTheAccessTime(t *testing.T) {
	name, old := filepath.Join(t.TempDir(), "file"), time.Unix(1_000_000_000, 0)
	if err := os.WriteFile(name, []byte("text"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chtimes(name, old, time.Now()); err != nil {
		t.Fatal(err)
	}
	for _, read := range []func(FS, string) ([]byte, error){ReadFile, ReadSmallFile} {
		if got, err := read(OS(), name); err != nil || string(got) != "text" {
			t.Fatalf("read %q, %v", got, err)
		}
	}
	var info unix.Stat_t
	if err := unix.Stat(name, &info); err != nil || info.Atim.Sec != old.Unix() {
		t.Errorf("the access time is %d, want %d (%v)", info.Atim.Sec, old.Unix(), err)
	}
}
