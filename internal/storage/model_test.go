package storage_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/search/filter"
	"tidemark/record"
	"tidemark/test/harness/must"
)

const (
	startMs = 1_700_000_000_000
	hourMs  = 3_600_000

	oldEpoch = 1 // of the records that exist before a job begins
	newEpoch = 2 // of those that a change appends
)

// A row is a batch of one record. Every fifth one is a transaction, whose marker follows three offsets later.
type row struct {
	offset, timestamp int64
	epoch             int32
	key, value        string // empty for a marker
	aborted           bool
}

// newRow gives the two epochs different keys, sizes and transaction outcomes. Only the old one repeats keys or expires.
func newRow(offset int64, epoch int32) row {
	r := row{offset: offset, timestamp: startMs + offset - offset%3*2, epoch: epoch,
		key: fmt.Sprint("old", offset%8), value: "v"}
	if epoch == newEpoch {
		r.timestamp, r.key, r.value = r.timestamp+10*hourMs, fmt.Sprint("new", offset), strings.Repeat("w", 9)
	}
	if r.isMarker() {
		r.key, r.value = "", ""
	}
	return r
}

func (r row) isTransaction() bool { return r.offset%5 == 1 }
func (r row) isMarker() bool      { return r.offset%5 == 4 }

func (r row) batch() []byte {
	o := record.DefaultBuilderOptions()
	if r.isTransaction() || r.isMarker() {
		o.ProducerID, o.ProducerEpoch, o.Transactional = r.offset/5, 0, true
	}
	var b record.Batch
	if r.isMarker() {
		b = must.Value(record.EndTxnMarker(o, r.timestamp, record.EndTxn{Commit: r.epoch == newEpoch}))
	} else {
		if r.isTransaction() {
			o.BaseSequence = 0
		}
		builder := record.NewBuilder(o)
		b = must.Value(builder, builder.Append(r.timestamp, []byte(r.key), []byte(r.value), nil)).Bytes()
	}
	b.SetBaseOffset(r.offset)
	b.SetLeaderEpoch(r.epoch)
	return b
}

// A model has the records that were appended and not truncated, and knows which of them the log may have removed.
type model struct {
	rows         []row
	end          int64
	deletedBelow int64
	expires      bool // retention may have deleted the records of the old epoch
	compacts     bool
	loses        bool // the loss of the corrupt batch may have been accepted
}

func (m *model) isAborted(r row) bool {
	return r.isTransaction() &&
		slices.ContainsFunc(m.rows, func(o row) bool { return o.offset == r.offset+3 && o.epoch == oldEpoch })
}

func (m *model) mayLack(r row, start int64) bool {
	if m.loses && r == newRow(corruptOffset, oldEpoch) {
		return true
	}
	if r.offset < start {
		return r.offset < m.deletedBelow || m.expires && r.epoch == oldEpoch
	}
	supersedes := func(o row) bool { return o.offset > r.offset && o.key == r.key && !m.isAborted(o) }
	return m.compacts && !r.isMarker() && (m.isAborted(r) || slices.ContainsFunc(m.rows, supersedes))
}

// readRows reads as a read_committed consumer does.
func readRows(l *commitlog.Log, to int64) (rows []row, err error) {
	span := commitlog.Span{To: to, Isolation: commitlog.ReadCommitted, ReadAhead: 1000, SkipDeleted: true}
	for b, err := range l.Batches(context.Background(), span) {
		if err != nil {
			return rows, err
		}
		for one, err := range b.Records(record.IterOptions{}) {
			if err != nil {
				return rows, err
			}
			r := row{offset: one.Offset, timestamp: one.Timestamp, epoch: b.LeaderEpoch, aborted: b.Aborted}
			if !b.IsControl() {
				r.key, r.value = string(one.Key), string(one.Value)
			}
			rows = append(rows, r)
		}
	}
	return rows, nil
}

// compare checks what clients can learn from a log, which must reach the offset end.
func (m *model) compare(l *commitlog.Log, end int64) error {
	if l.EndOffset() < end || l.EndOffset() > m.end {
		return fmt.Errorf("the log ends at %d, want %d to %d", l.EndOffset(), end, m.end)
	}
	// This lookup comes first, because only a segment that has not been read relies on its stored metadata.
	newest, found, lookupErr := l.MaxTimestamp(l.EndOffset())
	got, err := readRows(l, l.EndOffset())
	if err := errors.Join(lookupErr, err); err != nil {
		return err
	}
	var want []row
	lastStable := l.EndOffset()
	for _, r := range m.rows {
		present := slices.ContainsFunc(got, func(g row) bool { return g.offset == r.offset })
		if !present && (r.offset >= l.EndOffset() || m.mayLack(r, l.StartOffset())) {
			continue
		}
		if r.isTransaction() && r.offset+3 >= l.EndOffset() {
			lastStable = r.offset
		} else {
			r.aborted = m.isAborted(r)
		}
		want = append(want, r)
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("records:\n got  %v\n want %v", got, want)
	}
	complete := l.StartOffset() == 0 && !m.compacts // or else a transaction may be open without records
	if got := l.LastStableOffset(l.EndOffset()); complete && got != lastStable {
		return fmt.Errorf("the last stable offset is %d, want %d", got, lastStable)
	}
	newer := func(r row) bool { return r.timestamp > max(newest.Timestamp, 0) }
	if (found || !m.compacts) && slices.ContainsFunc(want, newer) { // compaction may have emptied the newest batch
		return fmt.Errorf("%+v is not the newest of %v", newest, want)
	}
	return compareLookups(l, want)
}

func compareLookups(l *commitlog.Log, rows []row) error {
	for _, r := range rows {
		if epoch := l.EpochAt(r.offset); epoch != r.epoch {
			return fmt.Errorf("%v is in the leader epoch %d", r, epoch)
		}
		if r.timestamp >= 0 {
			want := rows[slices.IndexFunc(rows, func(o row) bool { return o.timestamp >= r.timestamp })]
			if got, ok, err := l.OffsetForTime(r.timestamp, l.EndOffset(), nil); !ok || got.Offset != want.offset {
				return fmt.Errorf("the lookup of %d returns %+v, %v; want %v", r.timestamp, got, err, want)
			}
		}
		if !r.isMarker() {
			q := commitlog.CandidateQuery{Filter: filter.Offsets(r.offset, r.offset+1)}
			q.Keys = [][]byte{[]byte(r.key)}
			if found, err := l.Candidates(q); len(found.Ranges) == 0 {
				return fmt.Errorf("a search by key misses %v: %v", r, err)
			}
		}
	}
	return nil
}
