package commitlog

import (
	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/internal/storage/segment"
	"tidemark/record"
)

// Replicate stores the batches fetched from a leader in the given epoch, and adopts the leader's log start offset. It
// returns the same errors as appendFetched, but accepts any batch that a leader's log can contain. After an
// error, some of the batches may have been appended. Calls must not overlap with each other or with a truncation.
func (l *Log) Replicate(batches []byte, epoch int32, leaderStart int64) error {
	batches = selfheal.ClipFirstPlaceholder(batches, l.EndOffset())
	singleBatch := len(batches) > int(l.config().SegmentBytes) // together they would not fit into a segment
	for len(batches) > 0 {
		w, err := l.checkFetched(nextWrite(batches, singleBatch), epoch)
		if err != nil {
			return err
		}
		if len(w.bytes) == 0 {
			break
		}
		if err := l.rewindFor(w.first, leaderStart); err != nil {
			return err
		}
		end := l.EndOffset()
		if err := l.storeReplicated(&w); err != nil {
			return err
		}
		if err := l.checkpointGap(end); err != nil {
			return err
		}
		batches = batches[len(w.bytes):]
	}
	return l.AdoptStart(leaderStart)
}

// AdoptStart raises a follower's log start offset to the leader's, as far as the log reaches.
func (l *Log) AdoptStart(leaderStart int64) error {
	l.rejectUnconfirmedStart(leaderStart)
	if start := min(leaderStart, l.EndOffset()); start > l.StartOffset() {
		return l.SetStartOffset(start)
	}
	return nil
}

// checkpointGap saves a recovery point past a gap in the leader's offsets, if the last write has put that gap between
// two segments. Otherwise the gap would look like lost records after a crash; see firstLostInCrash.
func (l *Log) checkpointGap(end int64) error {
	base := l.ActiveBaseOffset()
	if base <= end || l.o.Save == nil {
		return nil
	}
	if err := l.flushTo(base, false); err != nil {
		return err
	}
	l.o.Save()
	return nil
}

// nextWrite returns the batches for one write, or only the first one if singleBatch is set. The result ends at an abort
// marker, whose entry in the transaction index must not depend on later batches.
func nextWrite(batches []byte, singleBatch bool) []byte {
	for rest := batches; ; {
		h, batch, more, err := record.NextEntry(rest)
		if err != nil {
			return batches
		}
		aborts, _ := segment.IsAbort(h, func() ([]byte, error) { return batch, nil }) // only loading can fail
		rest = more
		if singleBatch || aborts {
			return batches[:len(batches)-len(rest)]
		}
	}
}

// rewindFor makes room for a batch that spans the log end, if all records of the log count as deleted. That happens
// when DeleteRecords has put the log start offset inside a batch.
//
// For example, a follower's empty log starts and ends at 105, and the leader sends a batch with the offsets 100 to 109.
// The log must go back to 100 to store it.
func (l *Log) rewindFor(first record.Header, leaderStart int64) error {
	end := l.EndOffset()
	if first.BaseOffset < end && end <= first.LastOffset && max(l.StartOffset(), leaderStart) >= end {
		return l.TruncateFully(first.BaseOffset)
	}
	return nil
}

func (l *Log) storeReplicated(w *pendingWrite) error {
	err := l.lockForAppend()
	defer l.unlock()
	if err != nil {
		return err
	}
	cfg := l.Config()
	cfg.SegmentBytes = max(cfg.SegmentBytes, int32(len(w.bytes))) // the limit may have been higher for the leader
	err = l.storeFetched(w, &cfg)
	// The epochs of batches that were not stored must be dropped, or the next attempt would move the start of an earlier
	// epoch.
	if err != nil && l.epochs.TruncateFromEnd(l.EndOffset()) {
		l.writer.epochsPending = true
	}
	return err
}
