//go:build linux && (oracle || long)

package bench

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/record"
)

// consumer reads consecutive partitions of a topic in a fetch session, as Java's consumer does. It checks the CRC of
// every batch, and that no batch is missing or repeated.
type consumer struct {
	first          int32   // partition
	positions      []int64 // from that partition on
	request        *kmsg.FetchRequest
	bytes, records int  // received so far
	compacted      bool // batches may be missing
}

func newConsumer(topic string, first int32, positions []int64) *consumer {
	c := &consumer{first: first, positions: slices.Clone(positions), request: fetchRequest(topic, 0, 0, 500, 0)}
	c.request.SessionEpoch, c.request.Topics[0].Partitions = 0, nil
	for i, offset := range positions {
		c.seek(first+int32(i), offset)
	}
	return c
}

// seek puts a partition's new position into the next request.
func (c *consumer) seek(partition int32, offset int64) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, 1<<20
	c.positions[partition-c.first] = offset
	c.request.Topics[0].Partitions = append(c.request.Topics[0].Partitions, p)
}

func (c *consumer) poll(w *wire) error {
	response, err := ask[*kmsg.FetchResponse](w, c.request)
	if err != nil {
		return err
	}
	if response.ErrorCode != 0 || response.SessionID == 0 {
		return fmt.Errorf("fetch: error code %d, session %d", response.ErrorCode, response.SessionID)
	}
	c.request.SessionID = response.SessionID
	c.request.SessionEpoch++
	c.request.Topics[0].Partitions = c.request.Topics[0].Partitions[:0]
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			if err := cmp.Or(kerr.ErrorForCode(p.ErrorCode), c.accept(p.Partition, p.RecordBatches)); err != nil {
				return fmt.Errorf("fetch from partition %d: %w", p.Partition, err)
			}
		}
	}
	return nil
}

// accept checks the batches of a response, of which the last may be truncated, and moves past them.
func (c *consumer) accept(partition int32, set record.Batch) error {
	next := c.positions[partition-c.first]
	for len(set) >= record.HeaderSize && set.SizeBytes() <= len(set) {
		b := set[:max(record.HeaderSize, set.SizeBytes())]
		if !b.ValidCRC() || next < b.BaseOffset() && !c.compacted || next > b.LastOffset() {
			return fmt.Errorf("offsets %d to %d (valid CRC: %t), want %d", b.BaseOffset(), b.LastOffset(), b.ValidCRC(), next)
		}
		c.bytes += len(b)
		c.records += int(b.Count())
		next, set = b.NextOffset(), set[len(b):]
	}
	if next != c.positions[partition-c.first] {
		c.seek(partition, next)
	}
	return nil
}

// readTo polls until the consumer has reached the ends, which are indexed by partition. Then it closes its session.
func (c *consumer) readTo(w *wire, ends []int64, m *meter) error {
	for i := range c.positions {
		for end := ends[int(c.first)+i]; c.positions[i] < end; {
			before := c.bytes
			if err := c.poll(w); err != nil {
				return err
			}
			if c.bytes == before {
				return fmt.Errorf("fetch: no records at offset %d, before the end at %d", c.positions[i], end)
			}
			m.did(0, c.bytes-before)
		}
	}
	c.request.SessionEpoch, c.request.MaxWaitMillis, c.request.Topics = -1, 0, nil
	_, err := ask[*kmsg.FetchResponse](w, c.request)
	return err
}

// follow polls until the context ends, and commits its positions every second. Then it reads the remaining records.
func (c *consumer) follow(ctx context.Context, w *wire, d data, group string) error {
	request := commitOffsets(group, d.topic, len(c.positions), 0)
	for committed := time.Now(); ctx.Err() == nil; {
		if err := c.poll(w); err != nil {
			return err
		}
		if time.Since(committed) < time.Second {
			continue
		}
		for i, offset := range c.positions {
			p := &request.Topics[0].Partitions[i]
			p.Partition, p.Offset = c.first+int32(i), offset
		}
		if err := commit(w, request); err != nil {
			return err
		}
		committed = time.Now()
	}
	ends, err := endOffsets(w, d)
	if err != nil {
		return err
	}
	return c.readTo(w, ends, &meter{})
}

func endOffsets(w *wire, d data) ([]int64, error) {
	const latest = -1
	return offsetsAt(w, d, latest)
}

// offsetsAt looks up a timestamp in all partitions with one request.
func offsetsAt(w *wire, d data, timestamp int64) ([]int64, error) {
	request := listOffsetsRequest(d.topic, timestamp)
	topic := &request.Topics[0]
	topic.Partitions = slices.Repeat(topic.Partitions, int(d.partitions))
	for i := range d.partitions {
		topic.Partitions[i].Partition = i
	}
	response, err := ask[*kmsg.ListOffsetsResponse](w, request)
	if err != nil {
		return nil, err
	}
	offsets := make([]int64, d.partitions)
	for _, p := range response.Topics[0].Partitions {
		offsets[p.Partition], err = p.Offset, cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
	}
	return offsets, err
}

// ends waits until a broker leads all partitions of a topic, and returns their end offsets.
func (h *headline) ends(r *rig, d data) (ends []int64) {
	h.check(insist(h.ctx, r.addr, func(w *wire) (err error) {
		ends, err = endOffsets(w, d)
		return err
	}))
	return ends
}

func TestConsumerChecksBatches(t *testing.T) {
	set, err := batch(10, 100, base, record.None)
	if err != nil {
		t.Fatal(err)
	}
	corrupt, later := slices.Clone(set), slices.Clone(set)
	corrupt[100] ^= 1
	record.Batch(later).SetBaseOffset(10)
	for name, response := range map[string][]byte{"intact": slices.Concat(set, later, set[:100]),
		"corrupt": corrupt, "missing": later, "repeated": slices.Concat(set, set)} {
		if err := newConsumer("t", 0, []int64{0}).accept(0, response); (err == nil) != (name == "intact") {
			t.Errorf("%s batch: error %v", name, err)
		}
	}
}
