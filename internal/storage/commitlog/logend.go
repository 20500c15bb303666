package commitlog

import (
	"slices"

	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/internal/storage/segment"
)

// findKnownEnd returns an offset below which no offset may be reused, or 0. After a crash only the recovery point
// counts, because later records may never have reached the disk.
func (l *loader) findKnownEnd(known *dataloss.Log) int64 {
	switch {
	case l.o.Gapless || l.o.canRefetch(): // these logs must never skip an offset
		return 0
	case l.Tiered() && len(known.Segments) == 0: // remote segments may use offsets even if no local one is left
		return max(known.End().Offset, slices.Max(append([]int64{0}, known.Snapshots...)))
	case l.o.Clean:
		return known.End().Offset
	}
	return l.o.RecoveryPoint
}

// logEnd describes the end of a log that is being opened.
type logEnd struct {
	offset int64 // the log end offset
	pos    int64 // the length of the last segment
	// needsRoll means that the last segment is corrupt or lacks records at its end, so appends need a new segment.
	// Otherwise Kafka's recovery, which deletes everything from the first bad batch on, could delete them.
	needsRoll bool
}

// establishEnd determines where the log ends. If the last segment ends in bad bytes, it recovers that segment, which
// may truncate it. After a clean shutdown the result is never below knownEnd, so that no offset is assigned twice.
//
// Kafka takes the end from the last batch headers, or uses the base offset of the last segment if the offset index
// points past the batches.
func (l *loader) establishEnd(segments []*segment.Segment) (e logEnd, err error) {
	e.offset = l.o.StartOffset
	if len(segments) > 0 {
		last := segments[len(segments)-1]
		if e, err = l.recoverEnd(last, segments); err != nil {
			return e, err
		}
		e.needsRoll = last.Corrupt() && !l.o.Gapless
		lostEnd := l.files.LostEnd(e.offset, last.BaseOffset(), e.pos)
		if l.Tiered() && len(l.files.Segments) == 0 { // see recreateOnlySegment
			lostEnd = l.knownEnd
		}
		if l.o.FindHoles && lostEnd > e.offset {
			l.lostTail.from = e.offset
			l.lostTail.to = lostEnd
			return logEnd{offset: lostEnd, needsRoll: true}, l.markHole(e.offset)
		}
	}
	switch known := l.knownEnd; {
	case e.offset >= known:
	case l.Tiered() && len(segments) == 0:
		l.o.Logger.Error("all local segments of a tiered log are missing; records that were not uploaded are lost",
			"next_offset", known)
		e.offset = known
	case l.o.Clean:
		l.o.Logger.Error("records are missing at the end of a log that was closed cleanly; their offsets will not "+
			"be reused", "first_offset", e.offset, "next_offset", known)
		l.lostTail.from = e.offset
		l.lostTail.to = known
		e.offset = known
		e.needsRoll = true
	}
	return e, nil
}

// recoverEnd finds the end of the last segment. It recovers the segment if that ends in bad bytes, or if the base
// offset of its last batch is in doubt.
func (l *loader) recoverEnd(last *segment.Segment, segments []*segment.Segment) (e logEnd, err error) {
	size, err := last.Size()
	if err != nil {
		return e, err
	}
	var corruption error
	if e.offset, e.pos, corruption, err = last.End(size); err != nil {
		return e, err
	}
	var limit int64
	if corruption == nil {
		switch gap := l.unconfirmedGap(last, e); {
		case gap == 0:
			return e, nil
		case e.offset-gap == l.o.RecoveryPoint: // certainly corruption, because the log ended there
			limit = l.o.RecoveryPoint // makes the recovery reject the batch
			defer last.SetLimit(0)
		case !l.o.canRefetch() || e.offset == l.recordedEnd: // otherwise checkLastBatch decides
			return e, nil
		}
	}
	r, err := l.recoverSegment(last, segments[:len(segments)-1], segments, limit)
	if err != nil {
		return e, err
	}
	return l.keepOrTruncateTail(last, r)
}

// unconfirmedGap returns the number of unused offsets before the last batch, if the log ends above the recovery point
// after a clean shutdown. Corruption may have raised that batch's base offset, and no later batch can show that.
//
// For example, a log was closed at offset 100, and its last batch had the offsets 90 to 99. A flipped bit turns the
// base offset into 218, so the log seems to end at 228, after a gap of 128 offsets. Without the gap, it ends exactly at
// the recovery point.
func (l *loader) unconfirmedGap(s *segment.Segment, e logEnd) int64 {
	if !l.o.Clean || l.o.Gapless || e.offset <= l.o.RecoveryPoint {
		return 0
	}
	if l.o.RecoveryPoint <= s.BaseOffset() && !l.o.canRefetch() { // the recovery point says nothing about this segment
		return 0
	}
	last, found, err := s.Find(e.offset-1, e.pos)
	if !found || err != nil {
		return 0
	}
	if last.Pos == 0 {
		return last.BaseOffset - s.BaseOffset()
	}
	before, found := s.HeaderBefore(last.BaseOffset, last.Pos)
	if !found {
		return 0
	}
	return last.BaseOffset - before.NextOffset()
}

// keepOrTruncateTail handles the bytes after the last good batch. If records are known to have been there and cannot be
// fetched again, the bytes stay, marked as corrupt. Otherwise they are truncated.
func (l *loader) keepOrTruncateTail(last *segment.Segment, r segment.RecoveryResult) (logEnd, error) {
	e := logEnd{offset: r.NextOffset, pos: r.SizeBytes}
	if r.TailBytes == 0 {
		return e, nil
	}
	reached := l.knownEnd
	if l.o.Clean && !l.o.canRefetch() && reached < r.NextOffset { // only the batches themselves show where the log ended
		reached = endByHeaders(last, r)
	}
	if reached > r.NextOffset {
		last.KeepTail(r, reached)
		return logEnd{offset: reached, pos: r.SizeBytes + r.TailBytes}, nil
	}
	return e, l.saveAndTruncateTail(last, r)
}

// endByHeaders returns the offset after the last batch if the tail consists of complete batches with wrong checksums,
// and 0 otherwise.
func endByHeaders(s *segment.Segment, r segment.RecoveryResult) int64 {
	end := r.SizeBytes + r.TailBytes
	var batches batchlog.Reader
	batches.Reset(s.Log(), r.SizeBytes, end, batchlog.Options{Base: r.NextOffset, Limit: batchlog.NoLimit})
	next := r.NextOffset
	for batches.Next() {
		next = batches.Header().NextOffset()
	}
	if batches.Err() != nil || batches.End() != end {
		return 0
	}
	return next
}

// addSegment creates a new active segment during Open.
func (l *loader) addSegment(segments []*segment.Segment, base int64) ([]*segment.Segment, error) {
	fresh, err := segment.Create(l.env, base, l.segmentConfig(l.config()))
	if err != nil {
		return nil, err
	}
	if n := len(segments); n > 0 {
		segments[n-1].SetLimit(base)
	}
	return append(segments[:len(segments):len(segments)], fresh.Segment), nil
}
