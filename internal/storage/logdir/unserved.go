package logdir

import (
	"context"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/layout"
)

// unservedDirs tracks the partition directories that exist but are not served. Manager.mu guards it.
type unservedDirs struct {
	// futures holds the logs of future replicas; see move.go.
	futures map[kafka.TopicPartition]*entry
	// spareFutures holds the -future directories that cannot be loaded, or whose partition has another future replica.
	spareFutures map[kafka.TopicPartition][]foundDir
	// strays holds the paths of the -stray directories. An operator may have removed them since.
	strays map[kafka.TopicPartition][]string
	// links holds the partitions whose directory is a broken link.
	links map[kafka.TopicPartition]*brokenLink
	// listAbsent is the argument of KeepMissingOffline, or nil.
	listAbsent func() []NewPartition
	// abandoned holds the logs that Close or a failed move has dropped, so that their log start offsets are still
	// checkpointed.
	abandoned map[kafka.TopicPartition]*entry
	// unclean maps a log directory to a partition directory that could not be checked. That log directory gets no clean
	// shutdown marker, so that the next startup recovers it.
	unclean map[*directory]string
}

func newUnserved() unservedDirs {
	return unservedDirs{futures: map[kafka.TopicPartition]*entry{}, links: map[kafka.TopicPartition]*brokenLink{},
		abandoned: map[kafka.TopicPartition]*entry{}, unclean: map[*directory]string{},
		spareFutures: map[kafka.TopicPartition][]foundDir{}, strays: map[kafka.TopicPartition][]string{}}
}

// leaveUnclean prevents Close from writing the directory's clean shutdown marker.
func (m *Manager) leaveUnclean(d *directory, partitionDir string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.unclean[d] = partitionDir
}

// classifyPartitionDirs separates the partitions to serve from the other partition directories, which must still be
// checked before the log directory can count as clean. It schedules the removal of deleted directories.
func (m *Manager) classifyPartitionDirs(partitionDirs []foundDir, assign AssignFunc) (partitions, others []foundDir) {
	partitions = make([]foundDir, 0, len(partitionDirs))
	var deleted []foundDir
	served := make(map[kafka.TopicPartition]bool, len(partitionDirs))
	for _, f := range partitionDirs {
		if f.state == layout.Live {
			served[f.tp] = true
		}
	}
	for _, f := range partitionDirs {
		switch {
		case m.failed(f.dir):
		case f.state == layout.Deleted:
			deleted = append(deleted, f)
		case f.broken != nil:
			m.noteBroken(f)
		case f.state == layout.Live:
			partitions = append(partitions, f)
		case f.state == layout.Future && !served[f.tp] && m.promote(&f, assign):
			served[f.tp] = true
			partitions = append(partitions, f)
		default:
			m.noteIfStray(f.path())
			others = append(others, f)
		}
	}
	m.keepFound(deleted)
	return partitions, others
}

// loadOther handles a partition directory that is not served: it recovers the log unless the log directory is clean,
// and keeps the log open if it is a future replica. If loading fails, the partition directory is left alone.
func (m *Manager) loadOther(ctx context.Context, f foundDir, assign AssignFunc) error {
	m.progress.begun.Add(1)
	if err := ctx.Err(); err != nil {
		return err
	}
	if m.failed(f.dir) {
		return nil
	}
	a, err := m.assignment(f, assign)
	isFuture := err == nil && f.state == layout.Future && a.Assigned
	if isFuture {
		m.opts.Logger.Info("found an unfinished move to another log directory", "partition", f.tp.String(),
			"folder", f.path())
	} else {
		m.opts.Logger.Warn("ignoring a directory that holds no partition of this node", "dir", f.dir.path,
			"folder", f.partitionDir)
	}
	if !isFuture && f.dir.clean.Found {
		return nil
	}
	if err == nil {
		err = m.recoverOther(f, a, isFuture)
	}
	if err != nil && f.state == layout.Future {
		m.noteSpareFuture(f)
	}
	if err != nil {
		m.leaveUnclean(f.dir, f.partitionDir)
		m.opts.Logger.Error("cannot load an unused partition directory", "folder", f.path(), "error", err)
	}
	return nil
}

// recoverOther opens a log that is not served, which recovers it if necessary. Only a future replica stays open.
func (m *Manager) recoverOther(f foundDir, a Assignment, isFuture bool) error {
	log, whole, err := m.openLog(f, a)
	if err != nil {
		return err
	}
	if !isFuture {
		return log.Close()
	}
	return m.keepFuture(f, &entry{log: log, dir: f.dir, whole: whole})
}
