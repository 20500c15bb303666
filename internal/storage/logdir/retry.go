package logdir

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
)

// retryInterval is the time between calls of RetryOffline.
const retryInterval = 5 * time.Second

// errNoIdentity keeps a directory offline, because its disk may not be mounted yet.
var errNoIdentity = errors.New("it has no " + checkpoint.MetaPropertiesFile)

// RetryOffline retries the directories and linked partitions that were offline at startup, and brings the usable ones
// online.
func (m *Manager) RetryOffline() {
	for _, d := range m.allDirs() {
		m.retryLinks(d)
		if !m.retryDue(d) {
			continue
		}
		returned, err := m.openReturned(d)
		if err != nil {
			m.stayOffline(d, err)
			continue
		}
		if err := m.loadReturned(d, returned); err != nil {
			m.stayOffline(d, errors.Join(err, returned.unlock()))
			d.backoff.failed()
		}
	}
}

// retryDue reports whether to retry a directory now, and counts down its backoff.
func (m *Manager) retryDue(d *directory) bool {
	m.mu.RLock()
	retry := d.failure != nil && d.retry && !m.closed
	m.mu.RUnlock()
	return retry && d.backoff.due()
}

// openReturned reopens an offline directory and checks that it belongs to this node.
func (m *Manager) openReturned(d *directory) (*directory, error) {
	if _, err := m.opts.FS.Stat(d.path); err != nil {
		return nil, err
	}
	if _, err := m.opts.FS.Stat(d.file(checkpoint.MetaPropertiesFile)); errors.Is(err, fs.ErrNotExist) {
		return nil, errNoIdentity
	}
	if err := d.unlock(); err != nil { // still locked if it failed during loading
		return nil, err
	}
	returned, err := m.openDirectory(d.path, false)
	if err == nil && returned.identityErr != nil {
		err = errors.Join(returned.identityErr, returned.unlock())
	}
	if err != nil {
		return nil, err
	}
	if err := checkIdentities(withReopened(m.allDirs(), d, returned)); err != nil {
		return nil, errors.Join(err, returned.unlock())
	}
	return returned, nil
}

// withReopened returns a copy of dirs in which an offline directory is replaced with its reopened version.
func withReopened(dirs []*directory, old, d *directory) []*directory {
	dirs = slices.Clone(dirs)
	dirs[slices.Index(dirs, old)] = d
	return dirs
}

// stayOffline records why a retry failed. It logs the cause only if the cause has changed.
func (m *Manager) stayOffline(d *directory, cause error) {
	m.mu.Lock()
	changed := d.failure.Error() != cause.Error()
	d.failure = cause
	d.retry = !isSyncError(cause)
	m.mu.Unlock()
	if changed {
		m.opts.Logger.Warn("log directory stays offline", "dir", d.path, "error", cause)
	}
}

// loadReturned opens the logs of a reopened directory and brings it online.
func (m *Manager) loadReturned(old, d *directory) error {
	m.abandon(old)
	if err := m.readCheckpoints(d); err != nil {
		return fmt.Errorf("read checkpoints: %w", err)
	}
	partitionDirs, err := m.listDirectory(d)
	if err == nil {
		err = m.checkShared(partitionDirs)
	}
	if err == nil {
		partitionDirs, err = m.withoutReplaced(partitionDirs)
	}
	if err == nil {
		err = m.correctCheckpoints(d, partitionDirs)
	}
	if err != nil {
		return err
	}
	partitions, others := m.classifyPartitionDirs(partitionDirs, m.assign)
	m.deferRecoverySyncs(partitions)
	err = m.eachPartitionDir(partitions, func(f foundDir) error { return m.loadPartitionDir(m.loading, f, m.assign) })
	if err == nil {
		err = m.eachPartitionDir(others, func(f foundDir) error { return m.loadOther(m.loading, f, m.assign) })
	}
	if err = errors.Join(err, m.failureOf(d)); err == nil {
		m.noteMissing(withReopened(m.allDirs(), old, d)) // before a checkpoint drops their entries
		err = m.flushRecovered(d)
	}
	if err != nil {
		m.abandon(d)
		return err
	}
	m.bringOnline(old, d)
	return nil
}

// abandon closes a directory's logs without flushing, and removes them from the manager.
func (m *Manager) abandon(d *directory) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, held := range []map[kafka.TopicPartition]*entry{m.logs, m.futures} {
		for tp, e := range held {
			if e.dir == d {
				_ = e.log.Abandon() // it never fails
				delete(held, tp)
			}
		}
	}
	d.partitions = 0
	maps.DeleteFunc(m.links, func(_ kafka.TopicPartition, l *brokenLink) bool { return l.dir == d })
}

// bringOnline replaces the offline directory with its reopened version.
func (m *Manager) bringOnline(old, d *directory) {
	m.mu.Lock()
	m.dirs = withReopened(m.dirs, old, d)
	in := m.partitionsIn(d)
	m.mu.Unlock()
	m.opts.Logger.Info("log directory is online again", "dir", d.path, "partitions", len(in))
	if m.opts.Online != nil {
		m.opts.Online(d.path, in)
	}
}

// StopLoading cancels any loading by RetryOffline. Call [Manager.Close] after the scheduler has stopped.
func (m *Manager) StopLoading() { m.stopLoading() }
