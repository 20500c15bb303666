package segment

import "slices"

const maxRecentBatches = 16

// recentBatches holds the locations of the last batches of an active segment in log order, so that consumers and
// followers at the end of the log read neither the index nor batch headers.
type recentBatches []Location

func (r recentBatches) with(batches []Batch) recentBatches {
	batches = batches[max(len(batches)-maxRecentBatches, 0):]
	r = slices.Delete(r, 0, max(len(r)+len(batches)-maxRecentBatches, 0))
	for _, b := range batches {
		r = append(r, Location{Pos: b.Pos, SizeBytes: b.SizeBytes, BaseOffset: b.BaseOffset, LastOffset: b.LastOffset})
	}
	return r
}

// find returns the batch that holds offset.
func (r recentBatches) find(offset int64) (Location, bool) {
	for _, at := range slices.Backward(r) {
		if at.BaseOffset <= offset {
			return at, offset <= at.LastOffset
		}
	}
	return Location{}, false
}

// Recent returns the batch that holds offset, if it is among the last ones of an active segment. It does no I/O.
func (s *Segment) Recent(offset int64) (Location, bool) {
	t := s.tail.Load()
	if t == nil || s.Corrupt() {
		return Location{}, false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.recent.find(offset)
}

// findRecent is Find without I/O. It returns only fresh batches, because any other header must be checked on disk.
func (s *Segment) findRecent(offset, end int64) (Location, bool) {
	at, ok := s.Recent(offset)
	return at, ok && at.Pos+at.SizeBytes <= end && s.Fresh(at.Pos)
}
