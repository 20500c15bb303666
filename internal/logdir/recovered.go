package logdir

import (
	"errors"
	"fmt"
	"maps"

	"golang.org/x/sync/errgroup"

	"tidemark/internal/checkpoint"
	"tidemark/internal/commitlog"
	"tidemark/vfs"
)

// keepRecovered makes durable what recovery has read and put in order in a directory, and writes the recovery points
// where that moved them: the next start, Kafka's too, reads none of it again, and never looks at damage that was left
// where it is.
func (s *Set) keepRecovered(d *directory) error {
	if s.opts.ReadOnly != nil {
		return nil
	}
	if !d.clean.Found {
		if err := s.flushAll(d); err != nil {
			return err
		}
	}
	if maps.Equal(s.recoveryPoints(d), d.recoveryPoints) {
		return nil
	}
	return s.checkpointRecoveryPoints(d)
}

// flushAll makes every log of a directory durable, with one sync of the file system where there are many.
func (s *Set) flushAll(d *directory) error {
	together := map[vfs.Whole][]*commitlog.Log{}
	var group errgroup.Group
	group.SetLimit(atOnce)
	held := s.heldIn(d)
	for _, e := range held {
		if e.whole != nil && len(held) >= syncedTogether {
			together[e.whole] = append(together[e.whole], e.log)
			continue
		}
		group.Go(e.log.Flush)
	}
	err := group.Wait()
	for whole, logs := range together {
		err = errors.Join(err, commitlog.FlushAll(logs, whole.Sync))
	}
	if err != nil {
		return fmt.Errorf("make recovered logs durable: %w", err)
	}
	return nil
}

// recoveryPoints is up to where each log of a directory is durable.
func (s *Set) recoveryPoints(d *directory) checkpoint.Offsets {
	points := checkpoint.Offsets{}
	for tp, log := range s.checkpointed(d) {
		points[tp] = log.RecoveryPoint()
	}
	for tp, e := range s.inMemory() {
		if e.dir == d {
			points[tp] = d.recoveryPoints[tp] // nothing was written since
		}
	}
	return points
}

// saveRecoveryPoints writes the recovery points of a directory out of turn: a log has moved its own past damage.
func (s *Set) saveRecoveryPoints(d *directory) {
	s.mu.RLock()
	ready := s.loaded && !s.closed && s.opts.ReadOnly == nil // before, the lines of logs that are not loaded would go
	s.mu.RUnlock()
	if !ready || s.failed(d) {
		return
	}
	if err := s.checkpointRecoveryPoints(d); err != nil {
		s.opts.Logger.Warn("recovery points are written later", "dir", d.path, "error", err)
	}
}
