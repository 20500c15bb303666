package commitlog

import (
	"tidemark/internal/storage/segment"
)

// keepRestOfSegment copies the bytes that a truncation to offset removes from the segment that stays to a cut-* file.
func (l *Log) keepRestOfSegment(offset int64) error {
	v := l.view.Load()
	i := v.floor(offset)
	if i < 0 {
		return nil
	}
	s := v.segments[i]
	end, err := v.endOf(i)
	if err != nil {
		return err
	}
	from, err := s.TruncationPosition(offset, end)
	if err != nil || from >= end {
		return err
	}
	space, err := l.space.Reserve(end - from)
	if err != nil {
		return err
	}
	defer space.Release()
	l.o.Metrics.CutBytes.Add(end - from)
	_, err = segment.SaveCutFile(l.o.FS, s.Log(), l.path(segment.CutName(s.BaseOffset(), from)), from, end)
	return err
}

// keepSegment is like dropSegment, but keeps the .log file.
func (l *Log) keepSegment(s *segment.Segment) error {
	if err := l.dropSegment(s); err != nil {
		return err
	}
	return l.keepDeleted(s)
}

// keepDeleted renames the .log file of a deleted segment to cut-*, which needs no free disk space.
func (l *Log) keepDeleted(s *segment.Segment) error {
	size, err := s.Size()
	if err != nil || size == 0 {
		return err
	}
	name, err := l.files().UnusedCutName(s.BaseOffset())
	if err != nil {
		return err
	}
	l.o.Metrics.CutBytes.Add(size)
	return s.RenameLog(name)
}
