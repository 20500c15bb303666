package inspect

import (
	"math"

	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/search/logsearch"
	"tidemark/record"
)

// A Leader looks up timestamps in a partition of a running cluster.
type Leader interface {
	// StartOfTime returns an offset before which no record has a timestamp at or after ms.
	StartOfTime(ms int64, usage *scan.Usage) (int64, error)
	// LargestTimestamp returns the timestamp and offset -1 if the leader cannot tell.
	LargestTimestamp(usage *scan.Usage) (commitlog.TimestampOffset, error)
	// OldestTimestamp returns that of the first record, or -1 if the leader cannot tell.
	OldestTimestamp(usage *scan.Usage) int64
	// CleanupPolicy reports whether the topic is compacted, if the leader states that.
	CleanupPolicy() (compacts, known bool)
	// CleanedTo returns the first offset that the cleaner has not seen, or -1 if the leader cannot tell.
	CleanedTo() (int64, error)
	// GapsRead reports whether the reads so far have met an offset without a record, if they would have noticed one.
	GapsRead() (found, known bool)
	// UpdateStable raises the last stable offset in [scan.Info] to the current one, but not past the end.
	UpdateStable() error
	// CheckMarker is [logsearch.CheckMarker].
	CheckMarker(marker, ms int64, usage *scan.Usage) *logsearch.MarkerHit
}

// ClusterLookup is [Find] for a partition of a running cluster. It has two steps. [StartLookup] only waits for the
// leader, and should run for many partitions at once. [ClusterLookup.Finish] reads the records, and should run for one
// partition after another, which limits the memory.
type ClusterLookup struct {
	Usage scan.Usage

	target target.Target
	leader Leader
	result FindResult
	err    error

	// The result is the first record at or after this offset and time, which may be nil.
	offset int64
	ms     *int64
}

// StartLookup does the part of a lookup that the leader's indexes can answer.
func StartLookup(t target.Target, leader Leader, q Query) *ClusterLookup {
	info := t.Source.Info()
	l := &ClusterLookup{target: t, leader: leader, offset: info.End, result: FindResult{Type: "none", Topic: t.Topic,
		Partition: t.Partition, Dir: t.Dir, Query: q, Start: info.Start, End: info.End, Largest: record.NoTimestamp}}
	if info.Start < info.End || q.Max && info.Start > 0 {
		l.err = l.start()
	}
	if l.err == nil && l.offset >= info.Start {
		Announce(t, firstRecord(l.offset, l.offset+1, l.ms), nil)
	}
	return l
}

func (l *ClusterLookup) start() (err error) {
	f := &l.result
	switch q := f.Query; {
	case q.Offset != nil:
		l.offset = *q.Offset
	case q.Edge == Earliest:
		l.offset = f.Start
	case q.Edge == Latest:
		l.offset = f.End - 1
	case q.Max:
		err = l.byLargestTime()
	default:
		if err = l.byTime(*q.Time); err == nil && l.offset >= f.End {
			err = l.noteLargest()
		}
	}
	return err
}

// noteLargest adds the largest timestamp to a lookup that has found nothing.
func (l *ClusterLookup) noteLargest() error {
	largest, err := l.leader.LargestTimestamp(&l.Usage)
	if err == nil && !l.result.noteDeleted(largest) {
		l.result.Largest = largest.Timestamp
	}
	return err
}

// byLargestTime looks up the timestamp again, because some versions of Kafka return a wrong offset with it.
func (l *ClusterLookup) byLargestTime() error {
	largest, err := l.leader.LargestTimestamp(&l.Usage)
	if err != nil || largest.Timestamp < 0 {
		return err
	}
	l.result.noteDeleted(largest)
	return l.byTime(largest.Timestamp)
}

func (l *ClusterLookup) byTime(ms int64) (err error) {
	l.ms = &ms
	l.offset, err = l.leader.StartOfTime(ms, &l.Usage)
	return err
}

// scanForLargestTime is needed if the leader's result is unknown, deleted or past the end of the search. The timestamp
// of the last record shortens the scan.
func (l *ClusterLookup) scanForLargestTime(progress func(int64)) error {
	f, atLeast := &l.result, int64(0)
	if err := l.readFirst(f.End-1, nil); err != nil {
		return err
	}
	if f.Record != nil {
		atLeast = max(f.Record.Timestamp, 0)
		f.Type = "none"
		f.Record = nil
	}
	return l.read(CatOptions{Range: Range{FromTime: &atLeast}, Control: true, Progress: progress}, f.isNewer)
}

func (f *FindResult) isNewer(r *Record) bool { return r.Timestamp > f.Record.Timestamp }

func firstRecord(from, to int64, ms *int64) CatOptions {
	return CatOptions{Range: Range{FromOffset: &from, ToOffset: &to, FromTime: ms}, Control: true, Limit: 1}
}

// readFirst finds the first record at or after an offset and a time, which may be nil. It is usually at that very
// offset, which takes only one small fetch.
func (l *ClusterLookup) readFirst(offset int64, ms *int64) (err error) {
	f := &l.result
	if offset < f.Start || offset >= f.End {
		return nil
	}
	for _, to := range []int64{offset + 1, math.MaxInt64} {
		if err == nil && f.Record == nil {
			err = l.read(firstRecord(offset, to, ms), func(*Record) bool { return true })
		}
	}
	return err
}

func (l *ClusterLookup) read(o CatOptions, better func(*Record) bool) error {
	o.Usage = &l.Usage
	return l.result.keepBest(nil, l.target, commitlog.Config{}, o, better)
}

// Finish completes the lookup. If it needs a scan, it reports the offsets that it has passed to progress.
func (l *ClusterLookup) Finish(progress func(offsets int64)) (*FindResult, error) {
	f, err := &l.result, l.err
	if err == nil {
		err = l.readFirst(l.offset, l.ms)
	}
	switch {
	case err != nil:
	case f.Query.Nearest && f.Record != nil:
		err = l.read(CatOptions{Range: Range{FromTime: f.Query.Time}, Progress: progress}, f.isNearer)
	case f.Query.Max && f.Record == nil:
		err = l.scanForLargestTime(progress)
	default:
		if f.Query.Time != nil && f.Record == nil && l.offset < f.End {
			err = l.noteLargest()
		}
		progress(f.End - f.Start)
	}
	if err == nil && f.needsMarkerCheck() {
		f.Marker = l.leader.CheckMarker(f.Record.Offset, *f.Query.Time, &l.Usage)
	}
	return f, err
}
