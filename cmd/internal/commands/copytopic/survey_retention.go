package copytopic

import (
	"context"
	"errors"
	"fmt"

	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/targetconfig"
	"tidemark/record"
)

// readOverdue reads a partition of the source about as far as its records are past the retention.
func (c *copier) readOverdue(ctx context.Context, log scan.Source, p *partition, o *targetconfig.Overdue) error {
	if c.source.offsets[p.id].start < p.first { // a skipped record keeps the later ones too
		kept, err := c.source.offsetsFrom(ctx, o.KeptMs())
		if err != nil {
			return err
		}
		if offset, found := kept[p.id]; found && offset < p.first {
			o.AddStored(o.KeptMs(), 0)
		}
	}
	return p.addBatches(log, p.first, o)
}

// addBatches passes the source's batches from an offset on to o, until it has its result.
func (p *partition) addBatches(log scan.Source, from int64, o *targetconfig.Overdue) error {
	q := queryFor(offsetRange{from, p.end})
	q.Committed = !p.Uncommitted
	err := eachBatch(log, q, func(b fetchedBatch) error {
		size := int64(len(b.data))
		o.AddStored(b.MaxTimestamp, size)
		if start := max(p.first, p.starts.of(b.ProducerID)); !b.IsControl() && b.Count > 0 && start <= b.LastOffset {
			ms, err := b.maxTimestampFrom(start)
			if err != nil {
				return err
			}
			o.AddCopied(ms, size)
		}
		if o.Done() {
			return scan.ErrStop
		}
		return nil
	})
	if errors.Is(err, scan.ErrStop) {
		return nil
	}
	return err
}

func (b fetchedBatch) maxTimestampFrom(offset int64) (int64, error) {
	if b.Magic == 2 && offset <= b.BaseOffset {
		return b.MaxTimestamp, nil
	}
	ms := record.NoTimestamp
	err := eachRecord(b.data, func(r *record.Record) error {
		if r.Offset >= offset {
			ms = max(ms, r.Timestamp)
		}
		return nil
	})
	return ms, err
}

// findDisplaced sets added.Displaces for a partition of the target. It reads the partition, because DescribeLogDirs
// needs a permission on the cluster and omits tiered segments. One that the user may not read counts as full.
func (r *topicReader) findDisplaced(t targetconfig.Topic, id int32, added *targetconfig.Records) error {
	existing := r.topic.offsets[id]
	room, limited := t.RoomBeside(added.PartitionBytes)
	if !limited || !t.HasRecords || existing.empty() {
		return nil
	}
	log, err := r.open(id, existing)
	if err == nil {
		err = eachBatch(log, queryFor(existing), func(b fetchedBatch) error {
			if room -= int64(len(b.data)); room < 0 {
				return scan.ErrStop
			}
			return nil
		})
	}
	added.Displaces = room < 0 || denied(err)
	if err != nil && !added.Displaces {
		return fmt.Errorf("cannot tell whether retention.bytes leaves room for the records in %v: %w; to write them "+
			"without the check, pass --allow-deletion", r.topic.partition(id), err)
	}
	return nil
}
