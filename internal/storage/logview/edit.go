package logview

import (
	"errors"

	"tidemark/internal/storage/segment"
)

// ErrChanged means that retention, a truncation or another edit has changed the segments that a job has read. The log
// is left as it was, and the job starts over with a new snapshot.
var ErrChanged = errors.New("the segments changed in the meantime")

// Edit replaces segments of a log.
type Edit struct {
	// Old is a run of consecutive inactive segments, which the job still references. New holds their finished
	// replacements. Both lists are sorted and start at the same offset.
	Old, New []*segment.Segment
	// DependsOn is set if New was also derived from other segments of that snapshot. Any truncation or other edit since
	// then causes ErrChanged.
	DependsOn *Snapshot
	// Compaction counts Old as compacted in the metrics.
	Compaction bool
}
