package blockdev

import (
	"bytes"
	"context"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

const (
	diskSize = 4 << 30

	// The disk has this speed while it records, so that requests overlap an fsync and a burst can outrun the disk.
	bytesPerSecond = 16 << 20
	flushTime      = time.Millisecond
)

// imageFile is the backing file of the loop device, which turns a flush of the disk into an fsync of this file.
type imageFile struct {
	fs.Inode
	opened       atomic.Int64
	failedWrites atomic.Int64
	reads        readMeter

	mu        sync.Mutex
	contents  image
	recording *Recording // nil unless the disk is recording
	failing   []byte     // if not empty, writes that contain these bytes fail
}

var _ interface {
	fs.NodeGetattrer
	fs.NodeOpener
	fs.NodeReleaser
	fs.NodeReader
	fs.NodeWriter
	fs.NodeFsyncer
} = (*imageFile)(nil)

func (f *imageFile) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Mode, out.Size = 0o600, diskSize
	return fs.OK
}

func (f *imageFile) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	f.opened.Add(1)
	// The library calls Release only for a handle that is not nil.
	return struct{}{}, fuse.FOPEN_DIRECT_IO, fs.OK
}

func (f *imageFile) Release(context.Context, fs.FileHandle) syscall.Errno {
	f.opened.Add(-1)
	return fs.OK
}

func (f *imageFile) Read(_ context.Context, _ fs.FileHandle, p []byte, at int64) (fuse.ReadResult, syscall.Errno) {
	f.reads.countAndDelay(len(p))
	f.mu.Lock()
	defer f.mu.Unlock()
	p = p[:max(0, min(int64(len(p)), diskSize-at))]
	f.contents.read(p, at)
	return fuse.ReadResultData(p), fs.OK
}

func (f *imageFile) Write(_ context.Context, _ fs.FileHandle, p []byte, at int64) (uint32, syscall.Errno) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.failing) > 0 && bytes.Contains(p, f.failing) {
		f.failedWrites.Add(1)
		return 0, syscall.EIO
	}
	p = bytes.Clone(p)
	f.contents.write(p, at)
	if r := f.recording; r != nil {
		// A sleep takes at least a millisecond, which would be too long for small writes.
		time.Sleep((time.Duration(len(p)) * time.Second / bytesPerSecond).Truncate(time.Millisecond))
		r.writes = append(r.writes, write{time.Now(), at, p})
	}
	return uint32(len(p)), fs.OK
}

func (f *imageFile) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r := f.recording; r != nil {
		time.Sleep(flushTime)
		r.Flushes = append(r.Flushes, time.Now())
	}
	return fs.OK
}
