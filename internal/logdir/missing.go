package logdir

import (
	"errors"

	"tidemark/internal/checkpoint"
)

// Missing is a partition that was in a log directory and has no folder there any more.
type Missing struct {
	Dir string
	// End is where its log ended at least, and Records how many were in it, as the checkpoint files of the directory say;
	// -1: they have no line of it.
	End, Records int64
}

// FindMissing tells whether the checkpoint files or id, that of the log directory that the cluster has the
// partition in, name a place where a partition without a log was. It is to be asked between [Set.Load] and the first
// [Set.Create], which makes the partition anew.
func (s *Set) FindMissing(tp checkpoint.TopicPartition, id [16]byte) (Missing, bool) {
	if _, err := s.Log(tp); !errors.Is(err, ErrUnknownPartition) || s.outOfReach(tp) != nil || s.lostWith(id) != nil {
		return Missing{}, false // it is there, or offline
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	var given *directory
	for _, d := range s.dirs {
		if d.failure != nil {
			continue
		}
		if copied := s.copies[tp]; copied != nil && copied.dir == d {
			continue // the lines are the copy's
		}
		if end, records, named := d.expected(tp); named {
			return Missing{Dir: d.path, End: end, Records: records}, true
		}
		if d.formatted && d.meta.DirectoryID == id {
			given = d
		}
	}
	if given == nil {
		return Missing{}, false
	}
	return Missing{Dir: given.path, End: -1, Records: -1}, true
}

// expected is what the checkpoint files know of a partition.
func (d *directory) expected(tp checkpoint.TopicPartition) (end, records int64, named bool) {
	point, flushed := d.recoveryPoints[tp]
	mark, marked := d.highWatermarks[tp]
	start, started := d.startOffsets[tp]
	end = max(point, mark, start)
	return end, end - start, flushed || marked || started
}
