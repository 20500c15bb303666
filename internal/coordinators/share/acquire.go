package share

import (
	"slices"

	"tidemark/internal/coordinators/share/sharestate"
)

// AcquireRequest describes the records that a member asks for.
type AcquireRequest struct {
	Member     string
	MaxRecords int64
	// Exact makes MaxRecords a strict limit (record_limit). Otherwise the member gets whole batches (batch_optimized).
	Exact bool
	// BatchSize is the number of records after which the next log batch starts a new in-flight batch. Exact ignores it.
	BatchSize int64
}

// Range is a range of acquired records.
type Range struct {
	First, Last int64
	Count       int16 // delivery count, including this delivery
}

// acquisition is the state of one call of Acquire.
type acquisition struct {
	AcquireRequest
	p       *Partition
	read    *BatchReader
	limit   int16 // delivery count limit
	expires int64
	left    int64 // number of records that the member may still acquire
	ranges  []Range
}

// Acquire locks available records of a read for a member, and returns them in ascending order. The ranges can include
// offsets without a record for the member, such as markers; it acknowledges those as gaps.
func (p *Partition) Acquire(d AcquireRequest, read *BatchReader, c Config, nowMs int64) []Range {
	if d.MaxRecords <= 0 || read.reach(p.start) < p.start {
		return nil
	}
	end, ceiling := p.End(), int64(never)
	a := acquisition{AcquireRequest: d, p: p, read: read, limit: c.DeliveryLimit, expires: nowMs + c.LockMs,
		left: min(d.MaxRecords, c.MaxInFlight-(end-p.start))}
	if a.left <= 0 { // the in-flight limit is reached, so only redeliveries are possible
		a.left, ceiling = min(d.MaxRecords, end-read.Offset), end-1
	}
	base := read.batches[0].First
	if read.Offset < base { // compaction has removed the offsets below base
		p.archive(read.Offset, base-1, sharestate.Available)
		if p.unseen = max(p.unseen, base); p.unseen >= end {
			p.unseen = never
		}
	}
	a.walk(base, ceiling)
	if n := len(a.ranges); n > 0 && p.unseen != never {
		if p.unseen = a.ranges[n-1].Last + 1; p.unseen >= end {
			p.unseen = never
		}
	}
	return a.withoutAborted()
}

// walk acquires records between base and ceiling, from the in-flight batches and the gaps between them.
func (a *acquisition) walk(base, ceiling int64) {
	p := a.p
	at := max(base, p.start)
	for i := p.find(at); a.left > 0; i++ {
		if i == len(p.inFlight) {
			a.takeNew(i, at, ceiling)
			return
		}
		i += a.takeNew(i, max(at, p.unseen), p.inFlight[i].first-1)
		batch := &p.inFlight[i]
		if a.left <= 0 || a.read.reach(batch.first) < batch.first {
			return
		}
		a.takeAgain(batch, base, a.read.reach(batch.last))
		at = batch.last + 1
	}
}

// takeNew acquires records from first to at most last that are not in flight. It inserts their in-flight batches at
// index i, and returns how many it inserted.
func (a *acquisition) takeNew(i int, first, last int64) int {
	if first > last || a.read.reach(first) < first {
		return 0
	}
	last = min(last, a.read.roundUp(first+a.left-1))
	if i == 0 {
		a.p.start = first // the log has no records between the old and the new start offset
	}
	var added []inFlightBatch
	add := func(upTo int64) {
		added = append(added, newInFlightBatch(recordRange{first: first, last: upTo, delivery: sharestate.Available}))
		first = upTo + 1
	}
	for _, b := range a.read.batches {
		if !a.Exact && b.First <= last && b.First-first >= max(a.BatchSize, 1) {
			add(b.First - 1)
		}
	}
	add(last)
	for j := range added {
		batch := &added[j]
		if a.Exact && batch.runs[0].size() > a.left {
			batch.splitAt(batch.first + a.left)
			batch.split = true
		}
		a.lock(&batch.runs[0], false)
	}
	a.p.inFlight = slices.Insert(a.p.inFlight, i, added...)
	return len(added)
}

// lock acquires a run (consecutive records in the same state) for the member. If extend is set, the run may be merged
// into the previous range.
func (a *acquisition) lock(r *recordRange, extend bool) {
	r.delivery, r.member, r.expires = sharestate.Acquired, a.Member, a.expires
	r.count++
	a.left -= r.size()
	if n := len(a.ranges) - 1; extend && a.ranges[n].Last+1 == r.first && a.ranges[n].Count == r.count {
		a.ranges[n].Last = r.last
		return
	}
	a.ranges = append(a.ranges, Range{r.first, r.last, r.count})
}

// suspectThreshold returns the delivery count after which a record is suspected of crashing its consumers.
func (a *acquisition) suspectThreshold() int16 { return max(2, (a.limit+1)/2) }

// takeAgain acquires the available records of an in-flight batch from first to last. A member that gets suspect records
// gets nothing from other batches.
func (a *acquisition) takeAgain(batch *inFlightBatch, first, last int64) {
	most := int16(-1)
	for _, r := range batch.between(first, last) {
		if r.free() {
			most = max(most, r.count)
		}
	}
	throttled := most >= a.suspectThreshold()
	if most >= 0 && (!throttled || len(a.ranges) == 0) {
		batch.split = batch.split || throttled || !batch.within(first, last) || a.Exact && batch.last-batch.first >= a.left
		a.takeRuns(batch, batch.splitAt(first), last)
	}
	if throttled {
		a.left = 0
	}
}

// takeRuns acquires the available runs of an in-flight batch from index i up to the offset last. Each failed delivery
// of a suspect record halves the part of the batch that a member gets, and on its last attempt a record is delivered
// alone. This limits the number of good records that are archived together with a poison record.
func (a *acquisition) takeRuns(batch *inFlightBatch, i int, last int64) {
	var taken int64
	portion := int64(-1)
	for ; i < len(batch.runs) && batch.runs[i].first <= last; i++ {
		r := batch.runs[i]
		if !r.free() {
			continue
		}
		n, lastAttempt := r.size(), a.limit > 2 && r.count == a.limit-1
		if lastAttempt && taken > 0 {
			return
		}
		if portion < 0 && r.count >= a.suspectThreshold() {
			portion = max(1, (batch.last-batch.first+1)>>(r.count-a.suspectThreshold()+1))
		}
		if portion > taken {
			n = min(n, portion-taken)
		}
		if a.Exact {
			n = min(n, a.left)
		}
		if lastAttempt {
			n = 1
		}
		batch.splitAt(r.first + n)
		a.lock(&batch.runs[i], taken > 0)
		if taken += n; lastAttempt || taken == portion || a.Exact && a.left == 0 {
			return
		}
	}
}

// withoutAborted archives the acquired records of aborted transactions, and returns the other ones.
func (a *acquisition) withoutAborted() []Range {
	batches := a.read.batches
	if !slices.ContainsFunc(batches, func(b Batch) bool { return b.Aborted }) {
		return a.ranges
	}
	var kept []Range
	for _, r := range a.ranges {
		for len(batches) > 0 && batches[0].Last < r.First {
			batches = batches[1:]
		}
		for _, b := range batches {
			if b.First > r.Last {
				break
			}
			if !b.Aborted {
				continue
			}
			if r.First < b.First {
				kept = append(kept, Range{r.First, b.First - 1, r.Count})
			}
			a.p.archive(max(r.First, b.First), min(r.Last, b.Last), sharestate.Acquired)
			r.First = b.Last + 1
		}
		if r.First <= r.Last {
			kept = append(kept, r)
		}
	}
	return kept
}
