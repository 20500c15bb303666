package inspect

import (
	"context"
	"sync/atomic"
	"time"

	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
	"tidemark/record"
	"tidemark/vfs"
)

const transactionPollInterval = 50 * time.Millisecond

// A TransactionWait lets read_committed searches wait for an open transaction that holds selected records back. After
// one wait has failed, the others only look once more, so that a hanging transaction does not delay each partition.
type TransactionWait struct {
	ctx     context.Context
	timeout time.Duration
	failed  atomic.Bool
}

// NewTransactionWait returns a wait that any number of searches may share.
func NewTransactionWait(ctx context.Context, timeout time.Duration) *TransactionWait {
	return &TransactionWait{ctx: ctx, timeout: timeout}
}

// Until polls ended until that returns true or an error, or the wait is over. It does nothing on a nil wait.
func (w *TransactionWait) Until(ended func() (bool, error)) error {
	if w == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(w.ctx, w.timeout)
	defer cancel()
	for {
		if done, err := ended(); done || err != nil {
			return err
		}
		if w.failed.Load() {
			return nil
		}
		select {
		case <-ctx.Done():
			w.failed.Store(true)
			return w.ctx.Err()
		case <-time.After(transactionPollInterval):
		}
	}
}

// awaitInFiles classifies an unstable batch again, while the running broker ends its transactions.
func (c *catSink) awaitInFiles(h *record.Header) error {
	if !isRunning(c.target) {
		return nil
	}
	return c.o.Wait.Until(func() (bool, error) {
		view, err := openCommitted(c.fs, c.target)
		if err != nil {
			return false, err
		}
		c.committed.close()
		c.committed = view
		c.verdict, err = view.classify(*h)
		return c.verdict != batchUnstable, err
	})
}

// isRunning reports whether a broker may still write to a partition. It asks the real file system, because those that
// count reads or mount a bucket show no locks.
func isRunning(t target.Target) bool {
	if _, inCluster := t.Source.(Leader); inCluster {
		return true
	}
	running, _, _ := target.LockHolder(vfs.OS(), t.LogDir) // after an error, the search just does not wait
	return running
}

// readUnstable continues a read_committed search of a [scan.Source], which has ended at the last stable offset.
func (c *catSink) readUnstable(log scan.Log, options scan.Options, f *filter) error {
	source := c.target.Source
	from, to := options.Window.Narrow(options.Offsets(log))
	from = max(from, source.Info().Stable)
	options.Progress = nil // the first read has accounted for all offsets
	options.Window = &scan.Window{From: from, To: to}
	if held, err := c.selectsAny(log, options, f); err != nil || !held {
		return err
	}
	if leader, ok := source.(Leader); ok {
		err := c.o.Wait.Until(func() (bool, error) {
			err := leader.UpdateStable()
			return source.Info().Stable >= to, err
		})
		if err != nil {
			return err
		}
	}
	if err := scan.Records(log, options, f.newMatches, c.take); err != nil {
		return err
	}
	stable := source.Info().Stable
	options.Window = &scan.Window{From: max(from, stable), To: to}
	if stable > from {
		if held, err := c.selectsAny(log, options, f); err != nil || !held {
			return err
		}
	}
	c.omitUnstable(stable)
	return nil
}

// selectsAny reports whether the search wants a record of the window, whatever the outcome of its transaction.
func (c *catSink) selectsAny(log scan.Log, options scan.Options, f *filter) (found bool, _ error) {
	if options.Window.From >= options.Window.To || c.stopped {
		return false, nil
	}
	options.Committed = false
	options.ToOffset = &options.Window.To
	err := scan.Records(log, options, f.newMatches, func(m *matches) error {
		defer m.release()
		for _, x := range m.found {
			if x.mayBeSelected() {
				found = true
				return scan.ErrStop
			}
		}
		return nil
	})
	return found, err
}

func (c *catSink) omitUnstable(from int64) {
	advice := "its marker is not in this copy of the log, so pass --isolation read_uncommitted to see them"
	if isRunning(c.target) {
		advice = "try again when it has ended, or pass --isolation read_uncommitted"
	}
	c.o.omit(c.target.OmitOffsets(target.OpenTransaction, from, -1,
		"an open transaction holds back selected records from offset %d on; %s", from, advice))
}
