package commitlog

import (
	"sync/atomic"
	"time"

	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/segment"
)

// Metrics counts the activity of one or more logs. Its fields may be read at any time.
type Metrics struct {
	recovery.Metrics
	Segment segment.Metrics
	// Flushed, if set before the first log opens, is called after each flush.
	Flushed func(took time.Duration)

	Rolls             atomic.Int64
	Flushes           atomic.Int64
	SegmentsDeleted   atomic.Int64
	SegmentsCompacted atomic.Int64 // segments that compaction replaced
	Seals             atomic.Int64 // segments that got a verification record
	Reread            atomic.Int64 // verified segments that were checked again
	DiskFull          atomic.Int64 // changes rejected because the disk was full
}
