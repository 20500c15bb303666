package inspect

import (
	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
)

// A Leader looks up timestamps in a partition of a running cluster.
type Leader interface {
	// StartOfTime returns an offset before which no record has a timestamp at or after ms.
	StartOfTime(ms int64, usage *scan.Usage) (int64, error)
	// LargestTimestamp returns the timestamp and offset -1 if the leader cannot tell.
	LargestTimestamp(usage *scan.Usage) (commitlog.TimestampOffset, error)
}

// ClusterLookup is [Find] for a partition of a running cluster. It has two steps: [StartLookup] mostly waits for the
// leader, and should run for many partitions at once, while [ClusterLookup.Finish] may scan the log on all cores.
type ClusterLookup struct {
	Usage scan.Usage

	target  target.Target
	leader  Leader
	result  FindResult
	err     error
	atLeast int64 // a lower bound for the largest timestamp
}

// StartLookup does the part of a lookup that the leader's indexes can answer.
func StartLookup(t target.Target, leader Leader, q Query) *ClusterLookup {
	info := t.Source.Info()
	l := &ClusterLookup{target: t, leader: leader, result: FindResult{Type: "none", Topic: t.Topic,
		Partition: t.Partition, Dir: t.Dir, Query: q, Start: info.Start, End: info.End, Largest: record.NoTimestamp}}
	if info.Start < info.End || q.Max && info.Start > 0 {
		l.err = l.start()
	}
	return l
}

func (l *ClusterLookup) start() (err error) {
	f := &l.result
	switch q := f.Query; {
	case q.Offset != nil:
		return l.readFirst(*q.Offset, nil)
	case q.Edge == Earliest:
		return l.readFirst(f.Start, nil)
	case q.Edge == Latest:
		return l.readFirst(f.End-1, nil)
	case q.Max:
		return l.byLargestTime()
	}
	if err = l.byTime(*f.Query.Time); err == nil && f.Record == nil {
		var largest commitlog.TimestampOffset
		if largest, err = l.leader.LargestTimestamp(&l.Usage); err == nil && !f.noteDeleted(largest) {
			f.Largest = largest.Timestamp
		}
	}
	return err
}

// byLargestTime looks up the timestamp again, because some versions of Kafka return a wrong offset with it.
func (l *ClusterLookup) byLargestTime() error {
	largest, err := l.leader.LargestTimestamp(&l.Usage)
	if err == nil && largest.Timestamp >= 0 {
		l.result.noteDeleted(largest)
		err = l.byTime(largest.Timestamp)
	}
	f := &l.result
	if err != nil || f.Record != nil {
		return err
	}
	// The record is unknown, deleted or past the end of the search. The timestamp of the last one shortens the scan.
	if err = l.readFirst(f.End-1, nil); f.Record != nil {
		l.atLeast, f.Type, f.Record = max(f.Record.Timestamp, 0), "none", nil
	}
	return err
}

func (l *ClusterLookup) byTime(ms int64) error {
	offset, err := l.leader.StartOfTime(ms, &l.Usage)
	if err != nil {
		return err
	}
	return l.readFirst(offset, &ms)
}

// readFirst finds the first record at or after an offset and a time, which may be nil. It is usually at that very
// offset, which takes only one small fetch.
func (l *ClusterLookup) readFirst(offset int64, ms *int64) (err error) {
	f := &l.result
	if offset < f.Start || offset >= f.End {
		return nil
	}
	for _, to := range []int64{offset + 1, f.End} {
		if err == nil && f.Record == nil {
			err = l.read(CatOptions{Range: Range{FromOffset: &offset, ToOffset: &to, FromTime: ms}, Control: true, Limit: 1},
				func(*Record) bool { return true })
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
	switch {
	case err != nil:
	case f.Query.Nearest && f.Record != nil:
		err = l.read(CatOptions{Range: Range{FromTime: f.Query.Time}, Progress: progress},
			func(r *Record) bool { return r.Timestamp < f.Record.Timestamp })
	case f.Query.Max && f.Record == nil:
		err = l.read(CatOptions{Range: Range{FromTime: &l.atLeast}, Control: true, Progress: progress}, f.isNewer)
	default:
		progress(f.End - f.Start)
	}
	return f, err
}
