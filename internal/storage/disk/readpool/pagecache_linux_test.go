package readpool

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"tidemark/test/harness/pagecache"
	"tidemark/vfs"
)

func fileOnDisk(t *testing.T, n int) vfs.File {
	t.Helper()
	name := filepath.Join(pagecache.DiskDir(t), "segment.log")
	if err := os.WriteFile(name, make([]byte, n), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := vfs.OS().Open(name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = f.Close() })
	return f
}

func TestLoadFillsThePageCache(t *testing.T) {
	const size, from, to = 4 << 20, 100_001, 3_000_001
	f := fileOnDisk(t, size)
	fd, _ := f.Fd()
	pagecache.Drop(t, f, size)
	newPool().Disk("a").Load(f, from, to)
	if pages := int64(pagecache.Count(t, fd, size)); pages*pageSize < to-from || Cold(f, from, to) {
		t.Errorf("only %d pages are cached", pages)
	}
}

// Pages that were dropped are seen as cold, and as resident once read again,
// with and without the newer system call.
func TestResident(t *testing.T) {
	const n = 1 << 20
	f := fileOnDisk(t, n)
	fd, _ := f.Fd()
	defer noCachestat.Store(false)
	for _, old := range []bool{false, true} {
		noCachestat.Store(old)
		if _, err := f.ReadAt(make([]byte, n), 0); err != nil {
			t.Fatal(err)
		}
		if !Resident(fd, 100, n-200) {
			t.Errorf("old %v: cold after reading", old)
		}
		pagecache.Drop(t, f, n)
		for try := 0; try < 100 && Resident(fd, 100, n-200); try++ { // another core may hold a page for a moment
			time.Sleep(10 * time.Millisecond)
			pagecache.Drop(t, f, n)
		}
		if Resident(fd, 100, n-200) {
			t.Errorf("old %v: dropped pages count as resident", old)
		}
	}
}
