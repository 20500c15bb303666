package why_test

import (
	"io"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"tidemark/internal/observe/why"
)

func TestColdCache(t *testing.T) {
	play(t, []scenario{{"cold-cache", "of its indexes", both, func(w *fixture) {
		w.dir = diskDir(w)
		w.create(1, hourly)
		w.writeAged(5*kib, day, day, day, 0)
		w.question.Area = why.Lookups
		w.note = true
		w.again = func() {
			names, err := filepath.Glob(w.folder() + "/*index")
			w.must(err)
			for _, name := range names {
				f, err := os.Open(name)
				w.must(err)
				if w.done(io.Copy(io.Discard, f)); w.faulty {
					w.must(f.Sync())
					w.must(unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED))
				}
				w.must(f.Close())
			}
		}
	}}})
}

// diskDir returns a directory whose pages can leave the cache, which those of a tmpfs cannot.
func diskDir(w *fixture) string {
	var stat unix.Statfs_t
	if w.must(unix.Statfs(w.dir, &stat)); stat.Type != unix.TMPFS_MAGIC {
		return w.dir
	}
	dir, err := os.MkdirTemp("/var/tmp", "tidemark-why")
	w.must(err)
	w.Cleanup(func() { w.must(os.RemoveAll(dir)) })
	return dir
}
