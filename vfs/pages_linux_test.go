package vfs

import (
	"errors"
	"io/fs"
	"path/filepath"
	"testing"
)

// badDescriptor makes the kernel fail every call, as it would report a write error.
type badDescriptor struct{ File }

func (badDescriptor) Fd() (uintptr, bool) { return 1 << 30, true }

func TestFailedWriteOutIsAFailedSync(t *testing.T) {
	err := WriteOut(badDescriptor{}, "name", 0, ManyPagesBytes)
	if failed, ok := errors.AsType[*fs.PathError](err); !ok || failed.Op != "sync" || failed.Path != "name" {
		t.Errorf("got %v", err)
	}
}

func TestEvictAsksBeforeEachPiece(t *testing.T) {
	f := writeNew(t, OS(), filepath.Join(t.TempDir(), "file"), nil)
	defer f.Close()
	for _, c := range []struct {
		name         string
		file         File
		stopAt, want int
	}{{"whole", f, 0, 5}, {"stopped", f, 2, 2}, {"failed", badDescriptor{}, 0, 1}} {
		asked := 0
		Evict(c.file, 5*evictPiece, func() bool {
			asked++
			return asked == c.stopAt
		})
		if asked != c.want {
			t.Errorf("%s: asked %d times, want %d", c.name, asked, c.want)
		}
	}
}
