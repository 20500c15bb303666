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

// keepRecovered flushes the recovered logs of a directory and writes the recovery points if they moved. The next start,
// whether by Tidemark or Kafka, then skips the recovered part, including any damage that stays in it.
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

// flushAll flushes every log of a directory. If there are many logs, it syncs the file system once.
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

func (s *Set) recoveryPoints(d *directory) checkpoint.Offsets {
	points := checkpoint.Offsets{}
	for tp, log := range s.checkpointed(d) {
		points[tp] = log.RecoveryPoint()
	}
	for tp, e := range s.inMemory() {
		if e.dir == d {
			points[tp] = d.recoveryPoints[tp] // nothing has reached the disk since loading
		}
	}
	return points
}

// saveRecoveryPoints writes the checkpoint immediately, after a log has moved its recovery point past damage.
func (s *Set) saveRecoveryPoints(d *directory) {
	s.mu.RLock()
	// Writing before Load is done would drop the entries of the logs that are not open yet.
	ready := s.loaded && !s.closed && s.opts.ReadOnly == nil
	s.mu.RUnlock()
	if !ready || s.failed(d) {
		return
	}
	if err := s.checkpointRecoveryPoints(d); err != nil {
		s.opts.Logger.Warn("recovery points are written later", "dir", d.path, "error", err)
	}
}
