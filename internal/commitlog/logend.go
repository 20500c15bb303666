package commitlog

import (
	"tidemark/internal/batchlog"
	"tidemark/internal/segment"
)

// knownEnd is an offset that the log is known to have reached, 0 when nothing tells. After a clean stop it is where the
// log ended; else it is the recovery point, for what lies below was durable.
func (l *Log) knownEnd(found *listing) int64 {
	if l.o.Gapless {
		return 0
	}
	known := l.o.RecoveryPoint
	if !l.o.Clean {
		return known
	}
	known = max(known, l.o.HighWatermark)
	if n := len(found.snapshots); n > 0 && len(found.logs) > 0 {
		known = max(known, found.snapshots[n-1])
	}
	if latest, ok := l.epochs.Latest(); ok {
		known = max(known, latest.StartOffset)
	}
	return known
}

// ending is how a log ends.
type logEnd struct {
	offset int64 // the log end offset
	pos    int64 // the length of the last segment
	// leave says that appends must not go on in the last segment: records are missing at its end, or it is damaged.
	//
	// Kafka: a recovery begins with the segment that holds the recovery point, and deletes all from the first bad batch
	// on.
	needsRoll bool
}

// findEnd finds out how a log ends whose segments are in order. It is never below what the log is known to have
// reached after a clean stop: offsets are not given out twice.
//
// Kafka: it ends where the headers of the last batches say, and at the base of the last segment when the offset index
// reaches further than the batches do.
func (l *Log) establishEnd(segments []*segment.Segment) (e logEnd, err error) {
	e.offset = l.o.StartOffset
	if len(segments) > 0 {
		last := segments[len(segments)-1]
		if e, err = l.recoverEnd(last, segments); err != nil {
			return e, err
		}
		e.needsRoll = last.Damaged() && !l.o.Gapless
	}
	if l.o.Clean && e.offset < l.opening.knownEnd {
		l.o.Logger.Error("records are missing at the end of a log that was closed in good order; their offsets are not "+
			"given out again", "first_offset", e.offset, "next_offset", l.opening.knownEnd)
		e.offset, e.needsRoll = l.opening.knownEnd, true
	}
	return e, nil
}

func (l *Log) recoverEnd(last *segment.Segment, segments []*segment.Segment) (e logEnd, err error) {
	size, err := last.Size()
	if err != nil {
		return e, err
	}
	var damage error
	if e.offset, e.pos, damage, err = last.End(size); err != nil || damage == nil {
		return e, err
	}
	r, err := l.recoverSegment(last, segments[:len(segments)-1], segments, 0)
	if err != nil {
		return e, err
	}
	return l.keepOrCutTail(last, r)
}

// judgeTail decides about the bytes behind the last good batch of a log. Where records are known to have been there
// they are damage, and stay; else they are cut.
func (l *Log) keepOrCutTail(last *segment.Segment, r segment.Recovered) (logEnd, error) {
	e := logEnd{offset: r.NextOffset, pos: r.SizeBytes}
	if r.CutBytes == 0 {
		return e, nil
	}
	reached := l.opening.knownEnd
	if l.o.Clean && reached < r.NextOffset { // nothing tells where the log ended, but the batches themselves
		reached = endByHeaders(last, r)
	}
	if reached > r.NextOffset {
		last.KeepTail(r, reached)
		return logEnd{offset: reached, pos: r.SizeBytes + r.CutBytes}, nil
	}
	return e, l.cut(last, r)
}

// endByHeaders is the offset behind the last batch of a segment whose last batches are whole, but have wrong checksums;
// 0 when something else lies there.
func endByHeaders(s *segment.Segment, r segment.Recovered) int64 {
	end := r.SizeBytes + r.CutBytes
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

// addSegment makes the segment that appends go on in.
func (l *Log) addSegment(segments []*segment.Segment, base int64) ([]*segment.Segment, error) {
	fresh, err := segment.Create(l.env, base, l.segmentConfig(l.cfg.Load()))
	if err != nil {
		return nil, err
	}
	if n := len(segments); n > 0 {
		segments[n-1].SetLimit(base)
	}
	return append(segments[:len(segments):len(segments)], fresh), nil
}
