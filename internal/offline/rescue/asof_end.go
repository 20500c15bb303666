package rescue

import (
	"math"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/record"
)

// A log does not record when a batch arrived, so its copy ends before the first batch with a timestamp after the target
// time. Facts recorded by the broker, such as epochs and committed offsets, take precedence over producer timestamps
// and can move the end in either direction.

// logEnd is a position between two batches: the base offset of its segment, the byte position in that segment, and the
// offset after the preceding batch.
type logEnd struct{ base, pos, offset int64 }

// findEnds decides where each copy ends. Group offsets are applied in a second pass, because they are stored in logs
// whose own end must be found first.
func (r *asOfRun) findEnds() error {
	total := int64(0)
	for _, c := range r.copies {
		if c.from != nil {
			total += target.SizeBytes(r.FS, []target.Target{{Dir: c.from.path}})
		}
	}
	add, end := r.Progress("search", total)
	defer end()
	err := r.eachSource(func(c *logCopy, l *storedLog) error {
		defer add(sizeOf(l.segments))
		return r.findRange(c, l)
	})
	if err == nil {
		err = r.readPositions()
	}
	if err == nil {
		err = r.eachSource(r.settle)
	}
	if err != nil {
		return err
	}
	for _, c := range r.copies {
		r.Report(Partition{Type: "partition", Topic: c.to.Topic, Partition: c.to.Partition, Dir: c.to.path,
			StartOffset: c.start, EndOffset: c.end.offset, SourceEndOffset: c.sourceEnd, SizeBytes: c.size})
	}
	return nil
}

func (r *asOfRun) eachSource(fn func(*logCopy, *storedLog) error) error {
	for _, c := range r.copies {
		if c.from == nil {
			continue
		}
		if err := r.readLog(c.from, func(l *storedLog) error { return fn(c, l) }); err != nil {
			return err
		}
	}
	return nil
}

// settle extends a copy to the offset that its consumer groups had reached, and sets its start offset.
func (r *asOfRun) settle(c *logCopy, l *storedLog) error {
	if c.reached > c.end.offset {
		if err := r.findRange(c, l); err != nil {
			return err
		}
	}
	if c.late > 0 {
		r.warn("out-of-order", "%v: the batch at offset %d is too new, but %d after it are not; --keep-late "+
			"includes them all", c.to.key(), c.end.offset, c.late)
	}
	if c.end.offset == l.EndOffset() {
		if err := l.warnOfCorruptEnd(c.from); err != nil {
			return err
		}
	}
	return r.findStart(c, l)
}

func (r *asOfRun) findMetadataEnd() error {
	if r.pastMetadata == nil {
		return nil
	}
	home, next := r.node.home, r.pastMetadata.Image.Offset()+1
	r.metadata = &logCopy{from: home.metadataDir(), to: r.out.dirFor[home].metadataDir()}
	return r.readLog(r.metadata.from, func(l *storedLog) error {
		return r.metadata.findEnd(l, next, func(h record.Header) bool { return h.LastOffset < next })
	})
}

// findEnd ends the copy after the last batch for which the include callback returns true. The search starts at the
// segment that contains offset.
func (c *logCopy) findEnd(l *storedLog, offset int64, include func(record.Header) bool) error {
	for i, s := range l.segments {
		if i == 0 || s.base <= offset {
			c.end = logEnd{base: s.base, offset: s.base}
		}
	}
	err := l.eachBatch(offset, func(b *rawlog.Cursor) {
		if h := b.Header(); h.BaseOffset < l.EndOffset() && include(h) { // a later one has a wrong checksum
			c.end = logEnd{base: b.Segment().Base, pos: b.End(), offset: h.NextOffset()}
		}
	})
	c.sourceEnd = l.EndOffset()
	c.size = c.end.pos
	for _, s := range l.segments {
		if s.base < c.end.base {
			c.size += s.size
		}
	}
	return err
}

// fileClockSlackMs allows for file systems whose times are coarse, or come from the clock of another machine.
const fileClockSlackMs = 10 * 60 * 1000

// findSettled sets r.settledMs if file modification times can be trusted. Some archive tools reset them to a time in
// the past. That is detected by comparing the metadata log's file times with its record timestamps, which come from the
// broker's clock.
func (r *asOfRun) findSettled() error {
	r.settledMs = math.MinInt64
	if r.node.stored == nil {
		return nil
	}
	segments, err := listSegments(r.FS, r.node.home.metadataDir().path)
	lastMs := r.node.stored.Image.TimestampMs()
	if slices.ContainsFunc(segments, func(s segmentFile) bool { return s.modifiedMs > lastMs-fileClockSlackMs }) {
		r.settledMs = r.TimeMs - fileClockSlackMs
	}
	return err
}

// searchStart returns an offset below which nothing suggests that a batch came after the target time.
func (r *asOfRun) searchStart(c *logCopy, l *storedLog) (int64, error) {
	from, err := l.endOfEpoch(c.epoch)
	if err != nil {
		return 0, err
	}
	if r.later.any() { // batches are not indexed by producer
		from = min(from, firstWrittenAfter(l.segments, r.settledMs))
	}
	after := min(r.TimeMs, math.MaxInt64-1) + 1
	if err := logview.LoadMaxTimestampsBefore(l.Listing(), after); err != nil {
		return 0, batchlog.IgnoreCorruption(err)
	}
	later, found, err := l.OffsetForTime(after, l.EndOffset(), nil)
	from = min(from, l.EndOffset())
	if found || err != nil {
		from = min(from, later.Offset)
	}
	return from, batchlog.IgnoreCorruption(err)
}

// findRange decides which batches a log had at the target time. If a batch arrived before that time, so did all batches
// that precede it.
//
// The callback returns true for a batch that the copy must reach. For example, with the target time 10 and the producer
// timestamps 8, 12, 9, the copy ends after the first batch, and the third counts as late. With KeepLate, it ends after
// the third.
func (r *asOfRun) findRange(c *logCopy, l *storedLog) error {
	from, err := r.searchStart(c, l)
	if err != nil {
		return err
	}
	pastEnd, cannotExtend := false, false
	c.late, c.atMost = 0, l.EndOffset()
	return c.findEnd(l, from, func(h record.Header) bool {
		switch a := r.arrivalOf(c, h); {
		case a == earlier:
			pastEnd, cannotExtend, c.late, c.atMost = false, false, 0, l.EndOffset()
			return true
		case a != unproven:
			pastEnd = true
			cannotExtend = cannotExtend || a == numberedLater
			c.atMost = min(c.atMost, h.BaseOffset)
		case h.MaxTimestamp > r.TimeMs:
			pastEnd = true
		case cannotExtend || pastEnd && h.Count == 0:
		case pastEnd && !r.KeepLate:
			c.late++
		default:
			pastEnd = false
			c.late = 0
			return true
		}
		return false
	})
}

// arrival says whether a batch arrived before or after TimeMs, according to what the broker recorded.
type arrival int

const (
	unproven arrival = iota
	earlier
	stampedLater
	// numberedLater is for a batch with a leader epoch, producer id or producer epoch that was assigned later. Even
	// KeepLate excludes it: a broker on the copy assigns that epoch again, and would drop new batches as duplicates.
	numberedLater
)

func (r *asOfRun) arrivalOf(c *logCopy, h record.Header) arrival {
	stamped := h.IsControl() || h.TimestampType() == record.LogAppendTime
	switch {
	case h.LeaderEpoch > c.epoch:
		return numberedLater
	case stamped && h.MaxTimestamp > r.TimeMs:
		return stampedLater
	case stamped && h.Count > 0, // an empty batch can have lost its timestamp
		h.BaseOffset < c.reached,
		// The timestamps of an internal topic come from the broker's clock.
		r.exact && h.LeaderEpoch >= 0 && h.LeaderEpoch < c.epoch && !kafka.IsInternalTopic(c.to.Topic):
		return earlier
	case !h.IsControl() && r.later.wrote(h):
		return numberedLater
	}
	return unproven
}
