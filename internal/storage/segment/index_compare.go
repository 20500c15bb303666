package segment

import (
	"cmp"
	"fmt"

	"tidemark/internal/storage/index"
	"tidemark/internal/storage/index/summary"
	"tidemark/record"
)

// compare reads all headers of the log, up to sizeToCheck, and compares every index entry with them. It returns the
// first problem of the offset or time index and the first problem of the transaction index; "" means none. The caller
// holds checkMu.
func (s *Segment) compare() (problem, txnProblem string, err error) {
	size, active, err := s.sizeToCheck()
	if err != nil {
		return "", "", err
	}
	f := s.files()
	if err := f.checkPages(); err != nil {
		return "", "", err
	}
	c := comparison{s: s, largest: s.noLargest()}
	if err := c.attach(f.offsets, f.times); err != nil {
		return "", "", err
	}
	txns, err := s.startTxnCheck()
	if err != nil {
		return "", "", err
	}
	cold := s.coldPagesOfCheck()
	defer cold.Release()
	draft := s.draftSummary(size)
	sc := s.scan(0, size, scanOptions{gaps: true, whole: true, skipCorruption: true})
	defer sc.close()
	for sc.next() {
		cold.ReleaseBefore(sc.Pos())
		if draft != nil {
			draft.Add(summary.BatchOf(sc.Header(), sc.Pos()))
		}
		if problem, err = c.batch(sc.Header(), sc.Pos()); problem != "" || err != nil {
			return problem, "", err
		}
		if err := txns.batch(&sc); err != nil {
			return "", "", err
		}
	}
	if err := sc.ioErr(); err != nil {
		return "", "", err
	}
	if draft != nil {
		if err := s.adoptSummary(draft, size); err != nil {
			return "", "", err
		}
	}
	if active {
		return c.endOfActive(sc.offsetAfterLast(), size), txns.problem, nil
	}
	return c.endOfInactive(), txns.problem, nil
}

// checkPages reads the offset and time index from the disk. They then have checksums of all pages, which keep the
// result of a comparison valid.
func (x *indexSet) checkPages() error {
	var o index.CheckOptions
	return cmp.Or(ignoreOversized(x.offsets.Check(o)), ignoreOversized(x.times.Check(o)))
}

// comparison walks the offset and time index alongside the batches of the log. Its checks return a problem, or "".
type comparison struct {
	s          *Segment
	offsets    cursor[index.OffsetEntry]
	times      cursor[index.TimeEntry]
	largest    index.TimeEntry // largest timestamp of the batches so far
	needsEntry bool            // a batch began after the first index interval
	overflow   bool            // a batch had an offset that no entry can store, so entries may be missing
}

// attach starts or continues the comparison with these indexes.
func (c *comparison) attach(offsets *index.OffsetIndex, times *index.TimeIndex) error {
	if err := c.offsets.attach(offsets.Len, offsets.Entry); err != nil {
		return err
	}
	return c.times.attach(times.Len, times.Entry)
}

// batch checks the entries up to the next batch of the log.
func (c *comparison) batch(h record.Header, pos int64) (string, error) {
	c.needsEntry = c.needsEntry || pos > c.s.cfg.IndexIntervalBytes
	c.overflow = c.overflow || !c.s.CanHold(h.LastOffset)
	c.largest = larger(c.largest, h.MaxTimestamp, h.LastOffset)
	for c.offsets.more() && c.offsets.entry.Pos <= pos {
		if c.offsets.entry.Pos < pos {
			return wrongOffsetEntry(c.offsets.entry), nil
		}
		if problem := offsetEntryProblem(c.offsets.entry, h); problem != "" {
			return problem, nil
		}
		if err := c.offsets.advance(); err != nil {
			return "", err
		}
	}
	for c.times.more() && c.times.entry.Offset <= h.LastOffset {
		e := c.times.entry
		// The entry must point into this batch, which must be the first one with the largest timestamp so far.
		pointsIntoGap := h.Magic >= 2 && e.Offset < h.BaseOffset
		if pointsIntoGap || e.Timestamp != c.largest.Timestamp || h.LastOffset != c.largest.Offset {
			return fmt.Sprintf("time index entry (%d, %d) does not point at the first batch with the running maximum %d",
				e.Timestamp, e.Offset, c.largest.Timestamp), nil
		}
		if err := c.times.advance(); err != nil {
			return "", err
		}
	}
	return "", nil
}

// endOfInactive checks that no entry is left over or missing after the last batch.
func (c *comparison) endOfInactive() string {
	switch {
	case c.offsets.more():
		e := c.offsets.entry
		return fmt.Sprintf("offset index entry (%d, %d) lies past the end of the log", e.Offset, e.Pos)
	case c.times.more():
		e := c.times.entry
		return fmt.Sprintf("time index entry (%d, %d) lies past the end of the log", e.Timestamp, e.Offset)
	case c.offsets.n == 0 && c.needsEntry && !c.overflow:
		return reasonEmpty
	case c.times.n == 0 && c.largest.Timestamp >= 0 && !c.overflow,
		c.times.n > 0 && c.times.entry.Timestamp != c.largest.Timestamp && !c.overflow:
		return fmt.Sprintf("the largest timestamp %d is missing in the time index", c.largest.Timestamp)
	}
	return ""
}

// endOfActive checks that the remaining entries belong to batches that this process appended, which start at the given
// offset and position.
func (c *comparison) endOfActive(next, size int64) string {
	switch {
	case c.offsets.more() && c.offsets.entry.Pos < size:
		return wrongOffsetEntry(c.offsets.entry)
	case c.times.more() && c.times.entry.Offset < next:
		return wrongTimeEntry(c.times.entry)
	}
	return ""
}

// offsetEntryProblem compares an entry with the batch at its position. A larger offset is legal; see
// confirmInexact.
func offsetEntryProblem(e index.OffsetEntry, h record.Header) string {
	switch {
	case e.Offset >= h.LastOffset:
		return ""
	case CanEndEarly(h, e.Offset):
		return reasonRetained
	}
	return wrongOffsetEntry(e)
}

// CanEndEarly reports whether compaction may have left a batch with its last record at offset, before the last offset
// in its header. The cleaner of Kafka up to 3.9.0 writes that record's offset into the offset index.
//
// For example, a batch with the offsets 10 to 19 that has kept 3 records can end at any offset from 12 on.
func CanEndEarly(h record.Header, offset int64) bool {
	return h.Magic >= 2 && h.Count > 0 && h.BaseOffset+int64(h.Count)-1 <= offset && offset < h.LastOffset
}

func wrongOffsetEntry(e index.OffsetEntry) string {
	return fmt.Sprintf("offset index entry (%d, %d) does not point at a batch with that offset", e.Offset, e.Pos)
}

func wrongTimeEntry(e index.TimeEntry) string {
	return fmt.Sprintf("time index entry (%d, %d) does not match any batch", e.Timestamp, e.Offset)
}

// cursor iterates over the entries of an index.
type cursor[E any] struct {
	read  func(int) (E, error)
	i, n  int // the index of the current entry, and the number of entries
	entry E   // entry i or, once i has reached n, the last entry
}

// more reports whether an entry is left to be compared.
func (c *cursor[E]) more() bool { return c.i < c.n }

// attach keeps the cursor's place, so that an index can be closed and opened again in between.
func (c *cursor[E]) attach(length func() (int, error), read func(int) (E, error)) error {
	n, err := length()
	if err != nil {
		return err
	}
	c.n = n
	c.read = read
	if c.i < n {
		c.entry, err = read(c.i)
	}
	return err
}

func (c *cursor[E]) advance() (err error) {
	c.i++
	if c.more() {
		c.entry, err = c.read(c.i)
	}
	return err
}
