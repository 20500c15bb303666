package commitlog

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"sort"

	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/search/filter"
	"tidemark/test/harness/must"
)

// What one lookup may read, besides the batch of its result and the batch in which the log starts. If the log starts
// within an earlier segment than that of the result, and one of them is too small for a summary, each has its own
// bound.
const (
	boundLogBytes     = 64 << 10
	boundIndexBytes   = 2 * firstWindowPages * 4096 // besides later windows, with no page in the cache
	boundSummaryBytes = 4 * 4096
)

// readAheadBytes is the most that a scan within those bounds reads twice when it starts again.
const readAheadBytes = boundLogBytes / 2

// firstUses is the number of lookups that may read more of a segment that the process did not write: one checks the
// ends of its indexes, one compares them with the log, and one builds the summary.
const firstUses = 3

// history is what the test has done to a segment. It decides which lookups are exempt from the bounds.
type history struct {
	// unclean is set unless one process wrote the whole segment, and the seal and summary that it stored are intact. A
	// later process has no first uses of a clean segment.
	unclean bool
	// loose is set unless the summary knows the smallest timestamp of each block.
	loose bool
	// exempt is the number of lookups that may still exceed the bounds in this segment.
	exempt int
	// unopened lets one lookup exceed the bound of the indexes, to match them with the seal.
	unopened bool
}

// histories is keyed by base offset.
type histories map[int64]*history

func (h histories) of(base int64) *history {
	if h[base] == nil {
		h[base] = new(history)
	}
	return h[base]
}

// inherit sets the exemptions of a new process. The last segment has no seal.
func (h histories) inherit(segments []scannedSegment) {
	for i, s := range segments {
		one := h.of(s.base)
		one.exempt, one.unopened = 0, true
		if one.unclean || i == len(segments)-1 {
			one.exempt = firstUses + s.corruptions // a lookup that meets corruption searches for its end
		}
	}
}

// charge checks what one lookup has read. If that is too much, it uses up exemptions, the most useful one first.
func (h histories) charge(read map[int64]bytesRead, due int64) error {
	left := maps.Clone(read)
	for {
		var sum bytesRead
		for base, r := range left {
			if one := h.of(base); one.unopened && r.index > 0 {
				one.unopened, r = false, bytesRead{log: r.log}
				left[base] = r
			}
			sum.log += r.log
			sum.index += r.index - r.laterWindows
			sum.summary += r.summary
		}
		if sum.log <= boundLogBytes+due && sum.index <= boundIndexBytes && sum.summary <= boundSummaryBytes {
			return nil
		}
		worst, most := int64(0), int64(0)
		for _, base := range slices.Sorted(maps.Keys(left)) {
			if r := left[base]; h.of(base).exempt > 0 && r.log+r.index+r.summary > most {
				worst, most = base, r.log+r.index+r.summary
			}
		}
		if most == 0 {
			return fmt.Errorf("read %+v, of which %+v is not exempt; %d bytes more than the bound were due", read, left, due)
		}
		h.of(worst).exempt--
		delete(left, worst)
	}
}

// lookup is a query and its result.
type lookup struct {
	max      bool // MaxTimestamp, and not OffsetForTime
	ts, upTo int64
	end      int64 // of the log, before the query
	found    TimestampOffset
	ok       bool
	err      error
	read     map[int64]bytesRead
}

func (q lookup) String() string {
	if q.max {
		return fmt.Sprintf("MaxTimestamp(%d) = %+v, %v, %v", q.upTo, q.found, q.ok, q.err)
	}
	return fmt.Sprintf("OffsetForTime(%d, %d) = %+v, %v, %v", q.ts, q.upTo, q.found, q.ok, q.err)
}

func (m *lookupModel) ask(r *Reader, q lookup) lookup {
	m.meter.take()
	q.end = r.EndOffset()
	if q.max {
		q.found, q.ok, q.err = r.MaxTimestamp(q.upTo)
	} else {
		q.found, q.ok, q.err = r.OffsetForTime(q.ts, q.upTo, nil)
	}
	q.read = m.meter.take()
	return q
}

// checkLookup compares a result with the scan, and the bytes read with the bounds. Without histories it ignores the
// bytes.
func (m *lookupModel) checkLookup(q lookup, start int64, h histories) {
	m.t.Helper()
	ts := q.ts
	if q.max {
		if stored, ok := m.truth.first(m.truth.largest(q.end), 0); ok && stored.offset < start {
			h = nil // the search among the remaining records makes several lookups
		}
		// A record that is appended meanwhile may count too, and lies above upTo.
		ts = m.truth.largestFrom(start, q.end)
		if ts < 0 || !q.ok && m.truth.largestFrom(start, math.MaxInt64) > ts {
			must.Succeed(m.t, q.err)
			return
		}
	}
	want, ok := m.truth.first(ts, start)
	if ok = ok && want.offset < q.upTo; q.err != nil || q.ok != ok ||
		ok && (q.found.Offset != want.offset || q.found.Timestamp != want.ts) {
		m.t.Fatalf("%v; a scan from %d finds %+v, %v", q, start, want, ok)
	}
	if h == nil {
		return
	}
	due := want.batchBytes + m.truth.cutBatchBytes(start)
	base := m.truth.segmentOf(start)
	if !q.max && base != want.segment && base < start && (m.truth.isSmall(base) || m.truth.isSmall(want.segment)) {
		due += min(q.read[base].log, boundLogBytes) // a deleted record has led into this segment, in vain
	}
	for _, s := range m.truth.segments {
		if q.read[s.base].log > 0 {
			due += int64(s.corruptions) * readAheadBytes
			due += s.beforeOlderMagic // only their checksums rule out that their lengths are corrupt
		}
	}
	if q.max {
		due += readAheadBytes // a short scan decides whether to start from the index or from the summary
	}
	due += m.replayedBytes(q, h)
	if err := h.charge(q.read, due); err != nil {
		m.t.Fatalf("%v, in segment %d, log start %d: %v", q, want.segment, start, err)
	}
}

// replayedBytes returns what a first use of a segment may have read of earlier ones. Only the producer state shows that
// an abort marker needs no index entry, and without a snapshot, that state comes from the earlier segments.
func (m *lookupModel) replayedBytes(q lookup, h histories) (bytes int64) {
	for i, s := range slices.Backward(m.truth.segments) {
		firstUse := q.read[s.base].log > 0 && h.of(s.base).exempt > 0
		if firstUse && m.readFile(producerstate.SnapshotName(s.base)) == nil && m.truth.endsEmptyTransaction(i) {
			for _, earlier := range m.truth.segments[:i] {
				bytes += min(q.read[earlier.base].log, earlier.size)
			}
			break
		}
	}
	return bytes
}

// someTime returns a time at which a result is likely to change, or one outside the log.
func (m *lookupModel) someTime() int64 {
	s := pick(m.rng, m.truth.segments...)
	if len(s.batches) == 0 || m.rng.IntN(20) == 0 {
		return pick[int64](m.rng, 0, 1, math.MaxInt64)
	}
	b := pick(m.rng, s.batches...)
	ts := pick(m.rng, b.rows...).ts
	if m.rng.IntN(3) == 0 { // the next step of the running maximum may be far away
		ts = m.truth.largest(b.last + 1)
	}
	return max(ts+pick[int64](m.rng, -1, 0, 0, 1, 1), 0)
}

func (m *lookupModel) someOffset(r *Reader) int64 {
	return r.StartOffset() + m.rng.Int64N(max(r.EndOffset()-r.StartOffset(), 0)+1)
}

// examine runs some queries of each kind.
func (m *lookupModel) examine(r *Reader, h histories) {
	m.t.Helper()
	for range 24 {
		q := lookup{max: m.rng.IntN(12) == 0, ts: m.someTime(), upTo: r.EndOffset()}
		if m.rng.IntN(8) == 0 {
			q.upTo = m.someOffset(r)
		}
		m.checkLookup(m.ask(r, q), r.StartOffset(), h)
	}
	for range m.rng.IntN(3) {
		q := timeSpan{earliest: m.someTime(), from: r.StartOffset(), to: r.EndOffset(), skipMarkers: m.rng.IntN(3) > 0}
		q.latest = max(q.earliest, q.earliest+pick[int64](m.rng, 0, 500, minuteMs, dayMs))
		switch m.rng.IntN(8) {
		case 0:
			q.earliest = math.MinInt64
		case 1:
			q.latest = math.MaxInt64
		case 2:
			q.from, q.to = m.someOffset(r), m.someOffset(r)
		}
		if err := m.checkSpan(r, q, h); err != nil {
			m.t.Fatalf("EachCandidate%+v: %v", q, err)
		}
	}
}

type timeSpan struct {
	earliest, latest, from, to int64
	skipMarkers                bool
}

func (q timeSpan) skips(b scannedBatch) bool { return q.skipMarkers && b.marker }

func (q timeSpan) holds(r row) bool {
	return q.earliest <= r.ts && r.ts <= q.latest && q.from <= r.offset && r.offset < q.to
}

// checkSpan checks that the stretches are in order and hold every record of the span.
func (m *lookupModel) checkSpan(r *Reader, q timeSpan, h histories) error {
	var stretches []Stretch
	f := filter.Filter{From: q.from, To: q.to, Earliest: q.earliest, Latest: q.latest, SkipMarkers: q.skipMarkers}
	_, err := r.EachCandidate(CandidateQuery{Filter: f}, func(s Stretch) error {
		if n := len(stretches) - 1; n >= 0 &&
			(s.Segment < stretches[n].Segment || s.Segment == stretches[n].Segment && s.Pos < stretches[n].End) {
			return fmt.Errorf("%+v follows %+v", s, stretches[n])
		}
		stretches = append(stretches, s)
		return nil
	})
	if err != nil {
		return err
	}
	for _, s := range m.truth.segments {
		rest := s.batches
		for ; len(stretches) > 0 && stretches[0].Segment == s.base; stretches = stretches[1:] {
			one := stretches[0]
			i := sort.Search(len(rest), func(i int) bool { return rest[i].pos >= one.Pos })
			n := sort.Search(len(rest), func(i int) bool { return rest[i].pos >= one.End })
			if err := s.checkStretch(one, rest[i:n], q, !h.of(s.base).loose); err != nil {
				return fmt.Errorf("%+v: %w", one, err)
			}
			if err := q.missesAll(rest[:i]); err != nil {
				return err
			}
			rest = rest[n:]
		}
		if err := q.missesAll(rest); err != nil {
			return err
		}
	}
	if len(stretches) > 0 {
		return fmt.Errorf("%+v is in no segment", stretches[0])
	}
	return nil
}

func (q timeSpan) missesAll(batches []scannedBatch) error {
	for _, b := range batches {
		if i := slices.IndexFunc(b.rows, q.holds); i >= 0 && !q.skips(b) {
			return fmt.Errorf("no stretch has the record %+v at position %d", b.rows[i], b.pos)
		}
	}
	return nil
}

// checkStretch checks the limits of a stretch against the batches that begin in it.
func (s scannedSegment) checkStretch(one Stretch, batches []scannedBatch, q timeSpan, tight bool) error {
	if len(batches) == 0 {
		return nil
	}
	first, last := batches[0], batches[len(batches)-1]
	if s.corruptions == 0 && first.pos != one.Pos || last.pos+last.size > one.End {
		return fmt.Errorf("its batches lie in [%d, %d)", first.pos, last.pos+last.size)
	}
	for _, b := range batches {
		for _, r := range b.rows {
			if q.holds(r) && !q.skips(b) && (r.offset < one.From || r.offset >= one.To) {
				return fmt.Errorf("it has the record %+v", r)
			}
		}
	}
	if !tight || last.pos+last.size <= boundLogBytes { // a small segment has no summary
		return nil
	}
	checked := int64(math.MinInt32)
	for _, b := range batches {
		if b.pos < checked+4096 {
			continue
		}
		checked = b.pos
		if !s.nearSpan(b, q, false) && (q.skipMarkers || !s.nearSpan(b, q, true)) {
			return fmt.Errorf("no timestamps near position %d overlap the span", b.pos)
		}
	}
	return nil
}

// nearSpan reports whether the range of the timestamps within two blocks of a batch overlaps the span. That bounds
// the bytes that a search reads. Data and markers each have their own range.
func (s scannedSegment) nearSpan(b scannedBatch, q timeSpan, markers bool) bool {
	const near = 32 << 10
	i := sort.Search(len(s.batches), func(i int) bool { return s.batches[i].pos+s.batches[i].size > b.pos-near })
	smallest, largest := int64(math.MaxInt64), int64(math.MinInt64)
	for ; i < len(s.batches) && s.batches[i].pos < b.pos+b.size+near; i++ {
		if s.batches[i].marker == markers {
			smallest, largest = min(smallest, s.batches[i].smallest), max(largest, s.batches[i].largest)
		}
	}
	return smallest <= q.latest && largest >= q.earliest
}
