package copytopic

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
)

// write returns when the target has all batches. If it rejects one, write splits that until it isolates the bad record.
func (w *writer) write(ctx context.Context, p *partition, batches []batch) error {
	t := w.target
	for len(batches) > 0 {
		records, acknowledged := p.Records, p.acknowledged
		err := t.leaders.Retry(ctx, t.timeout, t.partition(p.id), func(kmsg.Requestor) (err error) {
			batches, err = w.attempt(ctx, p, batches)
			progressed := p.Records > records || p.acknowledged > acknowledged
			if progressed && cli.IsTemporary(err) { // progress starts the timeout again
				return nil
			}
			return err
		})
		if rejected, ok := errors.AsType[*rejection](err); ok {
			return w.writeAround(ctx, p, batches, rejected)
		}
		if err != nil {
			return cli.ExplainTimeout(err, t.timeout)
		}
	}
	return nil
}

// rejection means that the target does not accept the content of a batch, although it may accept a part of it.
type rejection struct {
	index int // of the batch
	err   error
}

func (r *rejection) Error() string { return r.err.Error() }
func (r *rejection) Unwrap() error { return r.err }

// writeAround writes the batches before the rejected one, and then its two halves. It sends the later batches singly,
// because they are likely to be rejected too. A rejected batch with a single record ends the copy at that record.
func (w *writer) writeAround(ctx context.Context, p *partition, batches []batch, r *rejection) error {
	if err := w.write(ctx, p, batches[:r.index]); err != nil {
		return err
	}
	bad := batches[r.index]
	if bad.records == 1 {
		p.Next = bad.first
		p.Sent = nil
		return r.err
	}
	n := int(bad.records)
	first, err := bad.slice(0, n/2)
	if err != nil {
		return err
	}
	second, err := bad.slice(n/2, n)
	if err != nil {
		return err
	}
	for _, b := range slices.Concat([]batch{first, second}, batches[r.index+1:]) {
		if err := w.write(ctx, p, []batch{b}); err != nil {
			return err
		}
	}
	return nil
}

// attempt sends the batches that the target lacks, and returns those that it has not confirmed.
func (w *writer) attempt(ctx context.Context, p *partition, batches []batch) ([]batch, error) {
	leader, err := w.target.leaders.Of(w.target.partition(p.id))
	if err != nil {
		return batches, err
	}
	line := w.pipelines.to(w.target, leader.ID)
	if p.pipeline != line && p.pipeline != nil {
		p.checkedAt = time.Time{}
		p.pipeline = nil
	}
	if err := w.checkTarget(ctx, w.target.admin.Broker(leader.ID), p); err != nil {
		return batches, err
	}
	if batches, err = p.dropWritten(batches); err != nil || len(batches) == 0 {
		return batches, err
	}
	if p.expired {
		p.Producer = p.Producer.restarted()
		p.expired = false
	}
	if err := p.number(batches); err != nil {
		return batches, err
	}
	p.Next = batches[0].first
	intent := p.checkpoint
	intent.Sent = spansOf(batches)
	if err := w.beforeWrite(ctx, p.id, intent); err != nil {
		return batches, err
	}
	sending, stop := context.WithCancel(ctx)
	defer stop()
	go w.target.watchLeader(sending, p.id, leader.ID, func() { line.fail(kerr.NotLeaderForPartition) })
	return p.send(ctx, line, batches)
}

// number gives the batches their sequence numbers.
func (p *partition) number(batches []batch) error {
	next := *p.Producer
	for _, b := range batches {
		if err := b.setProducer(next); err != nil {
			return err
		}
		next = next.after(b.records)
	}
	if next.idempotent() {
		return nil
	}
	sum, err := digest(batches[0].data)
	next.Checksum, next.Digest = batches[0].data.CRC(), sum
	p.Producer = &next
	return err
}

// send returns the batches that the target has not confirmed. A leader that does not know the producer accepts any
// sequence number, so the first batch on a connection goes alone.
func (p *partition) send(ctx context.Context, line *pipeline, batches []batch) ([]batch, error) {
	var outcomes []outcome
	if p.pipeline != line {
		outcomes = p.transmit(ctx, line, batches[:1])
		if err := outcomes[0].err; err != nil && !outOfSequence(err) {
			return batches, p.failure(batches[:1], outcomes)
		}
		p.pipeline = line
		if outcomes[0].err == nil {
			if err := p.confirm(batches[:1], outcomes); err != nil {
				return batches, err
			}
			batches, outcomes = batches[1:], nil
		}
	}
	if len(batches) > len(outcomes) {
		outcomes = append(outcomes, p.transmit(ctx, line, batches[len(outcomes):])...)
	}
	if err := p.failure(batches, outcomes); err != nil {
		return batches, err
	}
	return nil, p.confirm(batches, outcomes)
}

// transmit counts every successful response as progress, because a slow window can take longer than the timeout. A
// batch counts only once, so that a window whose last batch always fails still times out.
func (p *partition) transmit(ctx context.Context, line *pipeline, batches []batch) []outcome {
	outcomes := line.write(ctx, p.id, batches)
	for i, o := range outcomes {
		if o.err == nil {
			p.acknowledged = max(p.acknowledged, batches[i].end)
		}
	}
	return outcomes
}

// failure returns nil if the last batch has succeeded. A batch before it that is out of sequence is then one that the
// leader had already, because it recognizes only the last five as duplicates.
func (p *partition) failure(batches []batch, outcomes []outcome) error {
	i := slices.IndexFunc(outcomes, func(o outcome) bool { return o.err != nil && !outOfSequence(o.err) })
	if i < 0 {
		i = len(outcomes) - 1
	}
	if i < 0 || outcomes[i].err == nil {
		return nil
	}
	p.pipeline = nil
	p.checkedAt = time.Time{}
	err := outcomes[i].err
	mayBeWritten := outOfSequence(err) || slices.ContainsFunc(outcomes, outcome.mayBeWritten)
	if mayBeWritten && p.Sent == nil { // otherwise, it already covers these batches and those of an earlier attempt
		p.Sent = spansOf(batches)
	}
	p.expired = errors.Is(err, kerr.UnknownProducerID)
	switch {
	case rejectsRecords(err):
		return &rejection{index: i, err: err}
	case errors.Is(err, kerr.CorruptMessage):
		return cli.Permanent(err)
	// A batch is out of sequence if the target has records that are not visible yet, or has lost some.
	case outOfSequence(err), p.expired, errors.Is(err, errNotSent), errors.Is(err, kerr.UnknownServerError):
		return cli.Temporary(err)
	}
	return err
}

// confirm advances past batches that the target has.
func (p *partition) confirm(batches []batch, outcomes []outcome) error {
	var records int64 // since the last batch with a known offset
	for i, b := range batches {
		records += b.records
		if outcomes[i].err != nil {
			continue
		}
		if err := p.written(records, outcomes[i].offset+b.records); err != nil {
			return err
		}
		p.Next = b.end
		records = 0
	}
	p.Sent = nil
	p.checkedAt = time.Now()
	return nil
}

func (o outcome) mayBeWritten() bool {
	code, responded := errors.AsType[*kerr.Error](o.err)
	if !responded {
		return !errors.Is(o.err, errNotSent)
	}
	return code != kerr.NotEnoughReplicas && (code.Retriable || code == kerr.UnknownServerError)
}

func outOfSequence(err error) bool {
	return errors.Is(err, kerr.OutOfOrderSequenceNumber) || errors.Is(err, kerr.DuplicateSequenceNumber)
}

func tooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

func rejectsRecords(err error) bool {
	return tooLarge(err) || errors.Is(err, kerr.InvalidRecord) || errors.Is(err, kerr.InvalidTimestamp)
}

// rejectingConfigs names the configs that can cause an error for which rejectsRecords is true.
func rejectingConfigs(err error) string {
	if tooLarge(err) {
		return "max.message.bytes, segment.bytes and compression.type"
	}
	return "cleanup.policy and the limits on timestamps"
}
