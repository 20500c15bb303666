package vfs

import (
	"errors"
	"math/rand/v2"
	"os"
	"strings"
	"syscall"
	"testing"
)

var threePages = strings.Repeat("x", 3*memPage)

// withFailedWrite has the file /own/f, of which only the first byte has reached the disk.
func withFailedWrite(t *testing.T) (*Mem, File) {
	m := NewMem()
	err := errors.Join(m.MkdirAll("/own", 0o755), m.MkdirAll("/other", 0o755), ReplaceFile(m, "/own/f", []byte("x")))
	m.SyncAll()
	f, openErr := m.OpenFile("/own/f", os.O_RDWR, 0)
	if err = errors.Join(err, openErr); err == nil {
		_, err = f.WriteAt([]byte(threePages[1:]), 1)
	}
	if err = errors.Join(err, m.FailWriteBack("/own", syscall.EIO)); err != nil {
		t.Fatal(err)
	}
	return m, f
}

func TestFailedWriteBackLeavesCleanPages(t *testing.T) {
	m, f := withFailedWrite(t)
	if first, second := f.Sync(), f.Sync(); !errors.Is(first, syscall.EIO) || second != nil {
		t.Errorf("the syncs returned %v and %v", first, second)
	}
	expect := func(when string, m *Mem, want string) {
		if got, err := ReadFile(m, "/own/f"); strings.TrimRight(string(got), "\x00") != want {
			t.Errorf("%s: wrong content (%v)", when, err)
		}
	}
	random := rand.New(rand.NewPCG(1, 1))
	killed := m.CrashClone(random, 1)
	expect("after a kill", killed, threePages)
	killed.SyncAll()
	expect("after a power loss", killed.CrashClone(random, 0.99), "x")
	m.DropCaches()
	expect("after an eviction", m, "x")
	if err := RewriteFile(killed, "/own/f", true); err != nil {
		t.Fatal(err)
	}
	expect("after a rewrite", killed.CrashClone(random, 0), threePages)
}

func TestWholeReportsOnlyItsOwnFiles(t *testing.T) {
	for dir, want := range map[string]error{"/own": syscall.EIO, "/other": nil} {
		m, _ := withFailedWrite(t)
		whole, err := OpenWhole(m, dir)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if err := whole.Sync(); !errors.Is(err, want) {
				t.Errorf("%s: got %v, want %v", dir, err, want)
			}
		}
	}
}
