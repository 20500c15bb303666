package cleaner

import (
	"math"
	"slices"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog/logconfig"
	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/segment"
)

// Partition is a log that may be compacted.
type Partition struct {
	Name kafka.TopicPartition
	Log  Log
	Dir  string // log directory that holds the partition
}

// plan describes the part of a log that the next compaction round would clean.
type plan struct {
	Partition
	held *logview.Snapshot
	cfg  logconfig.Config

	firstDirty int64 // the first offset that no round has seen
	end        int64 // base offset of the first segment that is not compacted
	reset      bool  // the checkpoint was outside the log, so firstDirty is the log start

	cleanBytes, dirtyBytes int64
	delayMs                int64 // time past max.compaction.lag.ms, or 0
	expiryDue              bool  // all replicas now have the tombstones and markers that the last round kept for them
}

// onlyExpires reports whether the round has no dirty part to read.
func (p *plan) onlyExpires() bool { return p.expiryDue && p.end <= p.firstDirty }

// ratio returns the dirty fraction of the bytes that a round would read.
func (p *plan) ratio() float64 { return float64(p.dirtyBytes) / float64(p.cleanBytes+p.dirtyBytes) }

// awaitsRepair reports whether other replicas may yet restore a corrupt part of the segments, or an operator a missing
// file. Compaction must wait for that, because it would remove the tombstones and markers that belong to the unreadable
// records.
func (p *plan) awaitsRepair() bool {
	return slices.ContainsFunc(p.held.Segments, func(s *segment.Segment) bool {
		return s.HasHoles() || s.Corrupt() && p.Log.HasPeers()
	})
}

// wanted reports whether the log should be compacted now.
func (p *plan) wanted() bool {
	pastMaxLag := p.delayMs > 0 && p.dirtyBytes > 0
	return p.cleanBytes+p.dirtyBytes > 0 && !p.awaitsRepair() && p.Log.DecidedUntil(p.end) == p.end &&
		(p.expiryDue || pastMaxLag || p.ratio() > p.cfg.MinCleanableDirtyRatio)
}

// makePlan plans a round. known is false if the log has no checkpointed offset. The caller must release the plan. The
// error is logview.ErrClosed or an I/O error.
func makePlan(part Partition, checkpointed int64, known bool, now time.Time) (*plan, error) {
	held, err := part.Log.Snapshot(logview.All)
	if err != nil {
		return nil, err
	}
	p := &plan{Partition: part, held: held, cfg: part.Log.Config()}
	p.firstDirty, p.reset = firstDirty(held, checkpointed, known)
	if err := p.measure(now.UnixMilli()); err != nil {
		p.release()
		return nil, err
	}
	return p, nil
}

func (p *plan) release() { p.held.Release() }

// firstDirty returns where the dirty part begins. It ignores a checkpoint outside the log.
func firstDirty(h *logview.Snapshot, checkpointed int64, known bool) (offset int64, reset bool) {
	switch {
	case !known:
		return h.Start, false
	case checkpointed < h.Start || checkpointed > h.End:
		return h.Start, true
	default:
		return checkpointed, false
	}
}

// measure finds where the round must end, and counts what it would read. A round stops before the active segment,
// before the segment with the last stable offset or an undecided transaction, and before the first one that
// min.compaction.lag.ms protects.
func (p *plan) measure(nowMs int64) error {
	all := p.held.Segments
	inactive := all[:len(all)-1]
	active := all[len(all)-1].BaseOffset()
	var dirty []*segment.Segment
	if p.firstDirty < active {
		dirty = inactive[floorSegment(inactive, p.firstDirty):]
	}
	end := p.Log.DecidedUntil(min(p.held.LastStable, active))
	young, err := p.firstYoung(dirty, nowMs)
	if err != nil {
		return err
	}
	if young != nil {
		end = min(end, young.BaseOffset())
	}
	p.end = active
	if end = max(end, p.firstDirty); end < active && len(inactive) > 0 { // whole segments only
		p.end = inactive[floorSegment(inactive, end)].BaseOffset()
	}
	if p.cleanBytes, err = sizes(all, math.MinInt64, p.firstDirty); err != nil {
		return err
	}
	if p.firstDirty < p.end {
		if p.dirtyBytes, err = sizes(inactive, p.firstDirty, p.end); err != nil {
			return err
		}
	}
	p.delayMs, err = p.delay(dirty, nowMs)
	return err
}

// sizes adds up the segments that overlap [first, end). As in Kafka, a partly clean segment therefore counts as both
// clean and dirty.
func sizes(segments []*segment.Segment, first, end int64) (int64, error) {
	total := int64(0)
	for _, s := range segments[floorSegment(segments, first):] {
		if s.BaseOffset() >= end {
			break
		}
		size, err := s.Size()
		if err != nil {
			return 0, err
		}
		total += size
	}
	return total, nil
}

// firstYoung returns the first dirty segment that min.compaction.lag.ms protects, or nil.
func (p *plan) firstYoung(dirty []*segment.Segment, nowMs int64) (*segment.Segment, error) {
	if p.cfg.MinCompactionLagMs <= 0 {
		return nil, nil
	}
	for _, s := range dirty {
		largest, err := s.LargestTimestamp()
		if err != nil {
			return nil, err
		}
		if largest < 0 {
			modified, err := s.LastModified()
			if err != nil {
				return nil, err
			}
			largest = modified.UnixMilli()
		}
		if largest > nowMs-p.cfg.MinCompactionLagMs {
			return s, nil
		}
	}
	return nil, nil
}

// delay returns how far the oldest dirty segment is past max.compaction.lag.ms, based on its first batch.
func (p *plan) delay(dirty []*segment.Segment, nowMs int64) (int64, error) {
	due := nowMs - max(p.cfg.MaxCompactionLagMs, 0)
	if due < 0 { // no record is that old
		return 0, nil
	}
	delay := int64(0)
	for _, s := range dirty {
		first, err := s.FirstBatchTimestamp()
		if err != nil {
			return 0, err
		}
		if first > 0 {
			delay = max(delay, due-first)
		}
	}
	return delay, nil
}

// floorSegment returns the index of the segment that holds offset, or 0 if offset precedes all segments.
func floorSegment(segments []*segment.Segment, offset int64) int {
	return max(logview.Floor(segments, offset), 0)
}
