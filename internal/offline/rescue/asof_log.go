package rescue

import (
	"cmp"
	"math"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
)

// Partition describes a log in the result of AsOf.
type Partition struct {
	Type            string `json:"type"` // "partition"
	Topic           string `json:"topic"`
	Partition       int32  `json:"partition"`
	Dir             string `json:"dir"`
	StartOffset     int64  `json:"startOffset"`
	EndOffset       int64  `json:"endOffset"`
	SourceEndOffset int64  `json:"sourceEndOffset"`
	SizeBytes       int64  `json:"sizeBytes"`
}

// logCopy is a log that is copied up to a batch.
type logCopy struct {
	from, to *partitionDir // from is nil if the directory is missing
	configs  map[string]string
	epoch    int32 // the leader epoch at the target time
	tiered   bool  // the source may begin in remote storage
	lowered  bool  // the copy starts below the log start offset of the source

	end                    logEnd
	start, sourceEnd, size int64 // two offsets, and the bytes to copy
	// reached and atMost are the lower and upper bounds of the log end offset at the target time.
	reached, atMost int64
	late            int // number of batches after the end with timestamps up to the target time
}

// findStart sets the log start offset, and warns about records that the source has lost since the target time.
func (r *asOfRun) findStart(c *logCopy, l *storedLog) (err error) {
	first, name := l.FirstBaseOffset(), c.to.key()
	if c.to.Topic != kafka.ShareStateTopic { // its current start offset would hide the older snapshots
		c.start, err = l.startOffset(c.from)
	}
	if r.KeepDeleted {
		c.start, c.lowered = 0, c.start > first
	}
	if c.start = min(max(c.start, first), c.end.offset); c.start > first {
		r.warn("deleted-records", "%v: the records before offset %d were deleted, at an unknown time; --keep-deleted "+
			"includes those from offset %d", name, c.start, first)
	}
	err = cmp.Or(err, r.checkRemotePart(c, l))
	if first > 0 && c.end.offset == first {
		r.warn("expired", "%v: the log now begins at offset %d and has no record up to that time", name, first)
	}
	if cleaned := c.from.checkpointed(checkpoint.CleanerOffsetFile); cleaned > c.end.offset {
		r.warnIncomplete("compacted", "%v: compaction has reached offset %d, so keys that were written again after that "+
			"time can be missing", name, cleaned)
	} else if c.end.base < l.ActiveBaseOffset() && c.from.State != layout.Live &&
		r.logConfig(c.configs).CleanupPolicy.Compact() {
		r.warn("compacted", "%v: compaction may have passed that time before the partition was deleted", name)
	}
	return err
}

// recoveryPoint returns the offset from which the copy must be checked, and its indexes and producers rebuilt.
func (r *asOfRun) recoveryPoint(c *logCopy) int64 {
	switch {
	case c.lowered: // the transaction indexes and producer snapshots need not cover deleted records
		return 0
	case c.from.State == layout.Live && c.from.dir.clean.Found:
		return c.end.base
	case r.reused[c.from.Topic]: // the checkpoint may still describe the earlier topic
		return 0
	}
	return min(c.end.base, c.from.checkpointed(checkpoint.RecoveryPointFile))
}

func (c *logCopy) copyFiles(l *storedLog) error {
	entries, err := l.fs.ReadDir(c.from.path)
	if err != nil {
		return err
	}
	if err := l.runner.makePartitionDir(c.to.path); err != nil {
		return err
	}
	for _, e := range entries {
		name, limit := e.Name(), int64(math.MaxInt64)
		if name == layout.FileName(c.end.base, layout.Log) {
			limit = c.end.pos
		}
		if c.includes(name) {
			if err := l.runner.copyFile(l.fs, c.from.file(name), c.to.file(name), limit); err != nil {
				return err
			}
		}
	}
	return l.verify(c.start, c.end.offset)
}

// includes reports whether a file of the directory belongs in the copy.
func (c *logCopy) includes(name string) bool {
	if end, _, suffix, ok := layout.ParseMetadataSnapshot(name); ok {
		return suffix == "" && end <= c.end.offset
	}
	if marks := layout.ParseUndecided(name); marks != nil { // the copied indexes and snapshots need them
		return marks[0].To <= c.end.offset
	}
	if offset, isMarker := layout.ParseHoleMarker(name); isMarker {
		return offset < c.end.offset
	}
	switch base, suffix, _ := layout.ParseFile(name); suffix {
	case layout.Log, layout.Snapshot:
		return base <= c.end.base
	case layout.OffsetIndex, layout.TimeIndex, layout.TxnIndex:
		return base < c.end.base
	}
	return name == layout.LeaderEpochFile || name == layout.PartitionMetadataFile || name == layout.QuorumStateFile
}
