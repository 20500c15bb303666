package logview

import (
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/segment"
)

// ErrChanged means that retention, a truncation or another edit has changed the segments that a job has read. The log
// is left as it was, and the job starts over with a new snapshot.
var ErrChanged = segment.ErrChanged

// Edit replaces segments of a log.
type Edit struct {
	// Old is a run of consecutive inactive segments, which the job still references. New holds their finished
	// replacements. Both lists are sorted, and New does not start after Old. If Old is empty, New fills a gap.
	Old, New []*segment.Segment
	// DependsOn is set if New was also derived from other segments of that snapshot. Any truncation or other edit since
	// then causes ErrChanged.
	DependsOn *Snapshot
	// ReadUpTo, if set, is the last segment whose records decided what New omits. The job still references it. Its
	// truncation causes ErrChanged, because the records that superseded those of Old may be gone.
	ReadUpTo *segment.Segment
	// Compaction is set if New is the result of compacting Old.
	Compaction bool

	// Replay is set if New restores records, which can change the state that was derived from the log.
	Replay Replay
	// Start, if set, is a lower log start offset. It applies unless the log start offset has left that of DependsOn.
	Start *int64
	// Epochs are the leader epochs of New. The log adds those that precede its own.
	Epochs []checkpoint.EpochEntry
	// KeepOld keeps the .log files of Old as cut-* files.
	KeepOld bool
}

// Position returns the index that the first new segment gets among the segments of the log.
func (e Edit) Position(segments []*segment.Segment) int {
	return Floor(segments, e.New[0].BaseOffset()-1) + 1
}

// End returns the base offset of the segment that follows the edit in DependsOn, which must be set.
func (e Edit) End() int64 {
	return e.DependsOn.NextOffset(e.Position(e.DependsOn.Segments) + len(e.Old) - 1)
}

// Replay derives the producer state from a log as it is after an edit. Appends continue during a commit, so the log
// advances the replay several times, and finally under the append lock.
type Replay interface {
	// Advance replays the batches that were appended since the last call, and returns the states of consecutive
	// segments. If they reach the log end, it also returns the producer state there. Only then can a later call change
	// the last state, and add others.
	Advance() ([]SegmentState, *producerstate.Manager, error)
	// Reconcile reports whether stored is the right producer state at the end of the replay. The replayed state adopts
	// what stored knows about batches that are gone.
	Reconcile(stored []producerstate.Entry) bool
}

// SegmentState is what a [Replay] has derived for a segment.
type SegmentState struct {
	Segment  *segment.Segment
	Snapshot []byte // the producer snapshot at its base offset, or nil if the stored one stays
	Aborted  []index.AbortedTxn
	Reindex  bool // Aborted replaces its transaction index
}
