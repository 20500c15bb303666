package cleaner

import (
	"time"

	"tidemark/internal/storage/commitlog/logconfig"
	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/segment"
)

// Log is what the cleaner needs of a commitlog.Log.
type Log interface {
	Source
	Editor
	Replica

	// The cleaner also applies retention to compacted logs, so that it never overlaps with a round.
	DeleteOldSegments(now time.Time) (int, error)
	StartOffset() int64
}

// Source supplies what a round reads.
type Source interface {
	Dir() string
	Config() logconfig.Config
	Snapshot(logview.Range) (*logview.Snapshot, error)
	Aborted(segments []*segment.Segment, from, to int64) ([]index.AbortedTxn, error)
	LastRecords() map[int64]logview.LastRecord
	TruncatedTo() (int64, bool)
}

// Editor takes the results of a round: new segments, I/O errors, and the seals of segments that it found corrupt.
type Editor interface {
	NewReplacement(base int64, suffix string) (*segment.Writer, error)
	Commit(logview.Edit) error
	ReplaceFailed(error) error
	Seals() *verification.Store
}

// Replica decides what may expire, given the other replicas of the partition.
type Replica interface {
	HasPeers() bool
	DecidedUntil(offset int64) int64
	ClockRange(own time.Time) (earliest, latest time.Time, known bool)
	KeepsTombstones() bool
	NoteExpiry(logview.ExpiryBounds)
}
