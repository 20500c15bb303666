package commitlog

import (
	"tidemark/internal/storage/commitlog/internal/deletedfiles"
	"tidemark/internal/storage/segment"
)

// removeLater removes the files of renamed segments after file.delete.delay.ms.
func (l *Log) removeLater(renamed []deletedfiles.Entry) {
	env := deletedfiles.Env{FS: l.o.FS, Logger: l.o.Logger, Clock: l.o.Clock, After: l.o.After}
	l.deleting.RemoveLater(env, l.config().FileDeleteDelayMs, renamed)
}

// dropSegment deletes a segment and its producer snapshot. The caller holds mu.
func (l *Log) dropSegment(s *segment.Segment) error {
	return l.deleteFiles(deletedfiles.Entry{Segment: s, Snapshot: l.writer.producers.DetachSnapshot(s.BaseOffset())})
}

// deleteFiles renames files at once, for a writer that may need their names. The caller holds mu.
func (l *Log) deleteFiles(e deletedfiles.Entry) error {
	if err := e.Rename(l.o.FS); err != nil {
		return err
	}
	l.afterUnlock(func() {
		// If the change has failed, the view still lists the segment and keeps its reference until the log is closed.
		if l.Listing().Index(e.Segment) < 0 {
			l.removeLater([]deletedfiles.Entry{e})
		}
	})
	return nil
}
