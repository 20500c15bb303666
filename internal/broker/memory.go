package broker

import (
	"context"
	"runtime/debug"

	"golang.org/x/sync/semaphore"

	"tidemark/internal/config"
)

// One budget, tidemark.memory.bytes, is parted between what grows with load: half of it for requests that wait or are
// worked on (queued.max.request.bytes, if set, goes before), a quarter for decompression, an eighth for pages of
// indexes and marks in large batches. The last eighth is what connections and fetch sessions take.
const (
	requestShare    = 2 // one part in so many
	decompressShare = 4
	pageShare       = 8
)

// queuedBytes bounds the bytes of requests in memory.
func queuedBytes(c *config.Broker) int64 {
	if c.QueuedMaxRequestBytes > 0 {
		return c.QueuedMaxRequestBytes
	}
	return c.MemoryBytes / requestShare
}

// decompression is the budget of bytes for decompression. It implements record.Memory. A batch that alone takes more
// than the budget (a large record that has to be put together, or a window of zstd) does not hold up the others: it
// waits for the one before of its kind only.
type decompression struct {
	size  int64
	free  *semaphore.Weighted
	large chan struct{} // has room for the one that takes more than size
	most  int64
}

func newDecompression(c *config.Broker) *decompression {
	size := c.MemoryBytes / decompressShare
	return &decompression{size: size, free: semaphore.NewWeighted(size), large: make(chan struct{}, 1),
		most: c.MemoryBytes}
}

// Most is the largest record that is put together in memory.
func (d *decompression) Most() int64 { return d.most }

// Acquire takes n bytes, waiting for them.
func (d *decompression) Acquire(n int64) {
	if n > d.size {
		d.large <- struct{}{}
		return
	}
	// Without a deadline, and for no more than there is, Acquire does not fail.
	_ = d.free.Acquire(context.Background(), n)
}

// Release gives n bytes back. Those of a large batch go back to the system before the next one takes as many: the
// garbage collector alone would let both of them be.
func (d *decompression) Release(n int64) {
	if n > d.size {
		debug.FreeOSMemory()
		<-d.large
		return
	}
	d.free.Release(n)
}
