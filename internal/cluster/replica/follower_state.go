package replica

import "tidemark/internal/storage/integrity/selfheal"

// followerPhase is what a follower asks its leader for next.
//
//	replicating, truncating ──recordsMayBeMissing──▶ locating ──backfillBegan──▶ backfilling
//	replicating, truncating ◀──noRecordsMissing───── locating ◀─backfillEnded─── backfilling
//
//	replicating ──tailUnchecked──▶ truncating
//	replicating ◀──tailChecked──── truncating
//
// Missing records come first. A follower that learns of an unchecked tail meanwhile truncates once it has them all.
type followerPhase uint8

const (
	// replicating fetches at the log end.
	replicating followerPhase = iota
	// truncating waits for a response from the leader, and then calls truncateUnchecked.
	truncating
	// locating asks for the leader's log start offset, to find the next missing range; see backfill.go.
	locating
	// backfilling fetches a missing range.
	backfilling
)

// followerEvent is something that a replica has learned about its log, or has done to it.
type followerEvent uint8

const (
	recordsMayBeMissing followerEvent = iota // the log has holes, or may begin after the leader's
	noRecordsMissing
	backfillBegan
	backfillEnded // the range is complete, or its backfill was canceled
	tailUnchecked // see followerState.unchecked
	tailChecked
)

// followerState decides whether a follower may fetch at its log end. A leader keeps it for when it follows again.
type followerState struct {
	phase followerPhase
	// unchecked means that the log has records above the high watermark that no leader can check, because the log has no
	// leader epochs. It outlasts the phases locating and backfilling.
	unchecked bool
}

func (s followerState) next(e followerEvent) followerState {
	switch {
	case e == tailUnchecked, e == tailChecked:
		s.unchecked = e == tailUnchecked
	case e == backfillBegan:
		s.phase = backfilling
	case e == recordsMayBeMissing && s.phase != backfilling, e == backfillEnded && s.phase == backfilling:
		s.phase = locating
	case e == noRecordsMissing:
		s.phase = replicating
	}
	switch {
	case s.phase == locating, s.phase == backfilling:
	case s.unchecked:
		s.phase = truncating
	default:
		s.phase = replicating
	}
	return s
}

// following owns a replica's followerState, and the backfill that belongs to it. Partition.mu guards it.
type following struct {
	followerState
	backfill *selfheal.Backfill // the missing range that is being fetched; nil in every phase but backfilling
}

// apply is the only place that changes the state. It discards the backfill when that phase ends.
func (f *following) apply(e followerEvent) {
	f.followerState = f.next(e)
	if f.phase != backfilling && f.backfill != nil {
		f.backfill.Discard()
		f.backfill = nil
	}
}

// noteMissing records whether the log may lack records that the leader has.
func (f *following) noteMissing(mayLackRecords bool) {
	if mayLackRecords {
		f.apply(recordsMayBeMissing)
	} else {
		f.apply(noRecordsMissing)
	}
}

// noteUnchecked records whether the log has an unchecked tail.
func (f *following) noteUnchecked(unchecked bool) {
	if unchecked {
		f.apply(tailUnchecked)
	} else {
		f.apply(tailChecked)
	}
}

// beginBackfill requires that no backfill is in progress.
func (f *following) beginBackfill(b *selfheal.Backfill) {
	f.backfill = b
	f.apply(backfillBegan)
}

// takeBackfill ends the backfill, and leaves it to the caller to commit and discard.
func (f *following) takeBackfill() *selfheal.Backfill {
	b := f.backfill
	f.backfill = nil
	f.apply(backfillEnded)
	return b
}

// cancelBackfill discards the backfill in progress, if there is one.
func (f *following) cancelBackfill() { f.apply(backfillEnded) }

// backfillOffset returns the offset to fetch next, or false if no backfill is in progress.
func (f *following) backfillOffset() (int64, bool) {
	if f.phase != backfilling {
		return 0, false
	}
	return f.backfill.Offset(), true
}
