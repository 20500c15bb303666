package commitlog

import (
	"time"

	"tidemark/internal/segment"
)

// DoubtKind says what is odd about retention by time.
type WarningKind string

// The kinds of doubts.
const (
	// FutureTimestamp: the oldest segment has a record of a time to come, and with it all segments stay until that
	// time and retention.ms have passed.
	FutureTimestamp WarningKind = "a record with a timestamp in the future holds back deletion"
	// YoungRecord: a record of the oldest segment is younger than all of the next one, which is old enough to go.
	YoungRecord WarningKind = "a record that is younger than those behind it holds back deletion"
	// OldOnArrival: the segment goes though it was written to less than retention.ms ago.
	OldOnArrival WarningKind = "records go early: their timestamps are older than their arrival"
	// NoTimestamp: no record of the segment has a timestamp, and the file's time of last change counts.
	NoTimestamp WarningKind = "no record has a timestamp: the file's time of last change decides on deletion"
)

// Doubt is why retention by time does what may be unexpected.
type RetentionWarning struct {
	Kind      WarningKind
	Segment   int64 // base offset
	Offset    int64 // of the record with the segment's largest timestamp, the one that decides; else the segment's first
	Timestamp int64 // ms, of that record, or of the file's last change
	Unit      string
}

// retainTimes is what the doubts are worked out from.
type retentionClock struct {
	nowMs, retentionMs int64
}

func (t retentionClock) old(largest int64) bool { return t.nowMs-largest > t.retentionMs }

// muchLater reports whether a time is later than another by more than clocks and networks may differ: a tenth of
// retention.ms, at least a minute.
func (t retentionClock) muchLater(ms, than int64) bool {
	return ms > than && ms-than > max(t.retentionMs/10, time.Minute.Milliseconds())
}

// RetentionDoubts looks at what [Log.DeleteOldSegments] will do for reasons of time, and tells what is odd about it. It
// holds up nobody; the log may change meanwhile.
//
// Kafka: the rules are the same, but for one of them (a timestamp in the future) nothing is said.
func (l *Log) RetentionWarnings(now time.Time) ([]RetentionWarning, error) {
	cfg := l.cfg.Load()
	if cfg.RetentionMs < 0 || !cfg.CleanupPolicy.Delete() {
		return nil, nil
	}
	t := retentionClock{now.UnixMilli(), cfg.RetentionMs}
	v := l.view.Load()
	kept := 0 // index of the first segment that stays
	for ; kept < len(v.segments); kept++ {
		largest, err := largestOrModified(v.segments[kept])
		if err != nil {
			return nil, err
		}
		if !t.old(largest) {
			break
		}
	}
	var warnings []RetentionWarning
	for _, check := range []func(*view, int, retentionClock) (*RetentionWarning, error){l.warnOfDeleted, l.warnOfKept} {
		w, err := check(v, kept, t)
		if err != nil {
			return nil, err
		}
		if w != nil {
			warnings = append(warnings, *w)
		}
	}
	return warnings, nil
}

// doubtGone looks at the newest of the segments before i, which go: if it was written to long enough ago, so were the
// others.
func (l *Log) warnOfDeleted(v *view, i int, t retentionClock) (*RetentionWarning, error) {
	if i == 0 {
		return nil, nil
	}
	s := v.segments[i-1]
	if end, err := v.endOf(i - 1); err != nil || end == 0 {
		return nil, err
	}
	largest, err := s.Largest()
	if err != nil {
		return nil, err
	}
	if largest < 0 {
		return l.newWarning(NoTimestamp, v, i-1)
	}
	modified, err := s.LastModified()
	if err != nil || t.old(modified.UnixMilli()) || !t.muchLater(modified.UnixMilli(), largest) {
		return nil, err
	}
	return l.newWarning(OldOnArrival, v, i-1)
}

// doubtKept looks at the first segment that stays.
func (l *Log) warnOfKept(v *view, i int, t retentionClock) (*RetentionWarning, error) {
	if i >= len(v.segments) {
		return nil, nil
	}
	if end, err := v.endOf(i); err != nil || end == 0 {
		return nil, err
	}
	largest, err := v.segments[i].Largest()
	switch {
	case err != nil:
		return nil, err
	case largest < 0:
		return l.newWarning(NoTimestamp, v, i)
	case t.muchLater(largest, t.nowMs):
		return l.newWarning(FutureTimestamp, v, i)
	case i+1 >= len(v.segments):
		return nil, nil
	}
	if end, err := v.endOf(i + 1); err != nil || end == 0 {
		return nil, err
	}
	next, err := v.segments[i+1].Largest()
	if err != nil || next < 0 || !t.old(next) || !t.muchLater(largest, next) {
		return nil, err
	}
	return l.newWarning(YoungRecord, v, i)
}

// doubt makes a doubt about a segment, with the record that decides.
func (l *Log) newWarning(kind WarningKind, v *view, i int) (*RetentionWarning, error) {
	s := v.segments[i]
	w := &RetentionWarning{Kind: kind, Segment: s.BaseOffset(), Offset: s.BaseOffset()}
	if !l.acquire(v, s) {
		return nil, nil // it went meanwhile
	}
	defer s.Release()
	if kind == NoTimestamp {
		modified, err := s.LastModified()
		w.Timestamp = modified.UnixMilli()
		return w, err
	}
	end, err := v.endOf(i)
	if err != nil {
		return nil, err
	}
	var found segment.Found
	var ok bool
	if found, ok, err = s.MaxTimestamp(end); err != nil {
		return nil, err
	}
	if w.Timestamp, err = s.Largest(); ok {
		w.Offset, w.Timestamp = found.Offset, found.Timestamp
	}
	w.Unit = unitOf(w.Timestamp, l.o.Clock().UnixMilli())
	return w, err
}

// unitOf guesses the unit of a timestamp that makes no sense in ms: "seconds", "microseconds" or "nanoseconds"; "" when
// it does make sense, or none of them does.
func unitOf(ts, nowMs int64) string {
	const year = 365 * 24 * int64(time.Hour/time.Millisecond)
	plausible := func(ms int64) bool { return ms > nowMs-20*year && ms < nowMs+year }
	switch {
	case plausible(ts):
		return ""
	case ts < nowMs/500 && plausible(ts*1000):
		return "seconds"
	case plausible(ts / 1000):
		return "microseconds"
	case plausible(ts / 1_000_000):
		return "nanoseconds"
	}
	return ""
}
