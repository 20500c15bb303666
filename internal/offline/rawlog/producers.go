package rawlog

import (
	"errors"
	"math"
	"path/filepath"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/index"
	"tidemark/record"
	"tidemark/vfs"
)

// Replay feeds the batches of a log, in order, to a producer state.
type Replay struct {
	m    *producerstate.Manager
	next int64 // where Advance continues
}

// NewReplay starts a replay at an offset. If snapshot is true, it loads the snapshot at that offset, which must be
// readable. Otherwise it starts without producers.
func NewReplay(fsys vfs.FS, dir string, tp kafka.TopicPartition, at int64, snapshot bool) (*Replay, error) {
	var snapshots []int64
	if snapshot {
		snapshots = []int64{at}
	}
	m := producerstate.New(producerstate.Options{
		FS: vfs.Overlay(fsys), Dir: dir, Topic: tp.Topic, Partition: tp.Partition, ExpirationMs: math.MaxInt64,
	}, snapshots)
	if at > 0 {
		if err := m.TruncateAndReload(0, at, 0); err != nil {
			return nil, err
		}
	}
	m.SetEndOffset(at)
	return &Replay{m: m, next: at}, nil
}

// Batch replays one batch. The raw bytes in entry are needed only for a marker. If the batch ends a transaction, Batch
// returns that transaction and, for an abort, its transaction index entry.
func (r *Replay) Batch(h record.Header, entry []byte) (done *producerstate.CompletedTxn, aborted index.AbortedTxn,
	err error) {
	r.next = max(r.next, h.NextOffset())
	if !h.HasProducerID() || h.Magic < 2 {
		r.m.SetEndOffset(h.NextOffset())
		return nil, aborted, nil
	}
	b, err := producerstate.BatchOf(h, entry)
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

// Producers returns the state of all producers after the batches so far.
func (r *Replay) Producers() []producerstate.Entry { return r.m.ActiveProducers() }

// Producer returns the state of one producer, or false if it is unknown.
func (r *Replay) Producer(id int64) (producerstate.Entry, bool) { return r.m.Get(id) }

// ReadSnapshot reads a producer snapshot. It returns an I/O error, fs.ErrNotExist or a *CorruptSnapshotError.
func ReadSnapshot(fsys vfs.FS, dir string, at int64) ([]producerstate.Entry, error) {
	name := filepath.Join(dir, producerstate.SnapshotName(at))
	data, err := vfs.ReadFile(fsys, name)
	if err != nil {
		return nil, err
	}
	entries, err := producerstate.DecodeSnapshot(data)
	if corrupt, ok := errors.AsType[*producerstate.CorruptSnapshotError](err); ok {
		corrupt.Name = name
	}
	return entries, err
}

// ReplayTo returns the producer state at end, replayed from the snapshot at start or from offset 0. onCorruption is as
// in [Options].
func ReplayTo(fsys vfs.FS, dir string, tp kafka.TopicPartition, start, end int64, onCorruption func(Corruption) error,
) (*Replay, error) {
	listing, err := ListDir(fsys, dir)
	if err != nil {
		return nil, err
	}
	r, err := ReplayFrom(fsys, dir, tp, start)
	if err != nil {
		return nil, err
	}
	return r, r.Advance(fsys, listing.Segments(dir), end, onCorruption)
}

// ReplayFrom is like [NewReplay], and loads the snapshot at start if that is readable.
func ReplayFrom(fsys vfs.FS, dir string, tp kafka.TopicPartition, start int64) (*Replay, error) {
	_, snapshotErr := ReadSnapshot(fsys, dir, start)
	return NewReplay(fsys, dir, tp, start, snapshotErr == nil)
}

// Advance replays the batches that follow those replayed so far, up to end. onCorruption is as in [Options].
func (r *Replay) Advance(fsys vfs.FS, segments []Segment, end int64, onCorruption func(Corruption) error) error {
	c := NewCursor(fsys, segments, Options{From: r.next, SkipDeleted: true, OnCorruption: onCorruption})
	defer c.Close()
	for c.Next() && c.Header().BaseOffset < end {
		var entry []byte
		if c.Header().IsControl() {
			var err error
			if entry, err = c.Batch(); err != nil {
				return err
			}
			if !record.ValidCRC(entry) {
				if err := c.reportCorruptMarker(); err != nil {
					return err
				}
				continue
			}
		}
		if _, _, err := r.Batch(c.Header(), entry); err != nil {
			return err
		}
	}
	r.m.SetEndOffset(end)
	r.next = max(r.next, end)
	return c.Err()
}

// reportCorruptMarker passes the current batch, whose checksum is wrong, to Options.OnCorruption.
func (c *Cursor) reportCorruptMarker() error {
	h := c.Header()
	pos := c.r.Pos()
	corrupt := &record.CorruptError{File: c.segments[c.current].path(layout.Log), Pos: pos, Offset: h.BaseOffset,
		Reason: batchlog.WrongChecksum}
	if c.o.OnCorruption == nil {
		return corrupt
	}
	return c.o.OnCorruption(Corruption{Err: corrupt, From: h.BaseOffset, To: h.BaseOffset + 1,
		End: pos + int64(h.SizeBytes)})
}
