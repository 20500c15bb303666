package logdir

import (
	"sync"

	"tidemark/internal/commitlog"
)

// FlushEpochsSoon writes the leader epochs of logs in the background. Each task takes only a few logs, because a stop
// waits for the running task. Close writes the epochs that are left.
func (s *Set) FlushEpochsSoon(logs []*commitlog.Log) {
	if len(logs) == 0 {
		return
	}
	s.opts.Scheduler.Background(func() {
		n := min(len(logs), diskWorkers)
		var group sync.WaitGroup
		for _, log := range logs[:n] {
			group.Go(func() { _ = log.FlushEpochs() }) // an error takes the directory offline
		}
		group.Wait()
		s.FlushEpochsSoon(logs[n:])
	})
}
