// Package readpool runs the disk reads of requests in parallel, and limits them.
//
// The pool holds no data. It loads ranges into the page cache, where the request then finds them, so it cannot change a
// response. Cached data never waits for the pool. Each log directory has its own limits, so that a disk that hangs does
// not delay the others. The pool has no goroutines while it is idle.
package readpool

import (
	"context"
	"log/slog"
	"runtime/debug"

	"golang.org/x/sync/semaphore"

	"tidemark/internal/base/locks"
	"tidemark/vfs"
)

// The limits of a pool also cap the speed of a replay: if a read takes 20 ms, the 4 MiB that can be in flight give
// about 200 MB/s. Index searches and timestamp lookups do not count toward them.
//
// On macOS, only index searches and timestamp lookups run in parallel, and background jobs do not evict the pages that
// they have read from the page cache.

// The limits of one log directory.
const (
	// maxBytes limits the bytes in flight, and with that the time that a write spends behind reads in the disk's queue.
	maxBytes = 6 << 20
	// maxPrefetchBytes is the part of maxBytes that prefetching may use. The rest is reserved for [Disk.Load], so that a
	// small fetch does not queue behind a replay.
	maxPrefetchBytes = 4 << 20
	// maxReadBytes is the size of the pieces in which a large range is read.
	maxReadBytes = maxBytes - maxPrefetchBytes
	// minReadBytes is what a smaller read counts as, which limits the number of blocked threads.
	minReadBytes = 64 << 10

	maxWorkers    = 64 // goroutines of all calls of [Each]
	maxReadAheads = 64 // goroutines of [Disk.TryGo]
)

// Pool holds the limits of all log directories of a broker.
type Pool struct {
	logger *slog.Logger

	mu    locks.RWMutex // no other lock is taken while it is held
	disks map[string]*Disk
}

// New returns an idle pool.
func New(logger *slog.Logger) *Pool { return &Pool{logger: logger, disks: map[string]*Disk{}} }

// Disk is the part of a pool that serves one log directory.
type Disk struct {
	logger               *slog.Logger
	bytes, prefetchBytes *semaphore.Weighted
	workers, readAheads  *semaphore.Weighted
}

// Disk returns the part of the pool for a log directory.
func (p *Pool) Disk(logDir string) *Disk {
	p.mu.RLock()
	d := p.disks[logDir]
	p.mu.RUnlock()
	if d != nil {
		return d
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.disks[logDir] == nil {
		p.disks[logDir] = &Disk{logger: p.logger,
			bytes: semaphore.NewWeighted(maxBytes), prefetchBytes: semaphore.NewWeighted(maxPrefetchBytes),
			workers: semaphore.NewWeighted(maxWorkers), readAheads: semaphore.NewWeighted(maxReadAheads)}
	}
	return p.disks[logDir]
}

// Load reads the bytes [pos, end) into the page cache, for a caller that needs them now. It stops at an error, and
// leaves it to the caller's own read to report that.
func (d *Disk) Load(f vfs.File, pos, end int64) { loadWithin(f, pos, end, d.bytes) }

// Prefetch is like Load, with a lower priority.
func (d *Disk) Prefetch(f vfs.File, pos, end int64) {
	loadWithin(f, pos, end, d.prefetchBytes, d.bytes)
}

// loadWithin loads the uncached pieces of [pos, end) one after another, and stops at the first error.
func loadWithin(f vfs.File, pos, end int64, limits ...*semaphore.Weighted) {
	for ok := true; ok && pos < end; pos += maxReadBytes {
		if n := min(end-pos, maxReadBytes); Cold(f, pos, pos+n) {
			within(n, limits, func() { ok = load(f, pos, n) == nil })
		}
	}
}

// File is a file of a response. Its pages may be evicted again before they are sent.
type File struct {
	vfs.File
	Disk *Disk
}

// ReadCold is ReadAt for a range that is not cached. It has the priority of [Disk.Load].
func (f File) ReadCold(p []byte, pos int64) (n int, err error) {
	within(int64(len(p)), []*semaphore.Weighted{f.Disk.bytes}, func() { n, err = f.ReadAt(p, pos) })
	return n, err
}

// Truncated applies the function [Truncated] to the wrapped file.
func (f File) Truncated() bool { return Truncated(f.File) }

// Truncated reports whether a log truncation has removed bytes of a response's file. Call it after reading through the
// descriptor, which may have supplied bytes that were appended after the truncation.
func Truncated(f vfs.File) bool {
	log, ok := f.(interface{ Truncated() bool })
	return ok && log.Truncated()
}

// within calls read while it holds n bytes of each limit. It acquires the limits in the given order.
func within(n int64, limits []*semaphore.Weighted, read func()) {
	n = min(max(n, minReadBytes), maxReadBytes)
	for _, limit := range limits {
		_ = limit.Acquire(context.Background(), n) // it fails only if the context ends
		defer limit.Release(n)
	}
	read()
}

// TryGo starts a read-ahead on a new goroutine. It returns false if too many are in progress.
func (d *Disk) TryGo(readAhead func()) bool {
	if !d.readAheads.TryAcquire(1) {
		return false
	}
	go func() {
		defer d.readAheads.Release(1)
		defer func() {
			if cause := recover(); cause != nil { // as in a request, a panic must not crash the broker
				d.logger.Error("a read-ahead panicked", "panic", cause, "stack", string(debug.Stack()))
			}
		}()
		readAhead()
	}()
	return true
}
