package blockdev

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
)

const (
	queueDepth       = 64
	readAheadSectors = "256" // 128 KiB, Linux's usual default; that of loop devices depends on the kernel
)

// Reads counts the read requests that have reached a disk.
type Reads struct {
	Count, Bytes int64
	Pending      int64 // of Count, those that are still being delayed
}

type readMeter struct{ count, bytes, pending, delayNanos atomic.Int64 }

func (m *readMeter) countAndDelay(bytes int) {
	m.count.Add(1)
	m.bytes.Add(int64(bytes))
	m.pending.Add(1)
	time.Sleep(time.Duration(m.delayNanos.Load()))
	m.pending.Add(-1)
}

// SlowDisk is ext4 on a disk that counts and delays reads. It serves 64 requests at a time, with unlimited bandwidth.
type SlowDisk struct {
	disk             *Disk
	restoreReadAhead func() // a loop device would keep the setting for its next user
}

// NewSlow formats and mounts a disk without a delay, which is released when the test ends.
func NewSlow(t testing.TB) *SlowDisk {
	t.Helper()
	// Without asynchronous direct I/O, the loop device would wait for each read before it sends the next.
	options := fuse.MountOptions{ExtraCapabilities: fuse.CAP_ASYNC_DIO, MaxBackground: queueDepth}
	d := &SlowDisk{disk: newDisk(t, Ext4, options, "-N100000")}
	d.configure(t)
	t.Cleanup(func() {
		d.SetDelay(0)
		if d.disk.mounted {
			d.restoreReadAhead()
		}
	})
	return d
}

func (d *SlowDisk) configure(t testing.TB) {
	t.Helper()
	device := run(t, "findmnt", "--noheadings", "--output", "SOURCE", "--mountpoint", d.Dir())
	run(t, "losetup", "--direct-io=on", device)
	previous := run(t, "blockdev", "--getra", "--setra", readAheadSectors, device)
	d.restoreReadAhead = func() { run(t, "blockdev", "--setra", previous, device) }
}

// Dir returns the mount point.
func (d *SlowDisk) Dir() string { return d.disk.Dir }

// Remount empties the file system's caches, including those of inodes and directories.
func (d *SlowDisk) Remount(t testing.TB) {
	t.Helper()
	d.restoreReadAhead()
	d.disk.Remount(t)
	d.configure(t)
}

// SetDelay sets the time that each read takes.
func (d *SlowDisk) SetDelay(delay time.Duration) { d.disk.file.reads.delayNanos.Store(int64(delay)) }

// Reads returns the totals so far.
func (d *SlowDisk) Reads() Reads {
	m := &d.disk.file.reads
	return Reads{m.count.Load(), m.bytes.Load(), m.pending.Load()}
}
