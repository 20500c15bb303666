package copytopic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/client/clusterlog"
	"tidemark/internal/base/await"
	"tidemark/internal/base/parallel"
	"tidemark/record"
)

// The target's log decides what has been written. Sequence numbers are not enough, because a broker forgets a producer
// whose timestamps are old at its next restart or periodic check, and then accepts any number.

// recheckAfter is how long a partition of a shared producer may be idle before it looks for the records of other runs.
const recheckAfter = time.Second

var (
	errLost      = errors.New("the target has lost records that it had acknowledged")
	errMisplaced = errors.New("the target has accepted records twice or out of order, as it can if a broker forgets " +
		"their producer while two runs are writing: pass --as to write to another topic")
)

func lostError(lost offsetRange) error { return fmt.Errorf("%w, at its %v", errLost, lost) }

// wasDeleted reports whether a read has failed because the log start offset has passed it.
func wasDeleted(err error) bool { return errors.As(err, new(*clusterlog.DeletedError)) }

// written advances past n records that end at a target offset, provided that they fit before it.
func (p *partition) written(n, targetEnd int64) error {
	if targetEnd-n < p.TargetOffset {
		return errMisplaced
	}
	p.advance(n, targetEnd)
	if p.exclusive && !p.contiguous() {
		return ErrOtherRecords
	}
	return nil
}

// dropWritten returns the batches without the records that the target has.
func (p *partition) dropWritten(batches []batch) ([]batch, error) {
	for len(batches) > 0 && p.ahead > 0 {
		b := batches[0]
		if p.ahead < b.records {
			rest, err := b.slice(int(p.ahead), int(b.records))
			if err != nil {
				return batches, err
			}
			batches[0] = rest
			p.ahead = 0
			break
		}
		p.ahead -= b.records
		p.Next = b.end
		batches = batches[1:]
	}
	if len(batches) == 0 {
		p.Sent = nil
	} else if p.Sent != nil {
		p.Sent = spansOf(batches)
	}
	return batches, nil
}

// checkTarget finds out what the target has lost or gained since its last response, if there is a reason to ask. A
// user without Read on the target has to rely on the broker to detect duplicates.
func (w *writer) checkTarget(ctx context.Context, leader kmsg.Requestor, p *partition) error {
	idle := w.sharesProducer && time.Since(p.checkedAt) > recheckAfter
	if !p.checkedAt.IsZero() && p.Sent == nil && !idle {
		return nil
	}
	existing, err := w.target.settledOffsets(ctx, leader, p.id)
	if err != nil {
		return err
	}
	if existing.end < p.TargetOffset {
		err := lostError(offsetRange{existing.end, p.TargetOffset})
		if w.isReplay(p) { // the leader may have been deposed; if it was not, the sequence numbers still show the loss
			p.checkedAt = time.Time{}
			return cli.Temporary(err)
		}
		return err
	}
	if p.Sent != nil || w.sharesProducer {
		err = w.readTarget(ctx, p, existing)
	}
	if wasDeleted(err) { // the next attempt looks up the new start offset
		return cli.Temporary(err)
	}
	if denied(err) {
		w.env.Advise("warning: %s-%d: resending the batch from source offset %d may duplicate it if the broker has "+
			"restarted; checking that needs Read on the topic", w.target.name, p.id, p.Next)
		err = nil
	}
	if err == nil {
		p.checkedAt = time.Now()
	}
	return err
}

func (w *writer) readTarget(ctx context.Context, p *partition, existing offsetRange) error {
	reader := w.target.newReader(ctx)
	defer reader.close()
	if w.sharesProducer && p.checkedAt.IsZero() {
		if holds, err := reader.holds(p.id, p.checkpoint, existing, true); !holds {
			return cmp.Or(err, errLost)
		}
	}
	others, err := reader.findWritten(p, existing)
	if err == nil && others && p.exclusive {
		return ErrOtherRecords
	}
	return err
}

// findWritten advances past the records of the partition's producer that the target has from TargetOffset on. It
// reports whether other clients have written there.
func (r *topicReader) findWritten(p *partition, existing offsetRange) (others bool, err error) {
	unknown := offsetRange{max(existing.start, p.TargetOffset), existing.end}
	if unknown.empty() || p.Producer == nil || !p.Producer.idempotent() && p.Sent == nil {
		return !unknown.empty(), nil
	}
	log, err := r.open(p.id, unknown)
	if err != nil {
		return false, err
	}
	searching := true
	err = eachBatch(log, queryFor(unknown), func(b fetchedBatch) error {
		if !searching || !p.Producer.wrote(b) {
			others = true
			return nil
		}
		n := p.Sent.records()
		if p.Producer.idempotent() { // this includes earlier batches that retention or compaction has removed
			n = p.Producer.recordsUntil(b.BaseSequence) + b.NextOffset() - b.BaseOffset
		} else {
			searching = false
		}
		if err := p.written(n, b.NextOffset()); err != nil {
			return err
		}
		p.ahead += n
		return nil
	})
	return others, err
}

// isReplay reports whether both other runs and other clients may write to a partition.
func (w *writer) isReplay(p *partition) bool { return w.sharesProducer && !p.exclusive }

// holds reports whether the target has the last record of a checkpoint with the right sequence number, which proves all
// earlier ones. If that record has no sequence number, or retention or compaction may have removed it, the result is
// the assumed one.
func (r *topicReader) holds(id int32, c checkpoint, existing offsetRange, assumed bool) (bool, error) {
	last := offsetRange{c.TargetOffset - 1, c.TargetOffset}
	switch {
	case existing.end < last.end:
		return false, nil
	case c.Records == 0:
		return true, nil
	case last.start < existing.start || !c.Producer.idempotent() || c.Producer.Sequence == 0:
		return assumed, nil
	}
	log, err := r.open(id, last)
	if err != nil {
		return false, err
	}
	var found, own bool
	err = eachBatch(log, queryFor(last), func(b fetchedBatch) error {
		if b.BaseOffset <= last.start && last.start <= b.LastOffset {
			found = true
			own = c.Producer.wrote(b) && b.NextOffset() == last.end &&
				record.AddSequence(b.LastSequence(), 1) == c.Producer.Sequence
		}
		return nil
	})
	if wasDeleted(err) {
		return assumed, nil
	}
	if err != nil || found {
		return own, err
	}
	return assumed && log.IsCompacted(), nil // a power loss can leave an offset gap too
}

// eachInTarget visits the partitions that exist in the target, several at once.
func (w *writer) eachInTarget(ctx context.Context, visit func(*topicReader, *partition) error) error {
	reader := w.target.newReader(ctx)
	defer reader.close()
	return parallel.For(maxParallel, min(len(w.partitions), len(w.target.offsets)), func(i int) error {
		if err := visit(reader, w.partitions[i]); err != nil {
			return fmt.Errorf("check the records of %s-%d: %w", w.target.name, i, err)
		}
		return nil
	})
}

// topicReader reads the offsets of a topic that were looked up before its first use. It connects only if needed,
// and is safe for concurrent use.
type topicReader struct {
	topic      *topic
	connecting await.Mutex // unlike the wait in a sync.Once, this one lets simulated time pass
	connect    func() (*clusterlog.Cluster, error)
	connected  *clusterlog.Cluster
}

func (t *topic) newReader(ctx context.Context) *topicReader {
	r := &topicReader{topic: t}
	r.connect = sync.OnceValues(func() (_ *clusterlog.Cluster, err error) {
		r.connected, err = t.connectReader(ctx)
		return r.connected, err
	})
	return r
}

func (r *topicReader) close() {
	if r.connected != nil {
		r.connected.Close()
	}
}

func (r *topicReader) open(partition int32, offsets offsetRange) (clusterSource, error) {
	r.connecting.Lock()
	cluster, err := r.connect()
	r.connecting.Unlock()
	if err != nil {
		return clusterSource{}, err
	}
	return r.topic.open(cluster, partition, offsets), nil
}
