package rescue

import (
	"math"

	"tidemark/internal/batchlog"
	"tidemark/internal/checkpoint"
	"tidemark/internal/coordinator"
	"tidemark/internal/inspect"
	"tidemark/internal/layout"
	"tidemark/record"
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
	from, to *folder // from is nil if the folder is gone
	configs  map[string]string
	epoch    int32 // the leader epoch at the time

	end                    logEnd
	start, sourceEnd, size int64
}

// logEnd is a place between two batches.
type logEnd struct{ base, pos, offset int64 }

func (r *rewind) findEnds() error {
	total := int64(0)
	for _, c := range r.copies {
		if c.from != nil {
			total += inspect.SizeBytes(r.FS, []inspect.Target{{Dir: c.from.path}})
		}
	}
	add, end := r.Progress("search", total)
	defer end()
	for _, c := range r.copies {
		if c.from != nil {
			err := r.readLog(c.from, func(l *storedLog) error {
				defer add(sizeOf(l.segments))
				return r.findRange(c, l)
			})
			if err != nil {
				return err
			}
		}
		r.Report(Partition{Type: "partition", Topic: c.to.Topic, Partition: c.to.Partition, Dir: c.to.path,
			StartOffset: c.start, EndOffset: c.end.offset, SourceEndOffset: c.sourceEnd, SizeBytes: c.size})
	}
	if r.then == nil {
		return nil
	}
	home, next := r.node.home, r.then.Image.Offset()+1
	r.metadata = &logCopy{from: home.metadataFolder(), to: r.target[home].metadataFolder()}
	return r.readLog(r.metadata.from, func(l *storedLog) error {
		return r.metadata.findEnd(l, next, func(h record.Header) bool { return h.LastOffset < next })
	})
}

// findEnd ends the copy after the last batch that include accepts. It searches from the segment that holds an offset.
func (c *logCopy) findEnd(l *storedLog, offset int64, include func(record.Header) bool) error {
	for i, s := range l.segments {
		if i == 0 || s.base <= offset {
			c.end = logEnd{base: s.base, offset: s.base}
		}
	}
	err := l.eachBatch(offset, func(s segmentFile, b *batchlog.Reader) error {
		if h := b.Header(); include(h) {
			c.end = logEnd{base: s.base, pos: b.End(), offset: h.NextOffset()}
		}
		return nil
	})
	c.sourceEnd, c.size = l.EndOffset(), c.end.pos
	for _, s := range l.segments {
		if s.base < c.end.base {
			c.size += s.size
		}
	}
	return err
}

// findRange decides which batches a log had at the time. A log does not record when a batch arrived, so the copy ends
// before the first batch with a later timestamp. Evidence from the broker overrides the producers' clocks: a batch of a
// later leader epoch came later, and everything before a batch that the broker stamped up to the time came earlier.
func (r *rewind) findRange(c *logCopy, l *storedLog) error {
	from, err := l.endOfEpoch(c.epoch)
	if err != nil {
		return err
	}
	later, found, err := l.OffsetForTimeOnce(min(r.TimeMs, math.MaxInt64-1)+1, nil)
	if batchlog.IgnoreDamage(err) != nil {
		return err
	}
	if from = min(from, l.EndOffset()); found || err != nil {
		from = min(from, later.Offset)
	}
	passed, late := false, 0
	err = c.findEnd(l, from, func(h record.Header) bool {
		switch {
		case h.MaxTimestamp > r.TimeMs || h.LeaderEpoch > c.epoch:
			passed = true
		case passed && h.Count == 0:
		case passed && !r.KeepLate && !h.IsControl() && h.TimestampType() != record.LogAppendTime:
			late++
		default:
			passed, late = false, 0
			return true
		}
		return false
	})
	if err != nil {
		return err
	}
	if late > 0 {
		r.warn("out-of-order", "%v: the batch at offset %d is too new, but %d after it are not; --keep-late "+
			"includes them all", c.to.key(), c.end.offset, late)
	}
	return r.findStart(c, l)
}

// findStart sets the log start offset, and warns of records that the source has lost since the time.
func (r *rewind) findStart(c *logCopy, l *storedLog) (err error) {
	first, name := l.FirstBaseOffset(), c.to.key()
	switch {
	case r.KeepDeleted:
	case c.to.Topic == coordinator.ShareStateTopic: // its start follows the snapshots of today
	case c.from.State == layout.Live:
		c.start = c.from.checkpointed(checkpoint.LogStartOffsetFile)
	default:
		c.start, err = l.deletedStart()
	}
	if c.start = min(max(c.start, first), c.end.offset); c.start > first {
		r.warn("deleted-records", "%v: the records before offset %d were deleted, at an unknown time; --keep-deleted "+
			"includes those from offset %d", name, c.start, first)
	}
	if first > 0 && c.end.offset == first {
		r.warn("expired", "%v: the log now begins at offset %d and has no record up to that time", name, first)
	}
	if cleaned := c.from.checkpointed(checkpoint.CleanerOffsetFile); cleaned > c.end.offset {
		r.leave("compacted", "%v: compaction has reached offset %d, so keys that were written again after that time "+
			"can be missing", name, cleaned)
	} else if c.end.base < l.ActiveBaseOffset() && c.from.State != layout.Live &&
		r.logConfig(c.configs).CleanupPolicy.Compact() {
		r.warn("compacted", "%v: compaction may have passed that time before the partition was deleted", name)
	}
	return err
}

// recoveryPoint returns the offset from which the copy must be checked, and its indexes and producers rebuilt.
func (c *logCopy) recoveryPoint() int64 {
	if c.from.State == layout.Live && c.from.dir.clean.Found {
		return c.end.base
	}
	return min(c.end.base, c.from.checkpointed(checkpoint.RecoveryPointFile))
}

func (c *logCopy) copyFiles(l *storedLog) error {
	entries, err := l.fs.ReadDir(c.from.path)
	if err != nil {
		return err
	}
	if err := l.plan.FS.MkdirAll(c.to.path, 0o755); err != nil {
		return err
	}
	for _, e := range entries {
		name, limit := e.Name(), int64(math.MaxInt64)
		if name == layout.FileName(c.end.base, layout.Log) {
			limit = c.end.pos
		}
		if c.includes(name) {
			if err := l.plan.copyFile(l.fs, c.from.file(name), c.to.file(name), limit); err != nil {
				return err
			}
		}
	}
	return nil
}

// includes reports whether a file of the folder belongs in the copy.
func (c *logCopy) includes(name string) bool {
	if end, _, suffix, ok := layout.ParseMetadataSnapshot(name); ok {
		return suffix == "" && end <= c.end.offset
	}
	switch base, suffix, _ := layout.ParseFile(name); suffix {
	case layout.Log, layout.Snapshot:
		return base <= c.end.base
	case layout.OffsetIndex, layout.TimeIndex, layout.TxnIndex:
		return base < c.end.base
	}
	return name == layout.LeaderEpochFile || name == layout.PartitionMetadataFile || name == layout.QuorumStateFile
}
