package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// syncLog records the syncs of a file system, and can make the next one fail.
type syncLog struct {
	FS
	root   string
	synced []string
	next   error
}

func (l *syncLog) note(name string) error {
	if err := l.next; err != nil {
		l.next = nil
		return &fs.PathError{Op: "sync", Path: name, Err: err}
	}
	l.synced = append(l.synced, strings.TrimPrefix(name, l.root+"/"))
	return nil
}

func (l *syncLog) SyncDir(name string) error { return l.note(name) }

func (l *syncLog) Open(name string) (File, error) {
	f, err := l.FS.Open(name)
	return loggedFile{File: f, log: l, name: name}, err
}

func (l *syncLog) OpenWhole(dir string) (Whole, error) {
	drive, err := l.FS.Open(dir)
	return &treeWhole{fs: l, dir: dir, drive: loggedFile{File: drive, log: l, name: "drive"}}, err
}

type loggedFile struct {
	File
	log  *syncLog
	name string
}

func (f loggedFile) Sync() error { return f.log.note(f.name) }

// newTree creates a log directory "data" with two partitions, one of which is a link.
func newTree(t *testing.T) *syncLog {
	t.Helper()
	root := t.TempDir()
	var err error
	for _, name := range []string{"data/.lock", "data/a-0/log", "data/a-0/index", "elsewhere/log", "unrelated/log"} {
		name = filepath.Join(root, name)
		err = errors.Join(err, os.MkdirAll(filepath.Dir(name), 0o755), os.WriteFile(name, nil, 0o644))
	}
	links := map[string]string{"b-0": "../elsewhere", "dangling": "absent", "circular": "circular", "a-0/parent": ".."}
	for name, target := range links {
		err = errors.Join(err, os.Symlink(target, filepath.Join(root, "data", name)))
	}
	if err != nil {
		t.Fatal(err)
	}
	return &syncLog{FS: OS(), root: root}
}

func openedWhole(t *testing.T, fsys FS, dir string) Whole {
	t.Helper()
	whole, err := OpenWhole(fsys, dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = whole.Close() })
	return whole
}

func TestTreeWholeFlushesTheDriveOnceAfterAllFiles(t *testing.T) {
	log := newTree(t)
	if err := openedWhole(t, log, log.root+"/data").Sync(); err != nil {
		t.Fatal(err)
	}
	slices.Sort(log.synced[:len(log.synced)-1])
	want := []string{"data", "data/a-0", "data/a-0/index", "data/a-0/log", "data/b-0", "data/b-0/log", "drive"}
	if !slices.Equal(log.synced, want) {
		t.Errorf("synced %q, want %q", log.synced, want)
	}
}

func TestTreeWholeKeepsFailingAfterAFailedSync(t *testing.T) {
	log := newTree(t)
	whole := openedWhole(t, log, log.root+"/data")
	log.next = syscall.EIO
	for range 2 {
		if err := whole.Sync(); !errors.Is(err, syscall.EIO) {
			t.Errorf("got %v, want EIO", err)
		}
	}
}

func TestTreeWholeWaitsForADescriptor(t *testing.T) {
	log := newTree(t)
	whole := openedWhole(t, Patient(log, func(tries int) bool { return tries == 1 }), log.root+"/data")
	log.next = syscall.EMFILE
	if err := whole.Sync(); err != nil || !slices.Contains(log.synced, "drive") {
		t.Errorf("got %v after syncing %q", err, log.synced)
	}
}

func TestTreeWholeOfSystem(t *testing.T) {
	whole, err := osFS{mode: syncDurable}.openTreeWhole(newTree(t).root + "/data")
	if err != nil {
		t.Fatal(err)
	}
	tree := whole.(*treeWhole)
	if files, drive := tree.fs.(osFS).mode, tree.drive.(osFile).mode; files != syncPlain || drive != syncDurable {
		t.Errorf("the files have the sync mode %d, and the drive has %d", files, drive)
	}
	if err := errors.Join(whole.Sync(), whole.Close()); err != nil {
		t.Error(err)
	}
	if err := whole.Sync(); !errors.Is(err, fs.ErrClosed) {
		t.Errorf("after Close: got %v", err)
	}
}

// The sync of a closed file fails, which shows whether it was attempted.
func TestOnlyUnsyncedSkipsSyncs(t *testing.T) {
	dir := t.TempDir()
	for _, fsys := range []FS{OS(), osFS{mode: syncDurable}, osFS{mode: syncPlain}, Unsynced()} {
		f, err := fsys.OpenFile(filepath.Join(dir, "f"), os.O_RDWR|os.O_CREATE, 0o644)
		if err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(f.Sync(), fsys.SyncDir(dir), f.Close()); err != nil {
			t.Errorf("%+v: %v", fsys, err)
		}
		if err := f.Sync(); errors.Is(err, fs.ErrClosed) == (fsys == Unsynced()) {
			t.Errorf("%+v: after Close: got %v", fsys, err)
		}
	}
	if whole, err := OpenWhole(Unsynced(), dir); whole != nil || err != nil {
		t.Errorf("Unsynced can be synced as a whole: %v, %v", whole, err)
	}
}
