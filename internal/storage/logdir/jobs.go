package logdir

import (
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/segment"
)

// logChanged implements commitlog.Options.Changed. It wakes the background jobs that do not run periodically.
func (m *Manager) logChanged(d *directory, log *commitlog.Log, found segment.Finding) {
	if found.Kind == segment.IndexesUnchecked {
		d.indexBuilds.add(m.opts.Scheduler, log, found.Segment)
	}
	if m.opts.ReadOnly == nil && m.KeyIndexer().Changed(log, found) {
		m.queueKeyIndexes(log)
	}
}
