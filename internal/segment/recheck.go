package segment

import (
	"errors"
	"io/fs"

	"tidemark/internal/index"
	"tidemark/internal/layout"
)

// Recheck reads a segment that takes no more appends as if nothing was known of it: every batch, and every entry of the
// offset and time index, from their files. It finds what changed on the disk since the segment was proven. One reading
// is made in steps; only one goroutine may use it.
type Recheck struct {
	s     *Segment
	pos   int64 // what lies before was read
	next  int64 // the least offset that the next batch may have
	held  comparison
	txns  *txnCheck
	wrong string // what is wrong with the offset or time index
}

// recheckPages bounds the index pages that a step keeps: its own, for the shared ones may be older than the disk's.
const recheckPages = 64 << 10

// Recheck begins a new reading.
func (s *Segment) Recheck() *Recheck {
	return &Recheck{s: s, next: s.base, held: comparison{s: s, max: index.TimeEntry{Timestamp: -1, Offset: s.base}}}
}

// Segment is the one that is read.
func (r *Recheck) Segment() *Segment { return r.s }

// Step reads about budget bytes and returns how many it read. When done is true, damage is noted, indexes that were
// wrong are rebuilt, and [Segment.Seal] tells the present state. Errors are the disk's.
func (r *Recheck) Step(budget int64) (read int64, done bool, err error) {
	size, err := r.s.Size()
	if err != nil {
		return 0, false, err
	}
	if r.txns == nil {
		if r.txns, err = r.s.startTxnCheck(); err != nil {
			return 0, false, err
		}
	}
	closeIndexes, err := r.openIndexes()
	if err != nil {
		return 0, false, err
	}
	defer closeIndexes()
	from := r.pos
	ended, err := r.scan(min(from+max(budget, 1), size), size)
	if err != nil || !ended {
		return r.pos - from, false, err
	}
	return max(size, from) - from, true, r.finish(size)
}

// openIndexes has the comparison read the index files; an index that cannot be compared is noted as wrong.
func (r *Recheck) openIndexes() (closeAll func(), err error) {
	if r.wrong != "" {
		return func() {}, nil
	}
	pages := index.NewCache(recheckPages)
	options := func(suffix string) index.Options {
		return index.Options{Files: r.s.env.Files, Pages: pages, Name: r.s.path(suffix), BaseOffset: r.s.base, ReadOnly: true}
	}
	offsets, times := index.OpenOffsetIndex(options(layout.OffsetIndex)), index.OpenTimeIndex(options(layout.TimeIndex))
	closeAll = func() {
		_ = offsets.Close() // nothing was written
		_ = times.Close()
	}
	if err = r.held.offsets.resume(offsets.Len, offsets.Entry); err == nil {
		err = r.held.times.resume(times.Len, times.Entry)
	}
	if err = r.blameIndex(err); err != nil {
		closeAll()
		return nil, err
	}
	return closeAll, nil
}

// resume goes on with an index that was opened again.
func (c *cursor[E]) resume(length func() (int, error), entry func(int) (E, error)) error {
	n, err := length()
	if err != nil {
		return err
	}
	c.n, c.entry = n, entry
	if c.i < n {
		c.e, err = entry(c.i)
	}
	return err
}

// blameIndex takes an error that tells of a damaged or missing index for a finding; others it returns.
func (r *Recheck) blameIndex(err error) error {
	if err != nil && (errors.As(err, new(*index.CorruptError)) || errors.Is(err, fs.ErrNotExist)) {
		r.wrong = err.Error()
		return nil
	}
	return err
}

// scan goes on up to the first batch that ends at or behind a position; ended says that no batch follows.
func (r *Recheck) scan(upTo, size int64) (ended bool, err error) {
	sc := r.s.scan(r.pos, size, scanOptions{checksums: true, gaps: true})
	defer sc.close()
	sc.Expect(r.next)
	for sc.next() {
		if r.wrong == "" {
			wrong, err := r.held.batch(sc.Header(), sc.Pos())
			if err = r.blameIndex(err); err != nil {
				return false, err
			}
			if wrong != "" {
				r.wrong = wrong
			}
		}
		if err := r.txns.batch(&sc); err != nil {
			return false, err
		}
		if r.pos, r.next = sc.End(), sc.Header().NextOffset(); r.pos >= upTo && r.pos < size {
			return false, nil
		}
	}
	return true, sc.ioErr()
}

func (r *Recheck) finish(size int64) error {
	s := r.s
	s.checkMu.Lock()
	defer s.checkMu.Unlock()
	s.noteProven(0, max(size, 1))
	if r.wrong == "" {
		r.wrong = r.held.atClose()
	}
	if r.wrong != "" {
		return s.rebuildLocked(r.wrong)
	}
	return s.settle(r.txns.doubt)
}
