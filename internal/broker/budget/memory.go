package budget

import (
	"context"
	"runtime"
	"runtime/debug"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"tidemark/internal/base/await"
	"tidemark/internal/config"
)

// The following come on top of the budget: the requests of the controller listeners, share sessions, the downloads and
// uploads of tiered storage, the cleaner's offset map, and the kernel's socket buffers. A batch that is too large for
// its pool is still processed, but only on its own.

// Everything that grows with load shares the memory budget, tidemark.memory.bytes. Half is for requests and their
// unsent responses (queued.max.request.bytes overrides this), a quarter for decompression, an eighth for the index
// cache, and an eighth for fetch sessions. The constants are divisors of the budget.
const (
	requestShare    = 2
	decompressShare = 4
	pageShare       = 8
	sessionShare    = 8
)

// tlsShare is the divisor of the budget that sizes the TLS write buffers. They are in addition to the budget.
const tlsShare = 32

// storedBatchShare is the divisor of the budget for [NewStoredBatches], which is also in addition to the budget.
const storedBatchShare = 4

// IndexCacheBytes returns the size of the index cache.
func IndexCacheBytes(c *config.Broker) int64 { return c.MemoryBytes / pageShare }

// FetchSessionBytes returns the limit on the memory of fetch sessions.
func FetchSessionBytes(c *config.Broker) int64 { return c.MemoryBytes / sessionShare }

// TLSBytes returns the limit on the buffers that encrypt responses.
func TLSBytes(c *config.Broker) int64 { return c.MemoryBytes / tlsShare }

// QueuedBytes returns the limit on the bytes of requests and responses in memory.
func QueuedBytes(c *config.Broker) int64 {
	if c.QueuedMaxRequestBytes > 0 {
		return c.QueuedMaxRequestBytes
	}
	return c.MemoryBytes / requestShare
}

// Pool is the memory for one step of reading batches. It implements record.Memory. A single batch may need more than
// the whole pool, for a large record or a zstd window. Such batches run one at a time outside the pool, so that they do
// not block the others.
type Pool struct {
	size  int64
	free  *semaphore.Weighted
	large await.Mutex  // held by the one batch that needs more than size
	most  int64        // see Most
	taken atomic.Int64 // see AcquiredBytes
}

// collectAbove is the size above which a batch outside the budget forces garbage collections. Smaller ones exceed only
// a very small budget, and the collections would cost many times more than decompressing them.
const collectAbove = 8 << 20

// NewDecompression returns the share of the configured budget that is for decompression.
func NewDecompression(c *config.Broker) *Pool { return newPool(c, decompressShare) }

// NewStoredBatches returns the memory for stored batches that lookups, searches and background jobs load whole. They
// hold it while they wait for decompression memory, so one pool for both could deadlock.
func NewStoredBatches(c *config.Broker) *Pool { return newPool(c, storedBatchShare) }

func newPool(c *config.Broker, share int64) *Pool {
	size := c.MemoryBytes / share
	return &Pool{size: size, free: semaphore.NewWeighted(size), most: c.MemoryBytes}
}

// Most returns the size of the largest record that may be assembled in memory.
func (d *Pool) Most() int64 { return d.most }

// AcquiredBytes returns the number of bytes that have been acquired since startup.
func (d *Pool) AcquiredBytes() int64 { return d.taken.Load() }

// Acquire waits until n bytes are free and takes them.
func (d *Pool) Acquire(n int64) {
	d.taken.Add(n)
	if n > d.size {
		d.large.Lock()
		if n > collectAbove {
			runtime.GC() // the runtime would allocate first, and collect afterwards
		}
		return
	}
	// Acquire cannot fail, because there is no deadline and n fits the budget.
	_ = d.free.Acquire(context.Background(), n)
}

// Release frees n bytes. After a very large batch it returns the memory to the system at once; otherwise the garbage
// collector could keep it while the next such batch allocates as much again.
func (d *Pool) Release(n int64) {
	if n > d.size {
		if n > collectAbove {
			debug.FreeOSMemory()
		}
		d.large.Unlock()
		return
	}
	d.free.Release(n)
}
