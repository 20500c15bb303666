package commitlog

import (
	"context"
	"errors"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/integrity/leaderepoch"
	"tidemark/record"
)

// No checksum covers leader-epoch-checkpoint, or the leader epoch in a batch. Comparing all epochs with their batches
// at startup would cost two cold reads each, so a replica compares the last batch at startup, the end of an epoch
// before anybody truncates there, and every batch that it reads. The first disagreement leads to [Log.CorrectEpochs].

// ErrEpochsInDoubt means that a batch contradicts the leader epochs, and [Log.CorrectEpochs] has not finished yet.
var ErrEpochsInDoubt = errors.New("the leader epochs are being compared with the batches")

// doubtEpochs asks the replica to call [Log.CorrectEpochs]. Any lock may be held.
func (l *Log) doubtEpochs() {
	if l.o.Kind.InCluster() && l.epochCheck.Doubt() {
		l.notifyCorruption()
	}
}

// CheckEpochEnd compares the result of [Log.EpochEnd] with the batches on both sides of it. The only error is
// ErrEpochsInDoubt.
func (l *Log) CheckEpochEnd(epoch int32) error {
	_, end := l.EpochEnd(epoch)
	if c := &l.epochCheck; end < 0 || end >= c.InheritedEnd || c.Done() {
		return nil
	}
	for _, offset := range []int64{end - 1, end} {
		if _, found := l.contradictionAt(offset); found {
			l.doubtEpochs()
			return ErrEpochsInDoubt
		}
	}
	return nil
}

// contradictionAt returns the result of headerOf if it contradicts the leader epochs. A batch that cannot be read
// contradicts nothing.
func (l *Log) contradictionAt(offset int64) (record.Header, bool) {
	h, found, _ := l.headerOf(offset)
	return h, found && leaderepoch.Contradicts(h, l.Epochs())
}

// headerOf returns the batch that holds a local offset, or follows it in the same segment.
func (l *Log) headerOf(offset int64) (record.Header, bool, error) {
	v := l.view.Load()
	i := v.floor(offset)
	if i < 0 || offset < l.StartOffset() || offset >= v.end || !l.acquire(v, v.segments[i]) {
		return record.Header{}, false, nil
	}
	defer v.segments[i].Release()
	end, err := v.endOf(i)
	if err != nil {
		return record.Header{}, false, err
	}
	return v.segments[i].HeaderOf(offset, end)
}

// CorrectEpochs compares the leader epochs with the batches if one has contradicted them, and corrects the epochs where
// the batches prove them wrong. It reads the headers of each segment in which the epoch changes.
func (l *Log) CorrectEpochs(ctx context.Context) error {
	for l.epochCheck.Pending() {
		held, err := l.Snapshot(logview.All)
		if err != nil {
			return err
		}
		spans, err := leaderepoch.FindWrong(ctx, held, l.Epochs(), false)
		held.Release()
		if err = l.translateError(held, err); err == nil {
			err = l.adoptEpochs(viewOf(held), spans...)
		}
		if !errors.Is(err, ErrChanged) {
			l.epochCheck.Finish()
			return err
		}
	}
	return nil
}

// ConfirmEpoch takes the leader epoch that another replica has at an offset. That decides a disagreement between the
// epochs and a single batch, which [Log.CorrectEpochs] leaves open.
func (l *Log) ConfirmEpoch(offset int64, epoch int32) {
	if l.EpochAt(offset) != epoch {
		l.trustBatchIf(offset, func(h record.Header) bool { return h.LeaderEpoch == epoch && h.BaseOffset <= offset })
	}
}

// LimitEpochs takes the partition's current leader epoch. A higher epoch in the log cannot be right, so the epoch of
// the last batch replaces it, provided that this one is not too high as well.
func (l *Log) LimitEpochs(current int32) {
	if latest, _ := l.LatestEpoch(); latest > current {
		l.trustBatchIf(l.EndOffset()-1, func(h record.Header) bool { return h.LeaderEpoch <= current })
	}
}

// trustBatchIf gives the offsets of one batch the epoch in its header, if that contradicts the leader epochs and
// confirmed accepts it. It does nothing until [Log.CorrectEpochs] has finished.
func (l *Log) trustBatchIf(offset int64, confirmed func(record.Header) bool) {
	if !l.epochCheck.Done() {
		return
	}
	v := l.view.Load()
	if h, found := l.contradictionAt(offset); found && confirmed(h) {
		// A failed write has marked the log as failed, and a repair covers the rest.
		_ = l.adoptEpochs(v, leaderepoch.SpanOf(h))
	}
}

// HasEpochAt reports whether the leader epochs or the local batch have the given epoch at an offset.
func (l *Log) HasEpochAt(offset int64, epoch int32) bool {
	if l.EpochAt(offset) == epoch {
		return epoch >= 0
	}
	h, found := l.contradictionAt(offset)
	return found && h.LeaderEpoch == epoch && h.BaseOffset <= offset
}

// ConfirmFetchedEpoch accepts the leader epoch of a batch that a repair of v has fetched. If that contradicts the
// epochs, the batch would otherwise be repaired again and again.
func (l *Log) ConfirmFetchedEpoch(v *logview.Snapshot, h record.Header) error {
	if !leaderepoch.Contradicts(h, l.Epochs()) {
		return nil
	}
	return l.overwriteEpochs(viewOf(v), leaderepoch.SpanOf(h))
}

// CorrectRemoteEpochs replaces the leader epochs of offsets that are only in remote storage.
func (l *Log) CorrectRemoteEpochs(spans []checkpoint.EpochSpan) error {
	return l.overwriteEpochs(l.view.Load(), spans...)
}

// adoptEpochs is like overwriteEpochs, and also serves the batches again that looked corrupt under the wrong epochs.
func (l *Log) adoptEpochs(v *logView, spans ...checkpoint.EpochSpan) error {
	if len(spans) == 0 {
		return nil
	}
	err := l.overwriteEpochs(v, spans...)
	for _, s := range v.segments {
		if err == nil && s.Corrupt() && l.acquire(v, s) {
			err = s.RetryEpochs()
			s.Release()
		}
	}
	return err
}

// overwriteEpochs durably corrects the leader epochs. It returns ErrChanged if v is out of date.
func (l *Log) overwriteEpochs(v *logView, spans ...checkpoint.EpochSpan) error {
	l.mu.Lock()
	err := l.writable()
	if err == nil && l.view.Load().generation != v.generation {
		err = ErrChanged
	}
	if err != nil {
		l.mu.Unlock()
		return err
	}
	latest, _ := l.epochs.Latest()
	isLeader := l.leads() // a leader's latest epoch comes from the controller, so no batch overrules it
	for _, span := range spans {
		if !isLeader || span.Epoch <= latest.Epoch {
			leaderepoch.Correct(l.epochs, span, l.o.Logger)
		}
	}
	if !isLeader {
		l.epochs.TruncateFromEnd(l.EndOffset())
	}
	l.mu.Unlock()
	return l.FlushEpochs()
}
