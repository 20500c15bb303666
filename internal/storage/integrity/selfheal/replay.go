package selfheal

import (
	"cmp"
	"context"
	"math"
	"slices"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/segment"
	"tidemark/record"
)

// replay derives the producer snapshots and transaction indexes of a restored log, in memory.
//
// Recovery and truncation skip corrupt batches. The producer state may then have missed a marker or the start of a
// transaction, and so have all later snapshots and transaction indexes. The replay therefore goes on until it agrees
// with a stored snapshot, which is usually the very next one.
type replay struct {
	*Restorer
	ctx       context.Context
	producers *producerstate.Manager
	states    []logview.SegmentState // one for each segment entered; the last one is the current segment
	markers   map[int64]int64        // offset of the last replayed marker, by producer id
	base      int64                  // of the current segment
	next      int64                  // offset after the last replayed batch
	abortEnd  int64                  // offset after the last replayed abort marker

	// The stored snapshots and indexes may know of batches that the replay cannot see. Those lie below these offsets.
	missingBelow int64 // the end of the last offsets that were deleted, compacted or given up
	remoteBelow  int64 // the local start of a tiered log, until a later snapshot has shown its open transactions

	skipped error // names a corrupt segment before the restored ones
	resume  int64 // base offset of the segment in which Advance continues
	done    bool  // the replay has stopped, and Advance adds nothing
}

func (p *replay) current() *logview.SegmentState { return &p.states[len(p.states)-1] }

// Advance implements [logview.Replay]. It also stops at a corrupt segment, whose own repair continues from there.
func (p *replay) Advance() ([]logview.SegmentState, *producerstate.Manager, error) {
	if p.done {
		return p.states, nil, nil
	}
	v, err := p.Log.Snapshot(logview.Range{From: p.resume, To: math.MaxInt64})
	if err != nil {
		return nil, nil, err
	}
	defer v.Release()
	i := v.Floor(p.resume)
	if i < 0 || v.Segments[i].BaseOffset() != p.resume {
		return nil, nil, logview.ErrChanged
	}
	for ; i < len(v.Segments); i++ {
		s := v.Segments[i]
		p.resume = s.BaseOffset()
		if p.resume != p.base { // otherwise the replay is already in this segment
			p.done = p.enter(s)
		}
		if !p.done {
			p.current().Segment = s // a roll recreates an empty active segment
			p.done, err = p.check(v, i)
		}
		if p.done || err != nil {
			return p.states, nil, err
		}
	}
	p.producers.SetEndOffset(v.End)
	return p.states, p.producers, nil
}

// enter begins a segment, and reports whether its stored snapshot is right. The first segment gets no new snapshot,
// because nothing is known about the batches before it.
func (p *replay) enter(s *segment.Segment) (agrees bool) {
	p.skipTo(s.BaseOffset())
	stored, found := p.readSnapshot(s.BaseOffset())
	state := logview.SegmentState{Segment: s}
	agrees = found && p.Reconcile(stored)
	if !agrees && (found || len(p.states) > 0) {
		state.Snapshot = producerstate.EncodeSnapshot(p.producers.ActiveProducers())
	}
	p.states = append(p.states, state)
	p.base = s.BaseOffset()
	return agrees
}

// skipTo advances the replay to an offset, and notes that the offsets before it have no records.
func (p *replay) skipTo(offset int64) {
	if offset > p.next {
		p.next = offset
		p.missingBelow = max(p.missingBelow, offset)
	}
}

// check replays the rest of segment i, which is the current one, and compares the result with its transaction index.
func (p *replay) check(v *logview.Snapshot, i int) (isCorrupt bool, err error) {
	state := p.current()
	end, err := v.EndOf(i)
	if err != nil {
		return false, err
	}
	stored, err := state.Segment.StoredAborted()
	if err != nil {
		return false, err
	}
	if err := p.scan(end, stored); err != nil {
		return false, err
	}
	p.producers.UpdateHighWatermark(v.HighWatermark)
	corrupt := state.Segment.Corruption()
	if len(corrupt) > 0 { // the replay may have missed a marker from there on
		derived := state.Aborted
		from := corrupt[0].From
		if state.Segment == v.Active() { // the replay ends here, and would miss the entries of later appends
			from = 0
		}
		state.Aborted = slices.Concat(derived[:index.CountBelow(derived, from)], stored[index.CountBelow(stored, from):])
	}
	// Until the snapshot is corrected, a concurrent rebuild can derive wrong entries from it. Replacing the index
	// overrides such a rebuild, even one that is still running.
	atRisk := state.Snapshot != nil && p.abortEnd > p.base && len(corrupt) == 0
	state.Reindex = atRisk || !slices.Equal(state.Aborted, stored)
	return len(corrupt) > 0, nil
}

// scan replays the current segment up to a position.
func (p *replay) scan(end int64, stored []index.AbortedTxn) error {
	s := p.current().Segment
	return s.VerifiedBatches(p.next, end, func(h record.Header, load func() ([]byte, error)) (err error) {
		p.skipTo(h.BaseOffset)
		if IsPlaceholder(h) {
			p.skipTo(h.NextOffset())
		}
		var entry []byte
		p.next = h.NextOffset()
		if h.IsControl() {
			entry, err = load()
		}
		if err == nil && h.HasProducerID() {
			p.apply(h, entry, stored)
		}
		return cmp.Or(err, p.ctx.Err())
	})
}

// apply replays a batch of a producer. Like a startup, it skips a batch that the producer state rejects. For an abort
// marker, it derives the entry of the transaction index, and takes from the stored index what the replay cannot know.
func (p *replay) apply(h record.Header, entry []byte, stored []index.AbortedTxn) {
	b, err := producerstate.BatchOf(h, entry)
	if err != nil {
		return
	}
	completed, lastStable, err := p.producers.Replay(b)
	if err != nil || b.Marker == nil {
		return
	}
	if b.Marker.Abort {
		p.abortEnd = h.NextOffset()
	}
	t := index.AbortedTxn{ProducerID: h.ProducerID, LastOffset: h.LastOffset}
	hasRecords := completed != nil
	if hasRecords {
		t.FirstOffset = completed.FirstOffset
		t.LastStableOffset = lastStable
	}
	if rest := stored[index.CountBelow(stored, h.LastOffset):]; len(rest) > 0 {
		switch old := rest[0]; {
		case old.LastOffset != t.LastOffset || old.ProducerID != t.ProducerID:
			// The stored index has no entry for this marker.
		case old.FirstOffset < p.remoteBelow && !p.endedSince(old.ProducerID, old.FirstOffset):
			// The transaction began in remote storage, so only the stored entry knows its first offset.
			t = old
			hasRecords = true
			if open, found := p.producers.FirstUndecidedOffset(); found {
				t.LastStableOffset = min(t.LastStableOffset, open)
			}
		case old.LastStableOffset < p.remoteBelow || old.Matches(t):
			// A transaction from remote storage held back the last stable offset, or the stored value is valid too.
			t.LastStableOffset = old.LastStableOffset
		}
	}
	p.markers[h.ProducerID] = h.LastOffset
	if hasRecords && b.Marker.Abort {
		p.current().Aborted = append(p.current().Aborted, t)
	}
}

// endedSince reports whether the replay has seen a marker of the producer at or after an offset.
func (p *replay) endedSince(producer, offset int64) bool {
	marker, found := p.markers[producer]
	return found && marker >= offset
}

// Reconcile implements [logview.Replay].
func (p *replay) Reconcile(stored []producerstate.Entry) (agrees bool) {
	var merged []producerstate.Entry
	agrees = true
	listed := map[int64]bool{}
	for _, e := range stored {
		correct, exists := p.merge(e)
		if exists {
			merged = append(merged, correct)
		}
		listed[e.ProducerID] = true
		agrees = agrees && exists && compareProgress(e, correct) == 0 && e.CoordinatorEpoch == correct.CoordinatorEpoch &&
			e.CurrentTxnFirstOffset == correct.CurrentTxnFirstOffset
	}
	p.producers.Expire(p.Clock().UnixMilli())
	for _, e := range p.producers.ActiveProducers() {
		if !listed[e.ProducerID] {
			merged = append(merged, e)
			agrees = false
		}
	}
	p.producers.Reset(merged)
	if p.next > p.remoteBelow {
		p.remoteBelow = 0
	}
	return agrees
}

// merge returns the right state of a stored producer, or false if it came from a corrupt header. The stored state
// counts only where it refers to a batch that the log no longer has.
func (p *replay) merge(stored producerstate.Entry) (producerstate.Entry, bool) {
	e, exists := p.producers.Get(stored.ProducerID)
	open := producerstate.NoOffset
	coordinator := stored.CoordinatorEpoch
	if exists {
		open = e.CurrentTxnFirstOffset
		coordinator = max(coordinator, e.CoordinatorEpoch)
	}
	if last, _ := stored.LastBatch(); last.LastOffset < p.missingBelow && (!exists || compareProgress(stored, e) > 0) {
		e = stored
		exists = true
	}
	// The stored start of an open transaction counts if the replay cannot have seen it: it lies in remote storage, or
	// in missing offsets of the current segment. It must be that segment, because only the segment that lacks the first
	// batch of a transaction can explain an earlier start to "log verify".
	if first := stored.CurrentTxnFirstOffset; first >= 0 && !p.endedSince(stored.ProducerID, first) &&
		(first < p.remoteBelow || p.base <= first && first < min(open, p.missingBelow)) {
		open = first
	}
	e.CurrentTxnFirstOffset = open
	e.CoordinatorEpoch = coordinator
	return e, exists
}

// compareProgress orders two states of a producer by their epochs, and then by their last batches.
func compareProgress(a, b producerstate.Entry) int {
	x, _ := a.LastBatch()
	y, _ := b.LastBatch()
	return cmp.Or(cmp.Compare(a.ProducerEpoch, b.ProducerEpoch), cmp.Compare(x.LastOffset, y.LastOffset),
		cmp.Compare(x.LastSequence, y.LastSequence))
}
