package vfs_test

import (
	"errors"
	"math/rand/v2"
	"os"
	"syscall"
	"testing"

	"tidemark/vfs"
)

func TestMemFlipBit(t *testing.T) {
	m := vfs.NewMem()
	written := vfs.ReplaceFile(m, "/f", []byte("abc"))
	m.SyncAll()
	before, err := m.Stat("/f")
	if err := errors.Join(written, err, m.FlipBit("/f", 1, 5)); err != nil {
		t.Fatal(err)
	}
	for _, disk := range []*vfs.Mem{m, m.CrashClone(rand.New(rand.NewPCG(1, 1)), 0)} {
		if got, err := vfs.ReadFile(disk, "/f"); err != nil || string(got) != "aBc" {
			t.Errorf("got %q, %v; want aBc", got, err)
		}
	}
	if after, err := m.Stat("/f"); err != nil || !after.ModTime().Equal(before.ModTime()) {
		t.Errorf("the modification time has changed: %v, %v", after, err)
	}
}

func TestMemFailReads(t *testing.T) {
	m := vfs.NewMem()
	prepared := errors.Join(vfs.ReplaceFile(m, "/e", make([]byte, 10)), m.FailReads("/e", 3, 4), m.Rename("/e", "/f"))
	f, err := m.CrashClone(rand.New(rand.NewPCG(1, 1)), 1).OpenFile("/f", os.O_RDWR, 0)
	if err := errors.Join(prepared, err); err != nil {
		t.Fatal(err)
	}
	wantRead := func(pos int64, want int, wantErr error) {
		t.Helper()
		if n, err := f.ReadAt(make([]byte, 10-pos), pos); n != want || !errors.Is(err, wantErr) {
			t.Errorf("at %d: got %d bytes, %v; want %d, %v", pos, n, err, want, wantErr)
		}
	}
	wantRead(0, 3, syscall.EIO)
	wantRead(6, 0, syscall.EIO)
	wantRead(7, 3, nil)
	if _, err := f.WriteAt([]byte("xy"), 3); err != nil {
		t.Fatal(err)
	}
	wantRead(0, 5, syscall.EIO)
	if err := errors.Join(f.Truncate(5), f.Truncate(10)); err != nil {
		t.Fatal(err)
	}
	wantRead(0, 10, nil)
}
