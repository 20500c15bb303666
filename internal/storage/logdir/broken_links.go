package logdir

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
)

// brokenLink is a partition that is offline because its directory was a broken link, or was missing, when the log
// directory was loaded.
type brokenLink struct {
	missing  bool // only a restart loads it, because an operator may still be copying the files back
	foundDir      // changed only by RetryOffline, under Manager.mu
	backoff
}

// noteBroken records a broken link. Its partition must not be created again, because the disk that the link points to
// may come back.
func (m *Manager) noteBroken(f foundDir) {
	if f.state != layout.Live {
		if !f.dir.clean.Found {
			m.leaveUnclean(f.dir, f.partitionDir)
		}
		m.opts.Logger.Warn("an unused partition directory is a broken symbolic link", "folder", f.path(), "error", f.broken)
		return
	}
	// A partition without a recovery point may also have been unreachable at the last shutdown, so the clean shutdown
	// marker does not cover it.
	_, listed := f.dir.recoveryPoints[f.tp]
	f.unclean = !f.dir.clean.Found || !listed
	f.broken = layout.BrokenLink(f.path(), f.broken)
	m.mu.Lock()
	m.links[f.tp] = &brokenLink{foundDir: f}
	m.mu.Unlock()
	m.opts.Logger.Error("partition is offline until its link can be followed; mount the disk or fix the link",
		"partition", f.tp.String(), "error", f.broken)
}

// checkLink returns an *OfflineError if the partition directory is a broken link.
func (m *Manager) checkLink(tp kafka.TopicPartition) error {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if l := m.links[tp]; l != nil {
		return &OfflineError{Dir: l.dir.path, Cause: l.broken}
	}
	return nil
}

// BrokenLinks returns the partitions that are offline because of their links or missing directories, sorted by path.
func (m *Manager) BrokenLinks() (out []PartitionLocation) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, l := range m.links {
		out = append(out, PartitionLocation{Path: l.path(), Partition: l.tp, Err: l.broken})
	}
	slices.SortFunc(out, func(a, b PartitionLocation) int { return strings.Compare(a.Path, b.Path) })
	return out
}

func (m *Manager) linksIn(d *directory) (in []*brokenLink) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	for _, l := range m.links {
		if l.dir == d {
			in = append(in, l)
		}
	}
	return in
}

// brokenLinkEntries returns the entries of a checkpoint that belong to broken links. They are written back unchanged,
// because the logs need them when they come back online. Call it before listing the open logs, or a partition that
// comes online in between would get no entry.
func (m *Manager) brokenLinkEntries(d *directory, loaded checkpoint.Offsets) checkpoint.Offsets {
	kept := checkpoint.Offsets{}
	for _, l := range m.linksIn(d) {
		if offset, known := loaded[l.tp]; known {
			kept[l.tp] = offset
		}
	}
	return kept
}

// retryLinks loads the partitions of a directory whose links can be followed again.
func (m *Manager) retryLinks(d *directory) {
	for _, l := range m.linksIn(d) {
		if m.loading.Err() != nil || m.isClosed() || m.failed(d) || l.missing || !l.due() {
			continue
		}
		if err := m.checkLinkTarget(l.foundDir); err != nil {
			m.linkStaysOffline(l, err)
			continue
		}
		if err := m.loadLinked(l); err != nil {
			l.failed()
			m.linkStaysOffline(l, err)
			if isSyncError(err) {
				m.fail(d, err)
			}
		} else if m.opts.Online != nil {
			m.opts.Online(d.path, []kafka.TopicPartition{l.tp})
		}
	}
}

// checkLinkTarget returns an error unless a link leads to a partition's files that no open log uses.
func (m *Manager) checkLinkTarget(f foundDir) error {
	if _, err := m.opts.FS.Stat(f.path()); err != nil {
		return layout.BrokenLink(f.path(), err)
	}
	entries, err := m.opts.FS.ReadDir(f.path())
	if err != nil {
		return err
	}
	if !layout.IsPartition(entries) {
		return fmt.Errorf("%s points to a directory without a log: its disk may not be mounted", f.path())
	}
	if other, duplicate := m.DirectoryOf(f.tp); duplicate {
		return fmt.Errorf("%s is not used, because the partition is also in %s", f.path(), other.Path)
	}
	partitionDirs := []foundDir{f}
	for _, d := range m.allDirs() {
		for _, e := range m.entriesIn(d) {
			partitionDirs = append(partitionDirs, foundDir{dir: d, partitionDir: filepath.Base(e.log.Dir())})
		}
	}
	return m.checkShared(partitionDirs)
}

// loadLinked opens the log at the target of a link. If the topic was deleted in the meantime, it renames the link to
// -stray.
func (m *Manager) loadLinked(l *brokenLink) error {
	f := l.foundDir
	a, err := m.assignment(f, m.assign)
	if err != nil {
		return err
	}
	m.mu.Lock()
	l.unclean = true // a failed attempt may leave the files half changed
	m.mu.Unlock()
	e, err := m.openWithFallback(f, a)
	if err != nil {
		return err
	}
	if !a.Assigned {
		m.setStray(f, e)
		if err := m.failureOf(f.dir); err != nil {
			return errors.Join(err, e.log.Abandon())
		}
	}
	m.mu.Lock()
	delete(m.links, f.tp)
	if a.Assigned {
		m.putLog(f.tp, e)
	}
	m.mu.Unlock()
	m.saveOffsets(f.dir)
	m.opts.Logger.Info("the link of a partition can be followed again", "partition", f.tp.String(), "folder", f.path())
	return nil
}

// linkStaysOffline records why a retry failed. It logs the cause only if the cause has changed.
func (m *Manager) linkStaysOffline(l *brokenLink, cause error) {
	m.mu.Lock()
	changed := l.broken.Error() != cause.Error()
	l.broken = cause
	m.mu.Unlock()
	if changed {
		m.opts.Logger.Warn("partition stays offline", "partition", l.tp.String(), "error", cause)
	}
}
