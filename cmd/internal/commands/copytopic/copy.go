package copytopic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/client/clusterlog"
	"tidemark/internal/offline/scan"
	"tidemark/record"
)

// writer copies partitions to a topic. It sends one batch at a time, so nothing is written after a record that failed.
type writer struct {
	env           *cli.Env
	target        *topic
	checkpoints   checkpointStore // nil if checkpoints are disabled
	checkpointed  bool            // the store is not empty
	partitions    []*partition
	builder       record.Builder
	batchBytes    int  // limit for the uncompressed records of a batch
	noIdempotence bool // the target has refused a producer id
	// afterBatch is called for each acknowledged batch. Its error stops the copy.
	afterBatch func(*partition) error
}

// partition is the state of the copy of one partition.
type partition struct {
	checkpoint
	id      int32
	log     scan.Source
	end     int64       // end offset in the source, exclusive
	skipped offsetRange // offsets skipped by --start-offsets

	unconfirmed bool  // the remaining offsets may be an offset gap
	sizeErr     error // why the size of the log did not confirm that gap
}

func (p *partition) remaining() offsetRange { return offsetRange{p.Next, p.end} }

// copyPartition copies the remaining records, but none from the source offset end on.
func (w *writer) copyPartition(ctx context.Context, p *partition, end int64) error {
	if p.Records > 0 && !p.remaining().empty() {
		w.env.Advise("%s-%d: resuming at source offset %d", w.target.name, p.id, p.Next)
	}
	// The pending batch may still be on its way into the log. The broker detects the duplicate if it is sent unchanged.
	if p.Pending != nil {
		if err := w.copyUpTo(ctx, p, p.Pending.End, math.MaxInt); err != nil {
			return err
		}
	}
	if p.Pending != nil { // compaction has removed its records from the source
		p.Producer, p.Pending = nil, nil
	}
	err := w.copyUpTo(ctx, p, end, w.batchBytes)
	failed, ok := errors.AsType[*fetchError](err)
	if ok && failed.topic != w.target && errors.Is(failed, clusterlog.ErrPossibleGap) {
		p.Next, p.unconfirmed, p.sizeErr, err = max(p.Next, failed.offset), true, failed.sizeErr, nil
	}
	if err != nil || p.Records == 0 {
		return err
	}
	return w.saveCheckpoint(ctx, p.id, p.checkpoint)
}

// copyUpTo copies the records in [p.Next, min(end, p.end)). Compaction during the copy can raise p.end.
func (w *writer) copyUpTo(ctx context.Context, p *partition, end int64, batchBytes int) error {
	var buffered []sourceRecord
	var size int
	flush := func() error {
		records := buffered
		buffered, size = buffered[:0], 0
		return w.write(ctx, p, records)
	}
	err := w.eachRecord(p, offsetRange{p.Next, end}, func(r sourceRecord) error {
		if size+r.size > batchBytes {
			if err := flush(); err != nil {
				return err
			}
		}
		buffered, size = append(buffered, r), size+r.size
		return nil
	})
	p.end = p.log.Info().ReadableEnd(!p.Uncommitted)
	if err == nil || p.Pending == nil { // flush after a failed fetch too, but never resend a partial pending batch
		err = cmp.Or(flush(), err)
	}
	if err == nil {
		p.Next = max(p.Next, min(end, p.end))
	}
	return err
}

func (w *writer) eachRecord(p *partition, r offsetRange, visit func(sourceRecord) error) error {
	var it record.Iterator
	defer it.Close()
	q := queryFor(r)
	q.To, q.Committed = min(r.end, p.end), !p.Uncommitted
	return eachBatch(p.log, q, func(b fetchedBatch) error {
		if b.IsControl() {
			return nil
		}
		err := it.Reset(b.data, record.IterOptions{MaxBytes: math.MaxInt32})
		for err == nil && it.Next() {
			if one := it.Record(); r.start <= one.Offset && one.Offset < r.end {
				if err := visit(newSourceRecord(one, b)); err != nil {
					return err
				}
			}
		}
		if err = cmp.Or(err, it.Err()); err != nil {
			return fmt.Errorf("decode the batch at offset %d: %w", b.BaseOffset, err)
		}
		return nil
	})
}

// write sends records as one batch. If the broker rejects them, it splits the batch until it isolates the bad record.
func (w *writer) write(ctx context.Context, p *partition, records []sourceRecord) error {
	if len(records) == 0 {
		return nil
	}
	err := w.writeBatch(ctx, p, records)
	if errors.Is(err, kerr.UnknownProducerID) && p.Pending == nil { // Kafka before 2.5 rejects expired producers
		p.Producer = nil
		err = w.writeBatch(ctx, p, records)
	}
	switch half := len(records) / 2; {
	case err == nil:
		return w.afterBatch(p)
	case half == 0 || !rejectsRecords(err):
		return fmt.Errorf("write the record from offset %d: %w", records[0].Offset, err)
	default:
		if err := w.write(ctx, p, records[:half]); err != nil {
			return err
		}
		return w.write(ctx, p, records[half:])
	}
}

// writeBatch leaves p.Pending set if the outcome is unknown.
func (w *writer) writeBatch(ctx context.Context, p *partition, records []sourceRecord) (err error) {
	if p.Producer == nil || !p.Producer.idempotent() && p.Pending == nil { // a resumed copy asks for an id again
		if p.Producer, err = w.newProducer(ctx); err != nil {
			return err
		}
	}
	batch, err := encode(&w.builder, records, *p.Producer, w.batchBytes)
	if err != nil {
		return err
	}
	if !p.Producer.idempotent() {
		p.Producer.Checksum = record.Batch(batch).CRC()
	}
	p.Next = records[0].Offset
	intent := p.checkpoint
	intent.Pending = &pendingBatch{End: records[len(records)-1].Offset + 1, Records: int32(len(records))}
	if err := w.saveCheckpoint(ctx, p.id, intent); err != nil {
		return err
	}
	offset, inDoubt, err := w.target.produce(ctx, p.id, batch, func() (int64, error) { return w.findSent(ctx, p) })
	switch {
	case err == nil:
		p.Pending = intent.Pending
		p.acknowledge(offset)
	case inDoubt:
		p.Pending = intent.Pending
	case rejectsRecords(err), errors.Is(err, kerr.UnknownProducerID):
		p.Pending = nil
	}
	return err
}

// newProducer returns an idempotent producer if the target allows that.
func (w *writer) newProducer(ctx context.Context) (*producer, error) {
	if !w.noIdempotence {
		p, err := w.target.newProducer(ctx)
		if !lacksIdempotence(err) {
			return p, err
		}
		w.noIdempotence = true
		w.env.Advise("warning: the target does not allow idempotent producers, so a retry may duplicate records: %v", err)
	}
	return &producer{ID: -1, Epoch: -1, Sequence: -1}, nil
}

// findSent searches the target for the batch that was sent last. A user without Read on the target has to rely on the
// broker to detect a duplicate.
func (w *writer) findSent(ctx context.Context, p *partition) (int64, error) {
	written, err := w.target.currentOffsets(ctx, p.id)
	if err != nil {
		return notFound, err
	}
	written.start = max(written.start, p.TargetOffset)
	offset, _, err := w.target.findBatch(ctx, p.id, written, *p.Producer)
	if denied(err) {
		w.env.Advise("warning: %s-%d: resending the batch from source offset %d may duplicate it if the broker has "+
			"restarted; checking that needs Read on the topic", w.target.name, p.id, p.Next)
		return offset, nil
	}
	return offset, err
}

// saveCheckpoint saves a partition's progress. If permission is denied, the copy continues without checkpoints, unless
// one is already stored and would become outdated.
func (w *writer) saveCheckpoint(ctx context.Context, partition int32, state checkpoint) error {
	if w.checkpoints == nil {
		return nil
	}
	err := w.checkpoints.save(ctx, partition, state)
	w.checkpointed = w.checkpointed || err == nil
	if denied(err) && !w.checkpointed {
		w.disableCheckpoints(err)
		return nil
	}
	return err
}

func (w *writer) disableCheckpoints(cause error) {
	w.checkpoints = nil
	w.env.Advise("warning: this copy cannot resume automatically without --checkpoint-file: %v", cause)
}

// resumePartition searches the target for the pending batch, because a broker soon forgets a producer whose
// timestamps are old. It reports whether other clients have written since the checkpoint.
func (w *writer) resumePartition(ctx context.Context, p *partition, last checkpoint) (others bool, err error) {
	existing := w.target.offsets[p.id]
	switch {
	case last.Pending != nil && last.Producer == nil:
		return false, errors.New("its checkpoint is corrupt")
	case last.Uncommitted != p.Uncommitted:
		return false, fmt.Errorf("it was started with another isolation level: pass --isolation %s",
			map[bool]string{false: committed, true: uncommitted}[last.Uncommitted])
	case existing.end < last.TargetOffset:
		return false, fmt.Errorf("the target has lost its %v: pass --as to copy to another topic",
			offsetRange{existing.end, last.TargetOffset})
	case p.end < last.Next || last.Pending != nil && p.end < last.Pending.End:
		return false, fmt.Errorf("the source now ends at offset %d, before records that were read from it: use the "+
			"same source, or pass --as to copy to another topic", p.end)
	}
	p.checkpoint, existing.start = last, max(existing.start, last.TargetOffset)
	if p.Pending == nil {
		return !existing.empty(), nil
	}
	offset, others, err := w.target.findBatch(ctx, p.id, existing, *p.Producer)
	if offset != notFound {
		p.acknowledge(offset)
	}
	return others, err
}
