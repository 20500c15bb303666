package txnrecovery

import (
	"context"
	"math"
	"slices"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/storage/batchlog"
	"tidemark/record"
)

const (
	searchBytes = 64 << 20 // limits the search of a partition with records
	readBytes   = 256 << 10
	firstWindow = 256 // offsets
)

// search reads a log backward, in growing windows, and collects the items of some producers. It stops at the first gap
// or error, so the items are always consecutive.
type search[T any] struct {
	partition *replica.Partition
	// epochs has the earliest epoch of interest for each producer id.
	epochs map[int64]int16
	parse  func(h record.Header, batch []byte, add func(txn.Producer, T)) error

	items map[int64][]T
	// covered has the producer ids whose items include the beginning of their epoch.
	covered   map[int64]bool
	bytesLeft int
	err       error // why a read has failed
}

func earliestEpochs(producers []txn.Producer) map[int64]int16 {
	epochs := map[int64]int16{}
	for _, p := range producers {
		if epoch, seen := epochs[p.ID]; !seen || p.Epoch < epoch {
			epochs[p.ID] = p.Epoch
		}
	}
	return epochs
}

func (s *search[T]) run(ctx context.Context, start, end int64) {
	s.items, s.covered = map[int64][]T{}, map[int64]bool{}
	for size := int64(firstWindow); end > start && len(s.covered) < len(s.epochs); size += size / 2 {
		var ok bool
		if end, ok = s.readWindow(ctx, max(start, end-size), end); !ok {
			return
		}
	}
	if end == 0 {
		for id := range s.epochs {
			s.covered[id] = true
		}
	}
}

// readWindow returns the base offset of the window's first batch, and whether the search can continue before it.
func (s *search[T]) readWindow(ctx context.Context, from, to int64) (first int64, ok bool) {
	items, covered := map[int64][]T{}, map[int64]bool{}
	add := func(p txn.Producer, item T) {
		if epoch, wanted := s.epochs[p.ID]; wanted {
			items[p.ID], covered[p.ID] = append(items[p.ID], item), covered[p.ID] || p.Epoch < epoch
		}
	}
	first, ok = from, true
	for next := from; next < to; {
		before := next
		for b, err := range batchlog.Split(s.read(ctx, next)) {
			if err != nil || b.BaseOffset >= to {
				break
			}
			compacted := int64(b.Count) != b.NextOffset()-b.BaseOffset
			if compacted || b.BaseOffset > next {
				clear(items)
				clear(covered)
				ok = false
			}
			if !compacted && s.parse(b.Header, b.Bytes, add) != nil {
				return 0, false
			}
			first, next = min(first, b.BaseOffset), b.NextOffset()
		}
		if next <= before {
			return 0, false
		}
	}
	for id, found := range items {
		if s.items[id] = slices.Concat(found, s.items[id]); covered[id] {
			s.covered[id] = true
		}
	}
	return first, ok
}

// read returns nil if the search has reached a limit, or the log is unreadable.
func (s *search[T]) read(ctx context.Context, offset int64) []byte {
	if s.err = ctx.Err(); s.err != nil || s.bytesLeft <= 0 {
		return nil
	}
	slice, err := s.partition.ReadToEnd(offset, readBytes)
	if s.err = err; err != nil {
		return nil
	}
	defer slice.Release()
	data, err := slice.AppendTo(nil)
	if s.err = err; err != nil {
		return nil
	}
	s.bytesLeft -= len(data)
	return data
}

// searchBatches finds the transactional batches and markers of producers.
func searchBatches(ctx context.Context, p *replica.Partition, producers []txn.Producer) *search[producerBatch] {
	s := &search[producerBatch]{partition: p, epochs: earliestEpochs(producers), parse: parseBatch,
		bytesLeft: searchBytes}
	if log, err := p.Log(); err == nil {
		s.run(ctx, log.LocalStartOffset(), log.EndOffset())
	}
	return s
}

func parseBatch(h record.Header, batch []byte, add func(txn.Producer, producerBatch)) error {
	if !h.IsTransactional() {
		return nil
	}
	b := producerBatch{epoch: h.ProducerEpoch, sequence: h.BaseSequence, leaderEpoch: h.LeaderEpoch, marker: h.IsControl()}
	if b.marker {
		for r, err := range batchlog.Records(batch, record.IterOptions{}) {
			if err != nil {
				return err
			}
			_, message, err := record.ParseControl(r.Key, r.Value)
			if err != nil {
				return err
			}
			end, _ := message.(record.EndTxn)
			b.commit = end.Commit
		}
	}
	add(txn.Producer{ID: h.ProducerID, Epoch: h.ProducerEpoch}, b)
	return nil
}

// searchStates finds the records of producers in a partition of __transaction_state. It ends at the high watermark,
// because an outcome above it is not final. Compaction limits how much it reads.
func searchStates(ctx context.Context, p *replica.Partition, producers []txn.Producer) (map[int64][]txn.Value, error) {
	log, err := p.Log()
	if err != nil {
		return nil, err
	}
	s := &search[txn.Value]{partition: p, epochs: earliestEpochs(producers), parse: parseStates, bytesLeft: math.MaxInt}
	s.run(ctx, log.StartOffset(), p.HighWatermark())
	return s.items, s.err
}

func parseStates(_ record.Header, batch []byte, add func(txn.Producer, txn.Value)) error {
	for r, err := range batchlog.Records(batch, record.IterOptions{}) {
		if err != nil {
			return err
		}
		if _, err := txn.DecodeKey(r.Key); err != nil || r.Value == nil {
			continue
		}
		v, err := txn.DecodeValue(r.Value)
		if err != nil {
			return err
		}
		if v.State != txn.Ongoing { // these records are the most frequent, and show no outcome
			add(v.Producer, v)
		}
	}
	return nil
}
