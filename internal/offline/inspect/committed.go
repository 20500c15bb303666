package inspect

import (
	"errors"
	"io/fs"
	"slices"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/record"
	"tidemark/vfs"
)

// visibility says what a read_committed consumer does with a batch.
type visibility int

const (
	batchShown    visibility = iota
	batchHidden              // a marker, or part of an aborted transaction
	batchUnstable            // at or after the last stable offset, like every later batch
)

// committedView determines which batches a read_committed consumer sees, reading as little of the log as possible.
//
// A transactional batch is decided by the next marker of its producer. The transaction index is consulted only where
// the log is corrupt, because it has no checksum and a missing entry cannot be noticed. The transactions that are still
// open come from the newest producer snapshot that matches the log, and from the batches after it.
type committedView struct {
	fs        vfs.FS
	dir       string
	segments  []rawlog.Segment
	snapshots []int64 // offsets of the producer snapshots after the last classified batch
	warn      func(text string)

	tail  *txnScanner           // starts at the newest snapshot, or else at the start of the log
	near  *txnScanner           // starts at a classified batch, unaware of earlier transactions
	ahead map[int64]*txnScanner // scanners that start at a snapshot, by its offset; nil if it is unusable
}

// openCommitted uses all segments of the partition, even if t selects only some, because a marker can be in any of
// them.
func openCommitted(fsys vfs.FS, t target.Target, warn func(text string)) (*committedView, error) {
	listing, err := rawlog.ListDir(fsys, t.Dir)
	if err != nil {
		return nil, err
	}
	c := &committedView{fs: fsys, dir: t.Dir, segments: listing.Segments(t.Dir), snapshots: listing.Snapshots,
		warn: warn, ahead: map[int64]*txnScanner{}}
	c.near = c.newScanner(0, nil)
	for _, offset := range slices.Backward(listing.Snapshots) {
		if c.tail, err = c.scannerAt(offset); c.tail != nil || err != nil {
			return c, err
		}
	}
	c.tail = c.newScanner(0, nil)
	return c, nil
}

func (c *committedView) close() {
	c.tail.close()
	c.near.close()
	for _, scanner := range c.ahead {
		scanner.close()
	}
}

// classify must be called with batches in log order. The caller may skip batches.
func (c *committedView) classify(h record.Header) (visibility, error) {
	if h.IsControl() {
		return batchHidden, nil
	}
	if stable, err := c.tail.stableAt(h.BaseOffset); err != nil || !stable {
		return batchUnstable, err
	}
	if !h.IsTransactional() {
		return batchShown, nil
	}
	scanner, err := c.scannerFor(h)
	if err != nil {
		return batchUnstable, err
	}
	return scanner.outcome(h)
}

// scannerFor returns the scanner that is closest to the marker of a transactional batch. If a later snapshot still
// shows the transaction as open, the scan starts at that snapshot.
func (c *committedView) scannerFor(h record.Header) (best *txnScanner, err error) {
	if h.BaseOffset >= c.tail.start {
		return c.tail, nil
	}
	for len(c.snapshots) > 0 && c.snapshots[0] <= h.BaseOffset {
		passed := c.snapshots[0]
		c.ahead[passed].close()
		delete(c.ahead, passed)
		c.snapshots = c.snapshots[1:]
	}
	for _, offset := range c.snapshots {
		scanner, err := c.scannerAt(offset)
		if err != nil {
			return nil, err
		}
		if scanner == nil {
			continue
		}
		if !scanner.inherited.holds(h) {
			break
		}
		best = scanner
	}
	if best == nil {
		c.near.skipTo(h.BaseOffset)
		best = c.near
	}
	return best, nil
}

// scannerAt returns the scanner that begins at a snapshot, or nil if the snapshot is corrupt or does not match the log.
func (c *committedView) scannerAt(offset int64) (*txnScanner, error) {
	if scanner, tried := c.ahead[offset]; tried {
		return scanner, nil
	}
	c.ahead[offset] = nil
	entries, err := rawlog.ReadSnapshot(c.fs, c.dir, offset)
	if errors.Is(err, fs.ErrNotExist) || errors.As(err, new(*producerstate.CorruptSnapshotError)) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if fits, err := rawlog.SnapshotMatches(c.fs, c.segments, offset, entries); err != nil || !fits {
		return nil, err
	}
	open := openTxns{}
	for _, e := range entries {
		if e.CurrentTxnFirstOffset != producerstate.NoOffset {
			open[e.ProducerID] = e.CurrentTxnFirstOffset
		}
	}
	c.ahead[offset] = c.newScanner(offset, open)
	return c.ahead[offset], nil
}
