package logdir

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
)

// KeepUnformattedOffline keeps directories offline until they have a meta.properties. An unmounted disk leaves an empty
// mount point, and mounting the disk would hide anything written there.
func (m *Manager) KeepUnformattedOffline(cause error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, d := range m.dirs {
		if !d.formatted && d.identityErr == nil && d.failure == nil {
			d.failure = errors.Join(cause, d.unlock())
			d.retry = true
		}
	}
}

// fail takes a directory offline and keeps the first cause. From then on, its partitions return *OfflineError.
func (m *Manager) fail(d *directory, cause error) {
	m.mu.Lock()
	if d.failure != nil {
		m.mu.Unlock()
		return
	}
	d.failure = cause
	d.retry = !m.loaded && !isSyncError(cause)
	lost := m.partitionsIn(d)
	known := slices.Contains(m.dirs, d) // false while RetryOffline is still loading the directory
	m.mu.Unlock()
	if !known {
		return
	}
	m.opts.Logger.Error("log directory goes offline after an error", "dir", d.path, "partitions", len(lost),
		"error", cause)
	if m.opts.Offline != nil {
		m.opts.Offline(d.path, lost, cause)
	}
}

// isSyncError reports whether a sync failed. Such a directory is never retried, because until the next boot the kernel
// may serve bytes that are not on the disk.
func isSyncError(err error) bool {
	failed, ok := errors.AsType[*fs.PathError](err)
	return ok && strings.HasPrefix(failed.Op, "sync")
}

// errNotConfigured is the offline cause of a directory that is in the cluster metadata but not in log.dirs.
var errNotConfigured = errors.New("no directory of log.dirs has this id")

// checkNotOffline returns an *OfflineError if an offline directory may hold the partition. Creating the partition again
// would replace its records with an empty log.
func (m *Manager) checkNotOffline(n NewPartition) error {
	if err := m.checkLink(n.Partition); err != nil {
		return err
	}
	if !n.Known {
		return m.checkFailedDirs(n.Partition)
	}
	err := m.checkOnline(n.Directory)
	if m.opts.Replicated && (errors.Is(err, errNotConfigured) || n.Directory == kafka.ZeroUUID) {
		return m.checkFailedDirs(n.Partition) // the log is replicated again, and the replica cannot lead until then
	}
	if err == nil || !m.opts.AcceptLost || m.opts.Replicated {
		return err
	}
	var lost *OfflineError
	errors.As(err, &lost)
	m.opts.Logger.Warn("partition is recreated empty because its log is lost", "partition", n.Partition.String(),
		"dir", lost.Dir, "cause", lost.Cause)
	return nil
}

// SetMissingIDs records the ids of log directories that are in the cluster metadata but not online.
func (m *Manager) SetMissingIDs(ids ...kafka.UUID) { m.missingIDs = ids }

// checkOnline returns an *OfflineError if the directory with this id is not online. The zero id checks all directories.
// An offline directory whose own id is unknown may be the one with this id, so it is reported unless an online
// directory matches.
func (m *Manager) checkOnline(id kafka.UUID) error { return m.checkOnlineIn(m.allDirs(), id) }

func (m *Manager) checkOnlineIn(dirs []*directory, id kafka.UUID) error {
	m.mu.RLock()
	defer m.mu.RUnlock()
	var offline *directory
	for _, d := range dirs {
		switch {
		case d.failure != nil && (id == kafka.ZeroUUID || !d.formatted || d.meta.DirectoryID == id):
			offline = d
		case d.failure == nil && d.formatted && d.meta.DirectoryID == id:
			return nil
		}
	}
	if offline != nil {
		return &OfflineError{Dir: offline.path, Cause: offline.failure}
	}
	if id == kafka.ZeroUUID && len(m.missingIDs) > 0 {
		id = m.missingIDs[0]
	}
	if id == kafka.ZeroUUID {
		return nil
	}
	return &OfflineError{Dir: id.String(), Cause: errNotConfigured}
}

// checkFailedDirs returns an *OfflineError if a failed directory holds the partition or the remains of a failed Create.
// A new log elsewhere would be empty, and the next startup would find the partition twice.
func (m *Manager) checkFailedDirs(tp kafka.TopicPartition) error {
	m.mu.RLock()
	failedCreate := m.failedCreates[tp]
	var failed []*directory
	for _, d := range m.dirs {
		if d.failure != nil {
			failed = append(failed, d)
		}
	}
	m.mu.RUnlock()
	for _, d := range failed {
		_, err := m.opts.FS.Stat(filepath.Join(d.path, tp.String()))
		if d == failedCreate || err == nil {
			return &OfflineError{Dir: d.path, Cause: m.failureOf(d)}
		}
	}
	return nil
}

func (m *Manager) failed(d *directory) bool {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return d.failure != nil
}

func (m *Manager) failureOf(d *directory) error {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return d.failure
}

func (m *Manager) failUnlessFull(d *directory, err error) {
	if !commitlog.IsFull(err) {
		m.fail(d, err)
	}
}
