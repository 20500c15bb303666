package segment

import (
	"tidemark/internal/storage/format/batchlog"
	"tidemark/record"
)

func (sc *scanner) skipKnownCorruption() bool {
	list := sc.s.knownCorruption()
	if len(list) == 0 || !sc.opts.skipCorruption || sc.Err() != nil || sc.End() >= sc.end {
		return false
	}
	c, known := list.at(sc.End())
	if known {
		sc.resumeAfter(c)
	}
	return known
}

func (sc *scanner) resumeAfter(c Corruption) {
	sc.Resume(c.End, sc.end)
	if c.To != batchlog.NoLimit {
		sc.Expect(c.To)
	}
}

// skipNewCorruption measures and records the corruption at which the reader stopped. It reports whether a good batch
// follows.
func (sc *scanner) skipNewCorruption() (bool, error) {
	search, err := sc.prepareSearch()
	if err != nil {
		return false, err
	}
	s := sc.s
	c := Corruption{Pos: sc.End(), From: search.Offsets.From, Err: batchlog.AsCorruption(sc.Err())}
	for {
		next, found, err := search.After(c.Pos)
		if found {
			c.End = next.Pos
			c.To = s.firstOffset(next.Header, next.Pos, c.From)
			s.recordCorruption(c)
			sc.resumeAfter(c)
			return true, nil
		}
		if err != nil || sc.opts.mayBeTorn {
			return false, err
		}
		// No good batch follows, so the corruption reaches the end of the segment.
		c.End = sc.end
		c.To = search.Offsets.Limit
		if written, active := s.writtenEnd(); active {
			c.To = written.next
			if written.pos > sc.end {
				// A batch that was appended meanwhile may end the corruption.
				sc.end = written.pos
				search.End = written.pos
				continue
			}
		}
		s.recordCorruption(c)
		return false, nil
	}
}

// prepareSearch returns the search for the first good batch after the corruption at which the reader stopped.
func (sc *scanner) prepareSearch() (search batchlog.Search, err error) {
	if err := sc.LocateCorruption(); err != nil {
		return search, err
	}
	search = sc.Search()
	if !sc.opts.noIndex {
		search.Index = sc.s.entryAfter
	}
	if _, exact := sc.NextOffset(); !exact {
		search.Offsets.From, err = sc.s.nextOffsetAt(sc.End())
	}
	return search, err
}

// entryAfter implements batchlog.Search.Index. If the index cannot be read, the search does without it.
func (s *Segment) entryAfter(after int64) (pos, lastOffset int64, ok bool) {
	e, found, err := s.files().offsets.LookupEnd(after + 1)
	return e.Pos, e.Offset, found && err == nil
}

// nextOffsetAt returns the offset after the last batch that ends at or before pos. It reads every header up to there.
func (s *Segment) nextOffsetAt(pos int64) (int64, error) {
	sc := s.scan(0, pos, scanOptions{noIndex: true, mayBeTorn: true, skipCorruption: true})
	defer sc.close()
	sc.readTo(pos)
	return sc.offsetAfterLast(), sc.ioErr()
}

// firstOffset returns the offset of the first record of the good batch at pos. A compressed batch of magic 0 or 1 has
// only its last offset in the header, so it must be decoded. If that fails, it returns the given lower bound.
func (s *Segment) firstOffset(h record.Header, pos, lowest int64) int64 {
	if h.Magic >= 2 || h.Codec() == record.None {
		return h.BaseOffset
	}
	var sc record.Scanner
	sc.Reset(s.Log(), pos, pos+int64(h.SizeBytes))
	if !sc.Next() {
		return lowest
	}
	defer sc.Reserve(s.env.BatchMemory)()
	entry, err := sc.Batch()
	if err != nil {
		return lowest
	}
	it, err := record.NewIterator(entry, s.env.decodeOptions())
	if err != nil {
		return lowest
	}
	defer it.Close()
	if !it.Next() {
		return lowest
	}
	return max(it.Record().Offset, lowest)
}
