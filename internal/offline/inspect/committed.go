package inspect

import (
	"slices"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/record"
	"tidemark/vfs"
)

// visibility says what a read_committed consumer does with a batch.
type visibility int

const (
	batchShown    visibility = iota
	batchHidden              // part of an aborted transaction
	batchUnstable            // at or after the last stable offset, like every later batch
)

// committedView determines which batches a read_committed consumer sees, reading as little of the log as possible. The
// transactions that are still open come from the newest producer snapshot that matches the log, and from the batches
// after it.
type committedView struct {
	outcomes *outcomeReader
	tail     *txnScanner // starts at the newest snapshot, or else at the start of the log
}

func openCommitted(fsys vfs.FS, t target.Target) (*committedView, error) {
	listing, err := rawlog.ListDir(fsys, t.Dir)
	if err != nil {
		return nil, err
	}
	c := &committedView{outcomes: newOutcomeReader(fsys, t, listing)}
	for _, offset := range slices.Backward(listing.Snapshots) {
		c.tail, err = c.outcomes.scannerAt(offset)
		if c.tail != nil || err != nil {
			return c, err
		}
	}
	c.tail = c.outcomes.newScanner(0, nil)
	return c, nil
}

func (c *committedView) close() {
	if c != nil {
		c.tail.close()
		c.outcomes.close()
	}
}

// classify must be called with batches in log order. The caller may skip batches.
func (c *committedView) classify(h record.Header) (visibility, error) {
	if stable, err := c.tail.stableAt(h.BaseOffset); err != nil || !stable {
		return batchUnstable, err
	}
	if !h.IsTransactional() || h.IsControl() {
		return batchShown, nil
	}
	if h.BaseOffset >= c.tail.start {
		return c.tail.outcome(h)
	}
	return c.outcomes.outcome(h)
}
