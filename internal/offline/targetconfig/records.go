package targetconfig

import (
	"math"

	"tidemark/record"
)

// Records describes what is written to a topic, as far as a config could reject, alter or delete it. Describe each
// partition in the order of its offsets, and combine the partitions with [Records.Merge]. The zero value is empty.
type Records struct {
	PartitionBytes int64 // of the largest partition
	RecordBytes    int64 // of the largest batch that cannot be split
	NullKeys       bool
	// Compactable means that a key may be repeated in a partition.
	Compactable bool
	Tombstones  bool
	// ExpiresEarly means that retention.ms would at once delete records that the source keeps, as [Overdue] has found.
	ExpiresEarly bool
	// CompactsEarly means that min.compaction.lag.ms protects records only in the source. See [Topic.PastLag].
	CompactsEarly bool
	// Displaces means that a partition already has more bytes than [Topic.RoomBeside] leaves for them.
	Displaces bool

	timed              bool // the timestamps below are set
	oldestMs, newestMs int64
	// Retention deletes only the start of a log. So firstMs, the earliest timestamp with which a partition begins, decides
	// when the first record expires, and lastMs when the first partition is empty.
	firstMs, lastMs int64
}

// AddTimestamp notes the timestamp of the next record of a partition.
func (r *Records) AddTimestamp(ms int64) {
	if ms == record.NoTimestamp {
		return
	}
	if !r.timed {
		r.timed = true
		r.firstMs, r.oldestMs, r.newestMs = ms, ms, ms
	}
	r.oldestMs = min(r.oldestMs, ms)
	r.newestMs = max(r.newestMs, ms)
	r.lastMs = r.newestMs
}

// HasTimestamps reports whether a record with a timestamp was added.
func (r Records) HasTimestamps() bool { return r.timed }

// Merge adds the records of other partitions.
func (r *Records) Merge(other Records) {
	r.PartitionBytes = max(r.PartitionBytes, other.PartitionBytes)
	r.RecordBytes = max(r.RecordBytes, other.RecordBytes)
	r.NullKeys = r.NullKeys || other.NullKeys
	r.Compactable = r.Compactable || other.Compactable
	r.Tombstones = r.Tombstones || other.Tombstones
	r.ExpiresEarly = r.ExpiresEarly || other.ExpiresEarly
	r.CompactsEarly = r.CompactsEarly || other.CompactsEarly
	r.Displaces = r.Displaces || other.Displaces
	if !other.timed {
		return
	}
	if !r.timed {
		r.timed = true
		r.firstMs, r.lastMs, r.oldestMs, r.newestMs = math.MaxInt64, math.MaxInt64, math.MaxInt64, math.MinInt64
	}
	r.firstMs = min(r.firstMs, other.firstMs)
	r.lastMs = min(r.lastMs, other.lastMs)
	r.oldestMs = min(r.oldestMs, other.oldestMs)
	r.newestMs = max(r.newestMs, other.newestMs)
}
