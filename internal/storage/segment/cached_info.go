package segment

import "tidemark/internal/storage/index"

// CachedInfo holds the facts about a segment that are available without I/O.
type CachedInfo struct {
	Largest        int64 // the largest timestamp in ms; -1 if there is none or it is not loaded yet
	IndexesChecked bool  // the indexes were compared with the log, or this process wrote them
	Corrupt        bool
	Remote         bool // the segment is in remote storage
	MarkersAhead   bool // the timestamp summary is in memory, and shows markers that are newer than the data
}

// CachedInfo returns the results of the checks so far. It does not trigger a check.
func (s *Segment) CachedInfo() CachedInfo {
	k := CachedInfo{Largest: index.NoTimestamp, Corrupt: s.Corrupt(), IndexesChecked: s.current.load().fullyChecked()}
	if e, known := s.cachedLargest(); known {
		k.Largest = e.Timestamp
	}
	if sum := s.summary.state.Load().sum; sum != nil {
		k.MarkersAhead = sum.MarkersAhead()
	}
	return s.backend.describe(k)
}
