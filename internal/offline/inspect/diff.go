package inspect

import (
	"bytes"
	"cmp"
	"slices"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/record"
	"tidemark/vfs"
)

// A diff verifies every checksum, but decodes only batches whose bytes differ. It does not compare indexes, snapshots,
// or producer epochs and sequence numbers.

// The results of a [Comparison].
const (
	DiffSame    = "same"
	DiffRange   = "range"   // the common offsets agree, but the logs start or end at different offsets
	DiffRecord  = "record"  // the records at an offset differ, or only one log has a record there
	DiffCorrupt = "damage"  // one log cannot be read from an offset on
	DiffMissing = "missing" // only one side has the partition
)

// Comparison is the result of [Diff].
type Comparison struct {
	Type      string    `json:"type"` // "diff"
	Topic     string    `json:"topic"`
	Partition int32     `json:"partition"`
	Result    string    `json:"result"`
	Offset    int64     `json:"offset"`           // first difference or corruption; -1 if none
	Fields    []string  `json:"fields,omitempty"` // the record fields that differ
	Equal     int64     `json:"equalRecords"`     // matching records before Offset, including control records
	A         *DiffSide `json:"a"`
	B         *DiffSide `json:"b"`
}

// DiffSide describes one of two compared logs, within the range of the comparison.
type DiffSide struct {
	Dir        string  `json:"dir"`
	Start      int64   `json:"startOffset"`
	End        int64   `json:"endOffset"`
	Record     *Record `json:"record,omitempty"` // this log's record at Comparison.Offset
	Corruption string  `json:"damage,omitempty"`

	span   *scan.OffsetSpan
	hidden error // the first corruption that may have held records of a time range
}

// Diff finds the first difference in the offsets that two logs have in common. It compares records, so the logs may
// have different segments, batches and codecs. Equal batches are not decoded. progress receives the number of bytes
// read from a. For a time range, it compares all offsets from the first to the last record that either log has in that
// range. Either a or b may be nil, for a partition that this side does not have.
func Diff(fsys vfs.FS, a, b *target.Target, cfg commitlog.Config, r Range,
	progress func(bytes int64)) (*Comparison, error) {
	sideA, errA := diffSide(fsys, a, cfg, r)
	sideB, errB := diffSide(fsys, b, cfg, r)
	if err := cmp.Or(errA, errB); err != nil {
		return nil, err
	}
	t := cmp.Or(a, b)
	c := &Comparison{Type: "diff", Topic: t.Topic, Partition: t.Partition, Result: DiffSame, Offset: -1,
		A: sideA, B: sideB}
	if r.Timed() {
		narrowToTimeRange(sideA, sideB)
	}
	if a == nil || b == nil {
		c.Result = DiffMissing
		return c, nil
	}
	from, to := c.Common()
	left, right := newCursor(fsys, *a, from, to, progress), newCursor(fsys, *b, from, to, func(int64) {})
	defer left.close()
	defer right.close()
	c.skipEqual(left, right)
	switch {
	case left.err != nil || right.err != nil:
		return c, cmp.Or(c.noteCorruption(c.A, left), c.noteCorruption(c.B, right))
	case left.record != nil || right.record != nil:
		c.Result, c.Offset = DiffRecord, min(left.offset(), right.offset())
		c.A.Record, c.B.Record = left.recordAt(c.Offset), right.recordAt(c.Offset)
	case c.A.hidden != nil || c.B.hidden != nil:
		c.noteHidden(c.B)
		c.noteHidden(c.A)
	case c.A.Start != c.B.Start || c.A.End != c.B.End:
		c.Result = DiffRange
	}
	return c, nil
}

// Common returns the offsets [from, to) that both logs cover. There are none if from >= to.
func (c *Comparison) Common() (from, to int64) {
	return max(c.A.Start, c.B.Start), min(c.A.End, c.B.End)
}

func diffSide(fsys vfs.FS, t *target.Target, cfg commitlog.Config, r Range) (*DiffSide, error) {
	if t == nil {
		return nil, nil
	}
	log, err := target.OpenLog(fsys, *t, cfg)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	from, to := r.Offsets(log)
	side := &DiffSide{Dir: t.Dir, Start: from, End: max(from, to)}
	side.span, err = scan.FindOffsetSpan(log, scan.Options{Range: r, OnCorruption: func(corruption error) error {
		side.hidden = cmp.Or(side.hidden, corruption)
		return nil
	}})
	return side, err
}

// narrowToTimeRange limits both sides to the union of their offsets for the time range, so that a record that is in the
// range on only one side shows up as a difference. A side may be nil.
func narrowToTimeRange(sides ...*DiffSide) {
	sides = slices.DeleteFunc(sides, func(s *DiffSide) bool { return s == nil })
	both := scan.EmptyOffsetSpan()
	for _, s := range sides {
		both.Include(s.span.From, s.span.To)
	}
	for _, s := range sides {
		if s.Start, s.End = max(s.Start, both.From), min(s.End, both.To); s.Start >= s.End {
			s.Start, s.End = 0, 0
		}
	}
}

func (c *Comparison) noteHidden(side *DiffSide) {
	if side.hidden == nil {
		return
	}
	c.Result, side.Corruption = DiffCorrupt, side.hidden.Error()
	if corruption := batchlog.AsCorruption(side.hidden); corruption != nil {
		c.Offset = corruption.Offset
	}
}

// skipEqual moves both cursors to the first records that differ, or to where one of them ends.
func (c *Comparison) skipEqual(left, right *cursor) {
	for {
		if left.atWholeBatch() && right.atWholeBatch() && bytes.Equal(left.batch, right.batch) {
			c.Equal += int64(left.header.Count)
			left.batch, right.batch = nil, nil
			continue
		}
		left.load()
		right.load()
		if left.record == nil || left.offset() != right.offset() {
			return
		}
		if c.Fields = differentFields(left, right); c.Fields != nil {
			return
		}
		c.Equal++
		left.step()
		right.step()
	}
}

// noteCorruption records the cursor's error in the comparison if it is corruption, and returns any other error.
func (c *Comparison) noteCorruption(side *DiffSide, at *cursor) error {
	if at.err == nil || !rawlog.IsCorruption(at.err) {
		return at.err
	}
	c.Result, c.Offset, side.Corruption = DiffCorrupt, at.readTo, at.err.Error()
	return nil
}

// differentFields returns the JSON names of the [Record] fields in which the current records differ.
func differentFields(left, right *cursor) (names []string) {
	same := func(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }
	check := func(name string, equal bool) {
		if !equal {
			names = append(names, name)
		}
	}
	check("timestamp", left.record.Timestamp == right.record.Timestamp)
	check("timestampType", left.header.TimestampType() == right.header.TimestampType())
	check("key", same(left.record.Key, right.record.Key))
	check("value", same(left.record.Value, right.record.Value))
	check("headers", slices.EqualFunc(left.record.Headers, right.record.Headers, func(a, b record.RecordHeader) bool {
		return bytes.Equal(a.Key, b.Key) && same(a.Value, b.Value)
	}))
	check("leaderEpoch", left.header.LeaderEpoch == right.header.LeaderEpoch)
	check("producerId", left.header.ProducerID == right.header.ProducerID)
	check("control", left.header.IsControl() == right.header.IsControl())
	check("transactional", left.header.IsTransactional() == right.header.IsTransactional())
	return names
}
