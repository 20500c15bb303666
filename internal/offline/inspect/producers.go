package inspect

import (
	"errors"
	"fmt"
	"math"
	"path/filepath"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/producerstate"
	"tidemark/record"
	"tidemark/vfs"
)

// replay feeds the batches of a log, in order, to a producer state.
type replay struct {
	m *producerstate.Manager
}

// newReplay starts a replay at an offset. If snapshot is true, it loads the snapshot at that offset, which must be
// readable. Otherwise it starts without producers.
func newReplay(fsys vfs.FS, t Target, at int64, snapshot bool) (*replay, error) {
	var snapshots []int64
	if snapshot {
		snapshots = []int64{at}
	}
	m := producerstate.New(producerstate.Options{
		FS: vfs.Overlay(fsys), Dir: t.Dir, Topic: t.Topic, Partition: t.Partition, ExpirationMs: math.MaxInt64,
	}, snapshots)
	if at > 0 {
		if err := m.TruncateAndReload(0, at, 0); err != nil {
			return nil, err
		}
	}
	m.SetEndOffset(at)
	return &replay{m}, nil
}

// batch replays one batch. If the batch ends a transaction, done describes it. If done.Aborted, aborted is the entry
// for the transaction index.
func (r *replay) batch(h record.Header, entry []byte) (done *producerstate.CompletedTxn, aborted index.AbortedTxn,
	err error) {
	if !h.HasProducerID() || h.Magic < 2 {
		r.m.SetEndOffset(h.NextOffset())
		return nil, aborted, nil
	}
	b, err := commitlog.ProducerBatch(h, entry)
	if err != nil {
		return nil, aborted, err
	}
	done, lastStable, err := r.m.Replay(b)
	if err != nil {
		return nil, aborted, err
	}
	r.m.UpdateHighWatermark(h.NextOffset())
	if done != nil {
		aborted = index.AbortedTxn{
			ProducerID: done.ProducerID, FirstOffset: done.FirstOffset, LastOffset: done.LastOffset,
			LastStableOffset: lastStable,
		}
	}
	return done, aborted, nil
}

// readSnapshot reads a producer snapshot. It returns an I/O error, fs.ErrNotExist or a *CorruptSnapshotError.
func readSnapshot(fsys vfs.FS, dir string, at int64) ([]producerstate.Entry, error) {
	name := filepath.Join(dir, producerstate.SnapshotName(at))
	data, err := vfs.ReadFile(fsys, name)
	if err != nil {
		return nil, err
	}
	entries, err := producerstate.DecodeSnapshot(data)
	var corrupt *producerstate.CorruptSnapshotError
	if errors.As(err, &corrupt) {
		corrupt.Name = name
	}
	return entries, err
}

// producerDifference describes how a snapshot's entry a differs from the replayed entry b, or returns "".
func producerDifference(a, b *producerstate.Entry) string {
	la, _ := a.LastBatch()
	lb, _ := b.LastBatch()
	switch {
	case a.ProducerEpoch != b.ProducerEpoch:
		return fmt.Sprintf("epoch %d, but the log has %d", a.ProducerEpoch, b.ProducerEpoch)
	case la.LastSequence != lb.LastSequence:
		return fmt.Sprintf("last sequence %d, but the log has %d", la.LastSequence, lb.LastSequence)
	case la.LastOffset != lb.LastOffset || la.OffsetDelta != lb.OffsetDelta:
		return fmt.Sprintf("last batch %d to %d, but the log has %d to %d", la.BaseOffset(), la.LastOffset, lb.BaseOffset(),
			lb.LastOffset)
	case a.CurrentTxnFirstOffset != b.CurrentTxnFirstOffset:
		return fmt.Sprintf("open transaction from %d, but the log has %d", a.CurrentTxnFirstOffset, b.CurrentTxnFirstOffset)
	case a.CoordinatorEpoch != b.CoordinatorEpoch:
		return fmt.Sprintf("coordinator epoch %d, but the log has %d", a.CoordinatorEpoch, b.CoordinatorEpoch)
	}
	return ""
}

// replayTo returns the producer state at end, replayed from the snapshot at start or from offset 0.
func replayTo(fsys vfs.FS, t Target, start, end int64) (*replay, error) {
	_, err := readSnapshot(fsys, t.Dir, start)
	r, newErr := newReplay(fsys, t, start, err == nil)
	if newErr != nil {
		return nil, newErr
	}
	err = eachHeader(fsys, t, start, func(h record.Header, entry func() ([]byte, error)) error {
		if h.BaseOffset >= end {
			return errStop
		}
		if h.LastOffset < start || h.Magic < 2 {
			return nil
		}
		var data []byte
		if h.IsControl() {
			var err error
			if data, err = entry(); err != nil {
				return err
			}
		}
		_, _, err := r.batch(h, data)
		return err
	})
	r.m.SetEndOffset(end)
	return r, err
}
