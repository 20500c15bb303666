//go:build linux && (oracle || long)

package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
)

// batchCounter counts the batches that a broker appends to the first segments of a topic. It reads the files, so it
// costs the broker nothing.
type batchCounter struct {
	files     []string
	positions []int64 // of the first batch that has not been counted
	ends      []int64 // the offset after the last counted record
}

// batchCounts exclude transaction markers.
type batchCounts struct {
	records, batches float64
	epochs           map[int16]bool // of the transactional producer, which gets a new one for each transaction
}

func firstSegment(dir, topic string, partition int) string {
	return filepath.Join(dir, fmt.Sprint(topic, "-", partition), layout.FileName(0, layout.Log))
}

func newBatchCounter(dir, topic string, partitions int) *batchCounter {
	c := &batchCounter{positions: make([]int64, partitions), ends: make([]int64, partitions)}
	for partition := range partitions {
		c.files = append(c.files, firstSegment(dir, topic, partition))
	}
	return c
}

func (c *batchCounter) sizes() (sizes []int64, err error) {
	for _, name := range c.files {
		info, err := os.Stat(name)
		if err != nil {
			return nil, err
		}
		sizes = append(sizes, info.Size())
	}
	return sizes, nil
}

// advance counts the new batches whose headers were written when the files had the given sizes.
func (c *batchCounter) advance(t testing.TB, sizes []int64) batchCounts {
	counts, header := batchCounts{epochs: map[int16]bool{}}, make(record.Batch, record.HeaderSize)
	for i, name := range c.files {
		f, err := os.Open(name)
		must.Succeed(t, err)
		for ; c.positions[i]+record.HeaderSize <= sizes[i]; c.positions[i] += int64(header.SizeBytes()) {
			_, err := f.ReadAt(header, c.positions[i])
			must.Succeed(t, err)
			if header.IsControl() {
				continue
			}
			counts.batches++
			counts.records += float64(header.Count())
			c.ends[i] = header.NextOffset()
			if header.IsTransactional() {
				counts.epochs[header.ProducerEpoch()] = true
			}
		}
		must.Succeed(t, f.Close())
	}
	return counts
}
