package node

import (
	"io/fs"
	"sync"
	"sync/atomic"
	"testing"

	"tidemark/vfs"
)

// DiskBytes returns how much the node has read and written in all its starts, without reads from the page cache. The
// node must be simulated, or a child process on Linux.
func (n *Node) DiskBytes(t testing.TB) (read, written int64) {
	t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	read, written = n.diskCounts.read.Load(), n.diskCounts.written.Load()
	for _, r := range n.runs {
		if child, ok := r.(*childRun); ok {
			in, out, err := child.process.DiskBytes()
			n.check(t, "count the disk I/O of", err)
			read, written = read+in, written+out
		}
	}
	return read, written
}

// EvictSimulatedCache makes [Node.DiskBytes] count the next read of each page. Until the first call, all reads count.
func (n *Node) EvictSimulatedCache() { n.diskCounts.cached.Store(new(sync.Map)) }

const pageBytes = 4 << 10

type page struct {
	file  string
	index int64
}

type diskCounts struct {
	read, written atomic.Int64
	cached        atomic.Pointer[sync.Map] // a set of pages
}

// touch adds a range of a file to the cache, and returns the number of bytes that were missing there.
func (c *diskCounts) touch(file string, pos, size int64) (missed int64) {
	cached := c.cached.Load()
	if cached == nil || size == 0 {
		return size
	}
	for i := pos / pageBytes; i*pageBytes < pos+size; i++ {
		if _, hit := cached.LoadOrStore(page{file, i}, true); !hit {
			missed += pageBytes
		}
	}
	return missed
}

func (d *faultyDisk) Open(name string) (vfs.File, error) {
	f, err := d.FS.Open(name)
	if err != nil {
		return nil, err
	}
	return &countedFile{f, name, &d.run.node.diskCounts}, nil
}

func (d *faultyDisk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return &countedFile{f, name, &d.run.node.diskCounts}, nil
}

type countedFile struct {
	vfs.File
	name   string
	counts *diskCounts
}

func (f *countedFile) ReadAt(p []byte, pos int64) (int, error) {
	n, err := f.File.ReadAt(p, pos)
	f.counts.read.Add(f.counts.touch(f.name, pos, int64(n)))
	return n, err
}

func (f *countedFile) WriteAt(p []byte, pos int64) (int, error) {
	n, err := f.File.WriteAt(p, pos)
	f.counts.touch(f.name, pos, int64(n))
	f.counts.written.Add(int64(n))
	return n, err
}
