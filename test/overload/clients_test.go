//go:build linux && oracle

package overload

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

// retryInterval is the pause before the test repeats an operation that has failed.
const retryInterval = 100 * time.Millisecond

var (
	smallValue = bytes.Repeat([]byte("x"), 100)
	// largeValue fills a batch, and shrinks to about 3% with gzip.
	largeValue = func() (value []byte) {
		for i := 0; len(value) < 900_000; i++ {
			value = fmt.Appendf(value, `{"order":%d,"status":"shipped","warehouse":"north","currency":"EUR"}`, i)
		}
		return value
	}()
)

// gzipOnce compresses each distinct input only once. The broker still has to decompress every batch.
var gzipOnce = &cachingCompressor{gzip: must.Value(kgo.DefaultCompressor(kgo.GzipCompression())),
	cache: map[string][]byte{}}

type cachingCompressor struct {
	gzip  kgo.Compressor
	mu    sync.Mutex
	cache map[string][]byte
}

func (c *cachingCompressor) Compress(_ *bytes.Buffer, src []byte, _ ...kgo.CompressFlag,
) ([]byte, kgo.CompressionCodecType) {
	c.mu.Lock()
	defer c.mu.Unlock()
	compressed, ok := c.cache[string(src)]
	if !ok {
		compressed, _ = c.gzip.Compress(new(bytes.Buffer), src)
		c.cache[string(src)] = compressed
	}
	return compressed, kgo.CodecGzip
}

// newClient returns a franz-go client with the library's timeouts and backoffs. Its requests end with ctx.
func (c *limitedCluster) newClient(ctx context.Context, options ...kgo.Opt) *kgo.Client {
	return must.Value(kgo.NewClient(append([]kgo.Opt{
		kgo.WithContext(ctx),
		kgo.SeedBrokers(c.addresses()...),
		kgo.DialTLSConfig(c.clientTLS),
		kgo.SASL(cluster.Login(cluster.AppUser).AsSha256Mechanism()),
		kgo.ConnIdleTimeout(9 * time.Minute), // as in Java; the first clients must stay connected until the load begins
		kgo.DisableClientMetrics(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
	}, options...)...))
}

func (c *limitedCluster) addresses() (all []string) {
	for _, n := range c.Brokers {
		all = append(all, n.Addr)
	}
	return all
}

// fleet is a set of connected clients.
type fleet []*kgo.Client

// connectFleet connects only a few clients at a time, so that this is no overload.
func connectFleet(t *testing.T, size int, connect func(i int) (*kgo.Client, error)) fleet {
	const workers = 16
	f := make(fleet, size)
	errs := make([]error, workers)
	var all sync.WaitGroup
	for worker := range workers {
		all.Go(func() {
			for i := worker; i < size && errs[worker] == nil; i += workers {
				f[i], errs[worker] = connect(i)
			}
		})
	}
	all.Wait()
	must.Succeed(t, errs...)
	return f
}

func (f fleet) close() {
	var all sync.WaitGroup
	for _, client := range f {
		all.Go(client.Close)
	}
	all.Wait()
}

// sum runs n functions at once, and adds up their results.
func sum(n int, work func(i int) int) int {
	var total atomic.Int64
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { total.Add(int64(work(i))) })
	}
	all.Wait()
	return int(total.Load())
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}
