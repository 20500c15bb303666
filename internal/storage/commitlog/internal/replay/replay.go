// Package replay derives the producer state and the aborted transactions of a log from its batches.
package replay

import (
	"errors"
	"log/slog"
	"slices"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/segment"
	"tidemark/record"
)

// Replayer feeds batches of the log to a producer state.
type Replayer struct {
	Producers  *producerstate.Manager
	SnapshotAt []int64 // base offsets at which to write a snapshot during the replay
	NowMs      int64   // the producers of a snapshot that have expired by this time are not loaded
	Logger     *slog.Logger
	// MarkUndecided is called before the replay skips corrupt or missing batches while a transaction is open.
	MarkUndecided func(layout.Undecided) error

	// Written collects the offsets of the snapshots that the replay has written.
	Written []int64
}

// SnapshotOffsets returns the base offsets of the last two segments. Kafka writes snapshots there, so that a truncation
// near the end need not replay the whole log.
func SnapshotOffsets(segments []*segment.Segment) []int64 {
	var out []int64
	for _, s := range segments[max(len(segments)-2, 0):] {
		out = append(out, s.BaseOffset())
	}
	return out
}

// SkipTo is called before the replay passes an offset of s. It marks what the skipped corruption leaves undecided.
func (r *Replayer) SkipTo(s *segment.Segment, offset int64) error {
	if offset <= r.Producers.EndOffset() || !s.Corrupt() {
		return nil
	}
	first, open := r.Producers.FirstUndecidedOffset()
	for _, c := range s.Corruption() {
		if to := min(c.To, offset); open && max(c.From, r.Producers.EndOffset()) < to {
			if err := r.MarkUndecided(layout.Undecided{From: first, To: to}); err != nil {
				return err
			}
		}
	}
	return nil
}

// Batch replays one batch. If the batch aborts a transaction, it calls onAbort, which may be nil.
func (r *Replayer) Batch(h record.Header, entry func() ([]byte, error), onAbort func(index.AbortedTxn) error) error {
	if !h.HasProducerID() {
		r.Producers.SetEndOffset(h.NextOffset())
		return nil
	}
	var data []byte
	if h.IsControl() {
		var err error
		if data, err = entry(); err != nil {
			return err
		}
	}
	b, err := producerstate.BatchOf(h, data)
	if err != nil {
		return &record.CorruptError{Pos: -1, Offset: h.BaseOffset, Reason: err.Error()}
	}
	done, lastStable, err := r.Producers.Replay(b)
	if err != nil {
		return &record.CorruptError{Pos: -1, Offset: h.BaseOffset, Reason: err.Error()}
	}
	if done != nil && done.Aborted && onAbort != nil {
		return onAbort(AbortedTxn(*done, lastStable))
	}
	return nil
}

// Load restores the newest usable snapshot, replays the batches up to end and writes a snapshot there.
func (r *Replayer) Load(segments []*segment.Segment, start, end int64) error {
	if err := r.Producers.TruncateAndReload(start, end, r.NowMs); err != nil {
		return err
	}
	for i := max(logview.Floor(segments, r.Producers.EndOffset()), 0); i < len(segments); i++ {
		if segments[i].BaseOffset() >= end || r.Producers.EndOffset() >= end {
			break
		}
		if err := r.segment(segments, i, start, end); err != nil {
			return err
		}
	}
	r.Producers.SetEndOffset(end)
	return r.Snapshot()
}

// Snapshot durably writes a snapshot at the end of the state, unless there is one.
func (r *Replayer) Snapshot() error {
	offset, taken, err := r.Producers.Snapshot(true)
	if taken {
		r.Written = append(r.Written, offset)
	}
	return err
}

// errStop ends an iteration over batches early.
var errStop = errors.New("stop iteration")

// segment replays the batches of segment i that are below end and not yet part of the state. It skips corruption.
func (r *Replayer) segment(segments []*segment.Segment, i int, start, end int64) error {
	s := segments[i]
	from := max(s.BaseOffset(), r.Producers.EndOffset(), start)
	r.Producers.SetEndOffset(from)
	if from == s.BaseOffset() && slices.Contains(r.SnapshotAt, from) {
		if err := r.Snapshot(); err != nil {
			return err
		}
	}
	size, err := s.Size()
	if err != nil {
		return err
	}
	err = s.VerifiedBatches(from, size, func(h record.Header, entry func() ([]byte, error)) error {
		if h.BaseOffset >= end {
			return errStop
		}
		if err := r.SkipTo(s, h.BaseOffset); err != nil {
			return err
		}
		if h.Magic < 2 {
			return nil
		}
		err := r.Batch(h, entry, nil)
		if errors.As(err, new(*record.CorruptError)) {
			r.Logger.Warn("skipping a batch while restoring producer state", "segment", s.BaseOffset(), "error", err)
			return nil
		}
		return err
	})
	if err != nil && !errors.Is(err, errStop) {
		return err
	}
	if i+1 < len(segments) {
		end = min(end, segments[i+1].BaseOffset())
	}
	return r.SkipTo(s, end)
}

// AbortedTxn returns the index entry for a transaction that was aborted.
func AbortedTxn(done producerstate.CompletedTxn, lastStable int64) index.AbortedTxn {
	return index.AbortedTxn{
		ProducerID: done.ProducerID, FirstOffset: done.FirstOffset,
		LastOffset: done.LastOffset, LastStableOffset: lastStable,
	}
}
