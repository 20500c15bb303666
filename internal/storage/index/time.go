package index

import (
	"encoding/binary"
	"fmt"
)

// TimeEntrySize is the size in bytes of an entry of a time index.
const TimeEntrySize = 12

// NoTimestamp is the timestamp of records that have none.
const NoTimestamp = -1

// TimeEntry means that every record of the segment with a timestamp greater than Timestamp has an offset greater than
// Offset.
type TimeEntry struct {
	Timestamp int64 // ms
	Offset    int64 // absolute
}

// Entry of a time index:
//
//	 0       8     12
//	+-------+------+
//	| ts    | rel  |   ts in ms, int64; rel = offset - base offset of the segment, int32
//	+-------+------+
func (TimeEntry) decode(b []byte, baseOffset int64) TimeEntry {
	return TimeEntry{
		Timestamp: int64(binary.BigEndian.Uint64(b)),
		Offset:    baseOffset + int64(int32(binary.BigEndian.Uint32(b[8:]))),
	}
}

func (e TimeEntry) encode(b []byte, baseOffset int64) {
	binary.BigEndian.PutUint64(b, uint64(e.Timestamp))
	binary.BigEndian.PutUint32(b[8:], uint32(e.Offset-baseOffset))
}

func timestampOf(e TimeEntry) int64  { return e.Timestamp }
func timeOffsetOf(e TimeEntry) int64 { return e.Offset }

// TimeIndex maps timestamps to offsets of one segment (".timeindex").
//
// Each entry is a sample of the running maximum: the largest timestamp so far, and the last offset of the first batch
// that has it. A sample is taken with each offset index entry, and when the segment rolls or closes, but is stored only
// if the maximum has increased. The timestamps of the entries therefore strictly increase, even if those of the records
// do not.
type TimeIndex struct{ preallocatedTable[TimeEntry] }

// OpenTimeIndex returns a time index without doing I/O. The first use creates a missing file at full size.
func OpenTimeIndex(o Options) *TimeIndex {
	x := &TimeIndex{}
	x.init(o, TimeEntrySize, true)
	x.before = TimeEntry{Timestamp: Unknown, Offset: o.BaseOffset}
	if r := o.Remote; r != nil {
		x.before.Timestamp, x.after = r.Earliest, TimeEntry{Timestamp: r.Latest, Offset: r.NextOffset}
	}
	return x
}

// Append adds an entry if ts exceeds the last timestamp, which is NoTimestamp in an empty index. It reports whether it
// added one.
//
// The last slot is reserved for the closing entry, for which the caller sets final. Append returns ErrFull, an
// *OrderError if ts or offset is below that of the last entry, or a *RangeError if offset does not fit.
func (x *TimeIndex) Append(ts, offset int64, final bool) (written bool, err error) {
	if written, err = x.Buffer(ts, offset, final); err == nil {
		err = x.WriteBuffered()
	}
	return written && err == nil, err
}

// Buffer is like Append, but may keep the entry in memory until WriteBuffered or another change to the index.
func (x *TimeIndex) Buffer(ts, offset int64, final bool) (added bool, err error) {
	err = x.extend(func(s state[TimeEntry]) error {
		if !final && x.isFull(s) {
			return ErrFull
		}
		if s.n > 0 && offset < s.last.Offset {
			return &OrderError{Name: x.Name(), What: "offset", Got: offset, Last: s.last.Offset}
		}
		if s.n > 0 && ts < s.last.Timestamp {
			return &OrderError{Name: x.Name(), What: "timestamp", Got: ts, Last: s.last.Timestamp}
		}
		if ts <= x.lastEntry(s).Timestamp {
			return nil
		}
		if !x.CanHold(offset) {
			return &RangeError{Name: x.Name(), What: "offset", Got: offset, BaseOffset: x.o.BaseOffset}
		}
		if s.n >= x.capacity(s) {
			return ErrFull
		}
		added = true
		x.buffer(TimeEntry{Timestamp: ts, Offset: offset})
		return nil
	})
	return added && err == nil, err
}

// lastEntry returns (NoTimestamp, base offset) for an empty index.
func (x *TimeIndex) lastEntry(s state[TimeEntry]) TimeEntry {
	if s.n == 0 {
		return TimeEntry{Timestamp: NoTimestamp, Offset: x.o.BaseOffset}
	}
	return s.last
}

func (x *TimeIndex) isFull(s state[TimeEntry]) bool { return s.n >= x.capacity(s)-1 }

// LookupInOrder returns the last entry at or below ts. All batches before the one that it points to are older than ts.
// If there is no such entry, ok is false and e is (NoTimestamp, base offset).
//
// It returns a *CorruptError if the entry's offset exceeds that of its successor. The log cannot always reveal that
// fault, because a later batch may have the same timestamp.
//
// The hint helps to find the entry's offset in the offset index. That index got an entry whenever this one did, so it
// has at least as many on either side.
func (x *TimeIndex) LookupInOrder(ts int64) (e TimeEntry, hint Hint, ok bool, err error) {
	const margin = 16 // for closing entries, and for searches of nearby offsets
	err = x.read(func(s state[TimeEntry]) error {
		e, hint = TimeEntry{Timestamp: NoTimestamp, Offset: x.o.BaseOffset}, Hint{}
		lo, hi, err := x.search(s, timestampOf, ts, Hint{})
		if ok = err == nil && lo.i >= 0; !ok {
			return err
		}
		e, hint = lo.entry, Hint{before: lo.i - margin, after: s.n - hi.i - margin}
		if hi.i < s.n && e.Offset > hi.entry.Offset {
			return &CorruptError{Name: x.Name(), Entry: lo.i, Kind: NotIncreasing,
				Reason: fmt.Sprintf("%v before %v", e, hi.entry)}
		}
		return nil
	})
	return e, hint, ok && err == nil, err
}

// Before returns the last entry whose offset is below the given one. If there is none, ok is false and e is
// (NoTimestamp, base offset).
func (x *TimeIndex) Before(offset int64) (e TimeEntry, ok bool, err error) {
	if e, ok, err = x.floor(timeOffsetOf, offset-1, Hint{}); !ok {
		e = TimeEntry{Timestamp: NoTimestamp, Offset: x.o.BaseOffset}
	}
	return e, ok, err
}

// After returns the first entry above ts.
func (x *TimeIndex) After(ts int64) (e TimeEntry, ok bool, err error) {
	return x.higher(timestampOf, ts)
}

// Entry reads entry i, counted from 0.
func (x *TimeIndex) Entry(i int) (TimeEntry, error) { return x.entryAt(i) }

// Last returns the last entry. If there is none, ok is false and e is (NoTimestamp, base offset).
func (x *TimeIndex) Last() (e TimeEntry, ok bool, err error) {
	s, err := x.load()
	if err != nil || s.n == 0 {
		return x.lastEntry(s), false, err
	}
	e, err = x.lastOf(s)
	return e, err == nil, err
}

// IsFull reports whether the segment must roll because only the slot for the closing entry is left. A trimmed index is
// full until Grow.
func (x *TimeIndex) IsFull() (bool, error) {
	s, err := x.load()
	return x.isFull(s), err
}

// Truncate drops the entries at or above offset.
func (x *TimeIndex) Truncate(offset int64) error { return x.truncate(timeOffsetOf, offset) }
