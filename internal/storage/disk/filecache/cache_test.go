package filecache

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// countingFS counts descriptors that are open.
type countingFS struct {
	vfs.FS
	mu        sync.Mutex
	open, top int
}

type countedFile struct {
	vfs.File
	fs *countingFS
}

func (c *countingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := c.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open++
	c.top = max(c.top, c.open)
	return countedFile{f, c}, nil
}

func (f countedFile) Close() error {
	f.fs.mu.Lock()
	f.fs.open--
	f.fs.mu.Unlock()
	return f.File.Close()
}

// 5000 partitions with three files each share 64 descriptors, and no write is lost to an eviction.
func TestManyFilesFewDescriptors(t *testing.T) {
	const partitions, limit, rounds = 5000, 64, 3
	fsys := &countingFS{FS: vfs.NewMem()}
	const dir = "/"
	c := New(fsys, limit)
	var files []*File
	for i := range partitions {
		for _, suffix := range []string{"log", "index", "timeindex"} {
			files = append(files, c.File(filepath.Join(dir, fmt.Sprintf("%d.%s", i, suffix)), os.O_RDWR|os.O_CREATE))
		}
	}
	for round := range byte(rounds) {
		for _, f := range files {
			if _, err := f.WriteAt([]byte{round + 1}, int64(round)); err != nil {
				t.Fatal(err)
			}
		}
	}
	for i, f := range files {
		var b [rounds]byte
		if n, err := f.ReadAt(b[:], 0); n != rounds || b != [rounds]byte{1, 2, 3} {
			t.Fatalf("%s: % x %v", f.Name(), b, err)
		}
		if i%100 == 0 {
			must.Succeed(t, f.Sync())
		}
	}
	// A file is opened before another is evicted, so the peak is one above the limit.
	if s := c.Stats(); s.Open > limit || fsys.top > limit+1 || s.Evictions == 0 {
		t.Errorf("%+v, at most %d open", s, fsys.top)
	}
	for _, f := range files {
		must.Succeed(t, f.Close())
	}
	if s := c.Stats(); s.Open != 0 || fsys.open != 0 {
		t.Errorf("%+v, %d open after closing", s, fsys.open)
	}
}

// A file in use stays open, beyond the limit if need be.
func TestPinnedFilesStay(t *testing.T) {
	c := New(vfs.OS(), 1)
	dir := t.TempDir()
	a := c.File(filepath.Join(dir, "a"), os.O_RDWR|os.O_CREATE)
	b := c.File(filepath.Join(dir, "b"), os.O_RDWR|os.O_CREATE)
	fa, err := a.Acquire()
	must.Succeed(t, err)
	fb, err := b.Acquire()
	must.Succeed(t, err)
	if c.Stats().Open != 2 {
		t.Errorf("%+v", c.Stats())
	}
	must.Succeed(t, a.Close())
	if _, err := fa.WriteAt([]byte("x"), 0); err != nil {
		t.Errorf("closed while in use: %v", err)
	}
	a.Release()
	if _, err := fa.WriteAt([]byte("x"), 0); err == nil {
		t.Error("still open after the last user released it")
	}
	if _, err := fb.WriteAt([]byte("x"), 0); err != nil {
		t.Error(err)
	}
	b.Release()
	if s := c.Stats(); s.Open != 1 {
		t.Errorf("%+v", s)
	}
}

// A file that was removed does not come back.
func TestNoResurrection(t *testing.T) {
	c := New(vfs.OS(), 1)
	f := c.File(filepath.Join(t.TempDir(), "a"), os.O_RDWR|os.O_CREATE)
	_, err := f.WriteAt([]byte("x"), 0)
	must.Succeed(t, err)
	must.Succeed(t, f.Close())
	must.Succeed(t, os.Remove(f.Name()))
	if _, err := f.WriteAt([]byte("x"), 0); err == nil {
		t.Error("created again")
	}
}

// When descriptors are needed elsewhere, idle files are closed even if they were used recently.
func TestFilesGiveWay(t *testing.T) {
	c := New(vfs.NewMem(), 100)
	for i := range 40 {
		f := c.File(fmt.Sprintf("/%d", i), os.O_RDWR|os.O_CREATE)
		_, err := f.Acquire()
		must.Succeed(t, err)
		if i >= 10 {
			f.Release()
		}
	}
	if c.Crowded() {
		t.Error("crowded with 10 of 100 in use")
	}
	if n := c.Spare(5); n != 5 || c.Stats().Open != 35 {
		t.Errorf("%d closed, %+v", n, c.Stats())
	}
	c.SetLimit(20)
	if s := c.Stats(); s.Open != 20 || s.InUse != 10 || !c.Crowded() {
		t.Errorf("%+v, crowded %v", s, c.Crowded())
	}
	if n := c.Spare(100); n != 10 || c.Spare(1) != 0 {
		t.Errorf("%d closed, then some of those in use", n)
	}
	few := New(vfs.NewMem(), 100)
	_, err := few.File("/few", os.O_RDWR|os.O_CREATE).WriteAt([]byte("x"), 0)
	must.Succeed(t, err)
	if few.Spare(5) != 1 || few.Spare(5) != 0 {
		t.Error("one file was open")
	}
}
