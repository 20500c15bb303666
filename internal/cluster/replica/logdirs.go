package replica

import (
	"errors"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/logdir"
)

// Offline takes the partitions of a failed log directory offline; see logdir.Options.Offline.
func (m *Manager) Offline(dir string, partitions []kafka.TopicPartition, cause error) {
	for _, tp := range partitions {
		m.mu.RLock()
		p := m.partitions[tp]
		m.mu.RUnlock()
		if p != nil {
			p.fail(&logdir.OfflineError{Dir: dir, Cause: cause})
			m.notifyLeadership(p, false)
		}
	}
}

// Online opens the partitions of a log directory that came back online; see logdir.Options.Online. It deletes the logs
// of topics that were deleted in the meantime.
func (m *Manager) Online(partitions []kafka.TopicPartition) {
	if m.cluster != nil { // logs that the backlog has created but not registered yet would look deleted
		m.cluster.backlog.createMu.Lock()
		defer m.cluster.backlog.createMu.Unlock()
	}
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	if !m.applied.Load() {
		return // every partition would look deleted; the first Apply finds the logs
	}
	for _, tp := range partitions {
		log, err := m.opts.Dirs.Log(tp)
		p, lookupErr := m.Partition(tp.Topic, tp.Partition)
		if errors.Is(err, logdir.ErrUnknownPartition) && lookupErr == nil {
			m.createLog(p) // the directory belonged to an earlier topic with this name
			continue
		}
		if err != nil {
			continue // the log directory has failed again
		}
		id, err := log.TopicID()
		if err == nil && lookupErr == nil && p.TopicID == id {
			m.bringOnline(p, log)
			continue
		}
		if err := m.opts.Dirs.Delete(tp); err != nil {
			m.opts.Logger.Error("cannot remove the log of a deleted partition", "partition", tp.String(), "error", err)
		}
	}
}

// bringOnline opens an offline partition with its log and applies its current role. The caller holds changeMu.
func (m *Manager) bringOnline(p *Partition, log *commitlog.Log) bool {
	if old, failure := p.Log(); m.cluster != nil && old != nil && failure != nil {
		// The failed log may have lost records. The other nodes would assume that it still has them, until this broker
		// registers again.
		m.opts.Logger.Warn("partition stays offline until the broker restarts", "partition", p.Name().String())
		return false
	}
	if err := p.reopen(log, m.opts.Dirs.HighWatermark(p.Name())); err != nil {
		m.opts.Logger.Error("partition could not change its role", "partition", p.Name().String(), "error", err)
		return false
	}
	m.notifyLeadership(p, p.State().Leader == m.opts.NodeID)
	return true
}

// WithPartitionPaused blocks a partition's appends and new reads while it calls fn, which may move the partition to
// another log directory; see logdir.PauseFunc. Reads in progress start over in the new log. The role, leader epoch and
// high watermark are preserved, so clients notice only a pause.
func (m *Manager) WithPartitionPaused(p *Partition, fn func() error) error {
	m.changeMu.Lock()
	defer m.changeMu.Unlock()
	p.mu.Lock()
	if offline := p.offline; offline != nil {
		p.mu.Unlock()
		return offline
	}
	err := fn()
	log, offline := m.opts.Dirs.Log(p.Name())
	p.offline = offline
	if offline == nil {
		p.attach(log)
	}
	p.mu.Unlock()
	p.changed(allWatchersIf(offline != nil))
	if offline != nil {
		m.notifyLeadership(p, false)
	}
	return err
}
