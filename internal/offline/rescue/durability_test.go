package rescue

import (
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// isInUnfinishedCopy reports whether a directory above a path has the marker that keeps brokers out of a copy.
func (d disk) isInUnfinishedCopy(path string) bool {
	marksCopy := func(e fs.DirEntry) bool { return isMarker(e.Name()) && e.Name() != replaceMarkerDir }
	for ; path != "/"; path = filepath.Dir(path) {
		entries, _ := d.fs.ReadDir(filepath.Dir(path)) // a power loss may bring back a directory that is gone
		if slices.ContainsFunc(entries, marksCopy) {
			return true
		}
	}
	return false
}

func isMarker(name string) bool { return strings.HasPrefix(name, layout.UnfinishedMarker("")) }

// applyDurably runs a tool on a disk in memory. Each step must be durable before the next begins, except in an
// unfinished copy, which must be durable before it loses its marker.
func (d disk) applyDurably(t *testing.T, run tool) {
	t.Helper()
	wantDurable := func(when string, exceptCopies bool) {
		paths := slices.DeleteFunc(offlinetest.Unsynced(d.fs.(*vfs.Mem)), func(path string) bool {
			return filepath.Base(path) == layout.LockFile || exceptCopies && d.isInUnfinishedCopy(path)
		})
		if len(paths) > 0 {
			t.Errorf("not durable %s: %v", when, paths)
		}
	}
	watched := d.on(faultfs.Wrap(d.fs, faultfs.Func(func(op faultfs.Op, name string) error {
		if op == faultfs.Remove && isMarker(filepath.Base(name)) {
			wantDurable("before the removal of "+name, false)
		}
		return nil
	})))
	o := watched.options(t)
	o.Report = func(v any) {
		if a, ok := v.(Action); ok {
			wantDurable("before the step "+a.File+": "+a.What, true)
		}
	}
	_, err := run(watched, o)
	check(t, err)
	wantDurable("at the end", false)
}

func TestErasureFromACutFileIsDurable(t *testing.T) {
	n := newSmallNode(t, "/a")
	data, err := vfs.ReadFile(n.fs, "/a/orders-0/"+layout.FileName(0, layout.Log))
	check(t, err)
	name := "/a/orders-0/" + segment.CutName(0, 0)
	check(t, vfs.WriteFileAtomic(n.fs, name, data))
	n.applyDurably(t, cutEve)
	left, err := vfs.ReadFile(n.fs, name)
	check(t, err)
	same(t, "the cut file has eve", false, strings.Contains(string(left), "eve"))
}

func TestEmptyReplacementOfAMissingPartitionIsDurable(t *testing.T) {
	n := newSmallNode(t, "/a")
	for _, f := range n.partitionDirs(t, func(f *partitionDir) bool { return f.Topic == "lost" && f.Partition == 1 }) {
		check(t, n.fs.RemoveAll(f.path))
	}
	n.afterSync().applyDurably(t, undelete(UndeleteOptions{Partial: true}))
}
