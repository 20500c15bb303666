package logdir

import (
	"errors"
	"fmt"
	"slices"

	"tidemark/internal/human"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/integrity/dataloss"
)

// KeepMissingOffline finds the partitions of a single node whose directories have disappeared. They stay offline, like
// broken links, because an empty log would use their offsets again. With Options.AcceptLost they are only logged. Call
// it after [Manager.Load]. The check is repeated whenever a log directory comes back online.
//
// listAbsent returns the partitions that have no log. Their Directory is zero unless a broker has started or stopped
// since their creation.
func (m *Manager) KeepMissingOffline(listAbsent func() []NewPartition) {
	m.mu.Lock()
	m.listAbsent = listAbsent
	m.mu.Unlock()
	m.noteMissing(m.allDirs())
}

// noteMissing is the check of [Manager.KeepMissingOffline]. dirs may include a directory that is about to come online.
func (m *Manager) noteMissing(dirs []*directory) {
	m.mu.RLock()
	listAbsent := m.listAbsent
	m.mu.RUnlock()
	if listAbsent == nil {
		return
	}
	count := 0
	for _, n := range listAbsent() {
		d, end := m.lastHomeOf(n, dirs)
		// The checkpoints have no topic ids, and a crash may have come between the creation of a topic and its directory.
		if d == nil || n.Directory == kafka.ZeroUUID && m.hasEarlierDir(n.Partition, dirs) {
			continue
		}
		f := foundDir{dir: d, partitionDir: n.Partition.String(), tp: n.Partition}
		f.broken = fmt.Errorf("%s %s", f.path(), missingAdvice)
		fields := []any{"partition", n.Partition.String(), "dir", d.path}
		if end > 0 {
			fields = append(fields, "expected_records", end-d.startOffsets[n.Partition], "expected_end_offset", end)
		}
		if m.opts.AcceptLost {
			m.opts.Logger.Warn("partition is recreated empty because its log is lost", fields...)
			continue
		}
		m.mu.Lock()
		m.links[f.tp] = &brokenLink{foundDir: f, missing: true}
		m.mu.Unlock()
		if count++; count <= human.MaxListed {
			m.opts.Logger.Error("partition is offline: its directory "+missingAdvice, fields...)
		}
	}
	if count > human.MaxListed {
		m.opts.Logger.Error("more partition directories are missing", "partitions", count-human.MaxListed)
	}
}

// WarnOfMissing logs those of the partitions that have no directory, although a checkpoint shows that they had records.
// It may be called before Load.
func (m *Manager) WarnOfMissing(partitions []NewPartition) error {
	found, err := m.PartitionDirs()
	if err != nil {
		return err
	}
	onDisk := map[kafka.TopicPartition]bool{}
	for _, f := range found {
		onDisk[f.Partition] = true
	}
	message := "partition would be offline: its directory " + missingAdvice
	if m.opts.AcceptLost {
		message = "partition would be recreated empty because its log is lost"
	}
	for _, d := range m.allDirs() {
		checkpoints, _ := dataloss.ReadDir(d.fs, d.path, func(string, error) {}) // an unreadable file proves nothing
		var missing []string
		for _, n := range partitions {
			if reached := checkpoints.Reached(n.Partition); !onDisk[n.Partition] && reached.Certain && reached.Offset > 0 {
				missing = append(missing, n.Partition.String())
			}
		}
		if missing != nil && !m.failed(d) {
			slices.Sort(missing)
			m.opts.Logger.Warn(message, "partitions", human.ListFirst(missing, human.MaxListed), "dir", d.path)
		}
	}
	return nil
}

// missingAdvice ends each message about a missing partition directory.
const missingAdvice = "is missing; stop the broker and put it back, or start once with --accept-lost-logs to " +
	"recreate the partition empty"

// hasEarlierDir reports whether a crash has left the directory of a deleted or stray partition of this name.
func (m *Manager) hasEarlierDir(tp kafka.TopicPartition, dirs []*directory) bool {
	return slices.ContainsFunc(dirs, func(d *directory) bool {
		if d.clean.Found || m.failed(d) {
			return false
		}
		found, _ := m.listDirectory(d) // Load has reported any error
		return slices.ContainsFunc(found, func(f foundDir) bool { return f.tp == tp })
	})
}

// lastHomeOf returns the log directory in which a partition without a log may have had records, or nil. It also returns
// the highest offset that the checkpoints have for it.
func (m *Manager) lastHomeOf(n NewPartition, dirs []*directory) (home *directory, end int64) {
	tp := n.Partition
	if _, err := m.Log(tp); !errors.Is(err, ErrUnknownPartition) || m.checkLink(tp) != nil ||
		m.checkOnlineIn(dirs, n.Directory) != nil {
		return nil, 0 // the log exists or is offline
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, d := range dirs {
		if future := m.futures[tp]; d.failure != nil || future != nil && future.dir == d {
			continue // the checkpoint entries describe the future replica
		}
		in := dataloss.Dir{RecoveryPoints: d.recoveryPoints, HighWatermarks: d.highWatermarks}
		switch reached := in.Reached(tp); {
		case reached.Certain && reached.Offset == 0 && d.clean.Found: // it was empty
			return nil, 0
		case reached.Certain:
			return d, reached.Offset
		case d.formatted && d.meta.DirectoryID == n.Directory && n.Directory != kafka.ZeroUUID &&
			len(d.recoveryPoints)+len(d.highWatermarks) == 0:
			home = d // the checkpoints are gone too; otherwise a full disk may have prevented its creation
		}
	}
	return home, 0
}

// forgetMissing lets a new topic use the name of a deleted partition whose directory was missing.
func (m *Manager) forgetMissing(tp kafka.TopicPartition) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if l := m.links[tp]; l != nil && l.missing {
		delete(m.links, tp)
	}
}
