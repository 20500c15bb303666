package quorum

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/vfs"
)

// Door accepts commands that change the metadata.
type Door interface {
	// Submit decides a command for principal and returns its result once the
	// image with the change is published.
	Submit(ctx context.Context, cmd controller.Command, principal auth.Principal) (any, error)
}

// Ask submits a command and returns its result as an R. Each command documents its result type.
func Ask[R any](ctx context.Context, door Door, cmd controller.Command, principal auth.Principal) (R, error) {
	result, err := door.Submit(ctx, cmd, principal)
	if err != nil {
		var zero R
		return zero, err
	}
	return result.(R), nil
}

// Submit implements [Door]. It blocks while other commands run and while the log is synced. ctx can cancel only the
// wait; a command that has started runs to its end. On a full disk, Submit accepts only topic deletions and the
// commands of a start or stop.
//
// The principal is not checked here, because handlers ask the authorizer.
//
// Errors: *[controller.Error] if the command is refused; commitlog.ErrDiskFull if it may succeed later; ErrFailed;
// ErrClosed; the error of ctx.
func (q *Quorum) Submit(ctx context.Context, cmd controller.Command, _ auth.Principal) (any, error) {
	result, full, err := q.submit(ctx, cmd)
	if _, deletion := cmd.(controller.DeleteTopics); deletion && full && err == nil {
		q.awaitSpace(ctx)
	}
	return result, err
}

// submit runs a command. If full is true, its records are only in memory.
func (q *Quorum) submit(ctx context.Context, cmd controller.Command) (result any, full bool, err error) {
	if err := ctx.Err(); err != nil {
		return nil, false, err
	}
	select {
	case <-q.turn:
	case <-ctx.Done():
		return nil, false, ctx.Err()
	}
	defer q.turn.release()
	if !q.settle() && q.failure == nil && !allowedWhenFull(cmd) {
		return nil, false, fmt.Errorf("the metadata cannot be changed now: %w", commitlog.ErrDiskFull)
	}
	if q.failure != nil {
		return nil, false, q.failure
	}
	result, err = q.execute(cmd)
	if vfs.IsFull(err) && q.failure == nil && !q.o.Shared && allowedWhenFull(cmd) {
		if err := q.switchToMemory(err); err != nil {
			q.failure = fmt.Errorf("%w: %w", ErrFailed, err)
			return nil, false, q.failure
		}
		result, err = q.execute(cmd)
	}
	q.coverRemovals()
	return result, q.unwritten.disk != nil, err
}

// execute decides a command, appends its records and publishes the new image.
func (q *Quorum) execute(cmd controller.Command) (any, error) {
	d, err := q.decide(cmd)
	if err != nil {
		return nil, err
	}
	if len(d.Records) == 0 {
		return d.Result, nil
	}
	if d.DryRun {
		_, _, err := q.encode(d)
		return d.Result, err
	}
	end := q.log.EndOffset()
	err = q.commit(d)
	var replay *metadata.ReplayError
	var refused *controller.Error
	switch {
	case err == nil:
		return d.Result, nil
	case errors.As(err, &refused) && q.log.EndOffset() == end:
		return nil, refused
	case errors.As(err, &replay) && q.log.EndOffset() == end:
		q.loader = metadata.NewLoader(q.Image())
		return nil, fmt.Errorf("the records of a %T do not fit the metadata: %w", cmd, err)
	case errors.Is(err, commitlog.ErrDiskFull):
		if reload := q.reload(); reload != nil {
			q.failure = fmt.Errorf("%w: %w", ErrFailed, errors.Join(err, reload))
			return nil, q.failure
		}
		return nil, fmt.Errorf("the metadata cannot be changed now: %w", err)
	default:
		q.failure = fmt.Errorf("%w: %w", ErrFailed, err)
		return nil, q.failure
	}
}

// reload resets the metadata in memory to match the log after a failed append. If some batches of the command reached
// the log, it publishes them.
func (q *Quorum) reload() error {
	before := q.Image()
	q.loader = metadata.NewLoader(before)
	if q.log.EndOffset() <= before.Offset()+1 {
		return nil
	}
	if _, err := q.replayLog(before.Offset()+1, q.log.EndOffset()); err != nil {
		return err
	}
	q.publish(q.loader.Publish())
	return nil
}

func (q *Quorum) decide(cmd controller.Command) (controller.Decision, error) {
	return q.o.Controller.Decide(controller.State{Image: q.Image(), NextOffset: q.log.EndOffset(), Random: q.o.Random,
		KRaftVersion: q.voters.kraftVersion}, cmd)
}

func (q *Quorum) commit(d controller.Decision) error {
	if d.UpgradeKRaft {
		if err := q.recordVoter(); err != nil {
			return err
		}
	}
	if err := q.append(d); err != nil {
		return err
	}
	q.publish(q.loader.Publish())
	return nil
}

// append replays, writes and syncs the records of a decision, but does not publish them.
func (q *Quorum) append(d controller.Decision) error {
	for len(d.Records) > 0 {
		batch, n, err := q.encode(d)
		if err != nil {
			return err
		}
		if err := q.appendBatch(batch); err != nil {
			return err
		}
		d.Records = d.Records[n:]
	}
	return nil
}

// encode builds a batch from as many records of a decision as fit, and returns their number.
func (q *Quorum) encode(d controller.Decision) (record.Batch, int, error) {
	b := record.NewBuilder(q.batchOptions())
	now := q.o.Clock().UnixMilli()
	var value []byte
	for i, rec := range d.Records {
		var err error
		if value, err = rec.AppendTo(value[:0]); err != nil {
			return nil, 0, err
		}
		if b.SizeBytes()+len(value)+recordOverhead > maxBatchBytes || i == controller.MaxRecords {
			if d.Atomic || i == 0 {
				return nil, 0, &controller.Error{Reason: controller.ErrPolicyViolation,
					Message: "Unable to perform excessively large batch operation."}
			}
			break
		}
		if err := b.Append(now, nil, value, nil); err != nil {
			return nil, 0, err
		}
	}
	return b.Bytes(), int(b.Count()), nil
}

func (q *Quorum) batchOptions() record.BuilderOptions {
	o := record.DefaultBuilderOptions()
	o.BaseOffset, o.LeaderEpoch = q.log.EndOffset(), q.epoch
	return o
}

// appendBatch replays a batch before appending it, so that the log never holds a batch that a start cannot replay. It
// syncs every batch, because refuseDamage relies on that.
func (q *Quorum) appendBatch(batch record.Batch) error {
	h := batch.Header()
	if err := q.replayBatch(h, batch); err != nil {
		return err
	}
	info, err := q.log.AppendAsLeader(batch, commitlog.AppendOptions{LeaderEpoch: q.epoch, Origin: commitlog.OriginRaft})
	if err != nil {
		return err
	}
	if info.BaseOffset != h.BaseOffset {
		return fmt.Errorf("batch for offset %d was appended at %d", h.BaseOffset, info.BaseOffset)
	}
	if q.unwritten.disk != nil {
		q.unwritten.batches = append(q.unwritten.batches, bytes.Clone(batch))
	}
	q.snapshots.bytesSince += int64(len(batch))
	if err := q.log.Flush(); err != nil && q.o.Shared { // final even on a full disk, or reload would publish the batch
		return errors.New("sync: " + err.Error())
	} else if err != nil {
		return err
	}
	q.log.UpdateHighWatermark(q.log.EndOffset())
	return nil
}

// Subscribe calls f with the whole image as a delta, and then with every change, in order and before Submit returns. f
// runs on the command's goroutine, so it must be quick and must not call Submit. After cancel returns, f is not called
// again.
func (q *Quorum) Subscribe(f func(d *metadata.Delta, i *metadata.Image)) (cancel func()) {
	return q.subscribe(q.turn, f)
}

func (q *Quorum) publish(d *metadata.Delta) {
	q.image.Store(d.Image())
	q.notify(d)
}

// IsFailure reports whether err means that the quorum has failed or is closed.
func IsFailure(err error) bool { return errors.Is(err, ErrFailed) || errors.Is(err, ErrClosed) }
