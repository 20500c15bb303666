package segment

import (
	"slices"

	"tidemark/internal/base/locks"
)

const maxRecentBatches = 16

// recentBatches holds the locations of the last batches of an active segment, so that consumers and followers at the
// end of the log read neither the index nor batch headers. No other lock is taken while mu is held.
type recentBatches struct {
	mu   locks.Mutex
	list []Location // in log order
}

func (r *recentBatches) add(batches []Batch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	batches = batches[max(len(batches)-maxRecentBatches, 0):]
	r.list = slices.Delete(r.list, 0, max(len(r.list)+len(batches)-maxRecentBatches, 0))
	for _, b := range batches {
		r.list = append(r.list,
			Location{Pos: b.Pos, SizeBytes: b.SizeBytes, BaseOffset: b.BaseOffset, LastOffset: b.LastOffset})
	}
}

// invalidate empties the list if any of its batches begins at or after pos.
func (r *recentBatches) invalidate(pos int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.list); n > 0 && r.list[n-1].Pos >= pos {
		r.list = nil
	}
}

// find returns the batch that holds offset.
func (r *recentBatches) find(offset int64) (Location, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, at := range slices.Backward(r.list) {
		if at.BaseOffset <= offset {
			return at, offset <= at.LastOffset
		}
	}
	return Location{}, false
}

// findRecent is Find without I/O. It returns only fresh batches, because any other header must be checked on disk.
func (s *Segment) findRecent(offset, end int64) (Location, bool) {
	appends := s.fresh.appends.Load()
	if appends == nil || s.Corrupt() {
		return Location{}, false
	}
	end = min(end, s.size.Load()) // truncated batches stay in the list until the next write
	at, ok := appends.recent.find(offset)
	return at, ok && at.Pos+at.SizeBytes <= end && s.isFresh(at.Pos)
}
