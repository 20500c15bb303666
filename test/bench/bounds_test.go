//go:build linux && (oracle || long)

package bench

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"tidemark/record"
)

// ownCPU returns the CPU time that this process uses during some work.
func (h *headline) ownCPU(work func()) time.Duration {
	runtime.GC()
	before, err := cpuTime(os.Getpid())
	work()
	after, errAfter := cpuTime(os.Getpid())
	h.check(errors.Join(err, errAfter))
	return after - before
}

// checksumSeconds returns the CPU time to read a topic's files and verify their CRCs.
func (h *headline) checksumSeconds(d data) float64 {
	return h.ownCPU(func() { readChecksums(h.b, filepath.Join(h.tidemark().dir, d.topic+"-*")) }).Seconds()
}

// codecMicros returns the CPU time to decompress a batch and compress a fraction of it again.
func (h *headline) codecMicros(batches []record.Batch, to record.Codec, fraction float64) float64 {
	const samples = 128
	var plain, compressed []byte
	convert := func() {
		for i := range samples {
			b := batches[i%len(batches)]
			var err error
			if plain, err = record.AppendDecompressed(plain[:0], b.Codec(), b.Body(), 0); err == nil {
				compressed, err = record.AppendCompressed(compressed[:0], to, 0, plain[:int(fraction*float64(len(plain)))])
			}
			h.check(err)
		}
	}
	convert() // allocates the buffers
	return h.ownCPU(convert).Seconds() * 1e6 / samples
}

// fsyncBound returns the batches per second that the disk accepts if the partitions sync in parallel, and one write and
// one sync cover all batches in flight for a partition.
func (h *headline) fsyncBound(t traffic, producers int) figures {
	perSync := producers * inFlight * t.perRequest / int(t.to.partitions)
	chunk := bytes.Repeat(t.batches[0], perSync)
	dir, err := os.MkdirTemp(h.dir, "fsync")
	h.check(err)
	defer os.RemoveAll(dir)
	var all errgroup.Group
	var synced atomic.Int64
	began := time.Now()
	for range t.to.partitions {
		all.Go(func() error {
			f, err := os.CreateTemp(dir, "")
			if err != nil {
				return err
			}
			for err == nil && time.Since(began) < *timeFlag/4 {
				_, err = f.Write(chunk)
				err = errors.Join(err, unix.Fdatasync(int(f.Fd())))
				synced.Add(int64(perSync))
			}
			return errors.Join(err, f.Close())
		})
	}
	h.check(all.Wait())
	return figures{perSecond: float64(synced.Load()) / time.Since(began).Seconds()}
}
