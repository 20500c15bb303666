package commitlog

import (
	"slices"

	"tidemark/internal/storage/segment"
)

// buildLater implements segment.Env.BuildLater.
func (l *Log) buildLater(s *segment.Segment) { l.o.BuildIndexes(func() { l.buildIndexes(s) }) }

func (l *Log) buildIndexes(s *segment.Segment) {
	for !l.closed.Load() {
		v := l.view.Load()
		i := slices.Index(v.segments, s)
		if i < 0 {
			return
		}
		if !l.acquire(v, s) {
			if l.outdated(v, errGone) {
				continue
			}
			return
		}
		end, err := v.endOf(i)
		if err == nil {
			err = s.BuildIndexes(end)
		}
		s.Release()
		if err != nil && !l.outdated(v, err) && !l.closed.Load() {
			l.o.Logger.Warn("cannot check the indexes of a segment", "segment", s.BaseOffset(), "error", err)
		}
		l.afterRead()
		return
	}
}

// buildMissingIndexes schedules the rebuilds that would otherwise delay the first requests.
func (l *Log) buildMissingIndexes() {
	for _, s := range l.view.Load().segments {
		if s.LacksIndexes() {
			s.BuildLater()
		}
	}
}
