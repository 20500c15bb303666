package replica

import (
	"slices"
	"time"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/kafka/metadata"
)

// isrTracker tracks a leader's followers in one leader epoch. From their fetches it derives the high watermark and the
// ISR changes to propose. It has no clock, socket, goroutine or lock.
//
// The controller may elect any member of the ISR, and may have accepted a proposal whose response is still missing. The
// high watermark therefore waits for a joining follower from the moment it is proposed, and for a leaving one until its
// removal is confirmed (KIP-497).
type isrTracker struct {
	leaderEpoch  int32
	epochStart   int64 // see Partition.epochStart
	followers    []follower
	inFlight     *isrProposal // the proposal whose outcome is not known yet, or nil
	backoffUntil time.Time    // no proposals before this time; set after a rejection
}

// follower is the leader's view of another replica.
//
// The follower's log end offset is recorded only if its log matches the leader's, so it never exceeds the leader's. The
// high watermark never advances past the log end offset of an ISR member. That offset can still be below the high
// watermark: it is -1 until the first fetch of the epoch, and it decreases if the follower loses records in a crash.
type follower struct {
	followerPosition           // as reported by the last fetch; -1 before the first fetch in this epoch
	fetchedAt        time.Time // time of the last fetch that visited the partition
	movedAt          time.Time // when its log end offset last changed, or when the tracking began
	leaderEndAtFetch int64     // the leader's log end at fetchedAt
	caughtUpAt       time.Time // the follower has all records that the leader had at this time; read it with caughtUp
	wasInISR         bool      // it was in the ISR at the last update
	leftAt           time.Time // when it last left the ISR
}

// followerPosition is the state that a follower reports in a fetch.
type followerPosition struct {
	id          int32
	brokerEpoch int64 // -1 before Fetch v15
	start, end  int64
	entry       *SessionEntry // the partition's fetch session entry; nil without a session
}

// isrInput is the input to one step of an isrTracker.
type isrInput struct {
	state        *State
	durableStart int64 // durable log start offset; no DeleteRecords beyond it was acknowledged
	logEnd       int64
	now          time.Time
	lagTime      time.Duration
	image        *metadata.Image // nil outside a cluster
}

// isrProposal asks the controller to replace the ISR that a partition had in a partition epoch. It is immutable.
type isrProposal struct {
	leaderEpoch, partitionEpoch int32
	isr                         []controller.ISRMember
	joining                     int32 // the follower that is added, or -1 if the ISR shrinks
}

// rejectionBackoff allows time for the metadata change that caused a rejection to reach this broker.
const rejectionBackoff = time.Second

// update adapts to a new state of the same leader epoch. Followers that start in the ISR get the whole lag time for
// their first fetch.
func (t *isrTracker) update(in isrInput) {
	if t.inFlight != nil && t.inFlight.partitionEpoch < in.state.PartitionEpoch {
		t.inFlight = nil // the controller has accepted it or never will
	}
	t.followers = slices.DeleteFunc(t.followers, func(f follower) bool { return !in.state.isReplica(f.id) })
	for _, id := range in.state.Replicas {
		if id == in.state.Leader || t.follower(id) != nil {
			continue
		}
		f := follower{followerPosition: followerPosition{id: id, brokerEpoch: -1, start: -1, end: -1}, movedAt: in.now}
		if in.state.inSync(id) {
			f.caughtUpAt = in.now
		}
		t.followers = append(t.followers, f)
	}
	for i := range t.followers {
		f := &t.followers[i]
		if f.wasInISR && !in.state.inSync(f.id) {
			f.leftAt = in.now
		}
		f.wasInISR = in.state.inSync(f.id)
	}
}

func (t *isrTracker) follower(id int32) *follower {
	for i := range t.followers {
		if t.followers[i].id == id {
			return &t.followers[i]
		}
	}
	return nil
}

// recordFetch records a fetch; in.logEnd is the log end before the read. The position may move backward, because a
// follower can lose records in a crash. The result is false for a late fetch of a broker that has restarted since.
func (f *follower) recordFetch(in isrInput, at followerPosition) bool {
	if f.isStale(in, at) {
		return false
	}
	f.caughtUpAt = f.caughtUp()
	switch {
	case at.end >= in.logEnd:
		f.caughtUpAt = in.now
	case at.end >= f.leaderEndAtFetch && f.fetchedAt.After(f.caughtUpAt):
		// Under steady appends, a follower is never at the log end when it fetches. But it now has everything that the
		// leader had at its previous fetch, so it was caught up as of that time.
		f.caughtUpAt = f.fetchedAt
	}
	if at.end != f.end {
		f.movedAt = in.now
	}
	f.followerPosition = at
	f.fetchedAt = in.now
	f.leaderEndAtFetch = in.logEnd
	return true
}

// isStale reports whether a fetch comes from an earlier incarnation of the follower's broker.
func (f *follower) isStale(in isrInput, at followerPosition) bool {
	newest := f.brokerEpoch
	if b := in.broker(f.id); b != nil {
		newest = max(newest, b.Epoch)
	}
	return at.brokerEpoch >= 0 && at.brokerEpoch < newest
}

// caughtUp returns caughtUpAt, allowing for the fetches that skipped the partition since the last visit. A fetch
// session skips a partition only while the follower is at the log end, so the follower was caught up at each of those
// fetches.
func (f *follower) caughtUp() time.Time {
	if f.entry != nil {
		if skipped := f.entry.lastSkipped(); skipped.After(f.fetchedAt) {
			return skipped
		}
	}
	return f.caughtUpAt
}

// keepsUp reports whether a follower is at the log end, or was caught up within replica.lag.time.max.ms.
func (f *follower) keepsUp(in isrInput) bool {
	if f.end == in.logEnd {
		return true
	}
	at := f.caughtUp()
	return !at.IsZero() && in.now.Sub(at) <= in.lagTime
}

// aboutToJoin reports whether a follower outside the ISR has caught up since it left, and is eligible. Catching up
// before it left does not count: a follower that has stepped aside was caught up a moment ago, but the high watermark
// must not wait for it.
func (f *follower) aboutToJoin(in isrInput) bool {
	return f.keepsUp(in) && f.eligible(in) && !f.caughtUp().Before(f.leftAt)
}

// settled reports whether further fetches at the same position have no effect while the partition and the brokers are
// unchanged, so that a fetch session may skip the partition.
//
// Being at the log end is not enough, because time alone can change two things. A high watermark below the log end may
// be waiting for a follower whose lag time runs out. And a follower that could join the ISR may be waiting for the
// backoff to end.
func (t *isrTracker) settled(in isrInput, f *follower, highWatermark int64) bool {
	if f.end != in.logEnd || highWatermark != in.logEnd {
		return false
	}
	return in.state.inSync(f.id) || t.inFlight != nil || !f.eligible(in)
}

// eligible reports whether the controller would admit the follower to the ISR (KIP-841, KIP-903).
func (f *follower) eligible(in isrInput) bool {
	b := in.broker(f.id)
	return b != nil && b.Active() && f.end >= 0 && (f.brokerEpoch < 0 || f.brokerEpoch == b.Epoch)
}

func (in isrInput) broker(id int32) *metadata.Broker {
	if in.image == nil {
		return nil
	}
	return in.image.Broker(id)
}

// highWatermark returns the next high watermark. It does not advance while the ISR is below min.insync.replicas,
// because the replicas that left last may still be elected (KIP-966). It also waits for followers that are about to
// join, which could otherwise never reach it.
func (t *isrTracker) highWatermark(in isrInput, current int64) int64 {
	if !in.state.enoughInSync() {
		return current
	}
	next := in.logEnd
	for i := range t.followers {
		f := &t.followers[i]
		if t.waitsFor(in, f) {
			next = min(next, f.end)
		}
	}
	return max(current, next)
}

// waitsFor reports whether the high watermark must not pass a follower's log end offset.
func (t *isrTracker) waitsFor(in isrInput, f *follower) bool {
	return in.state.inSync(f.id) || t.inFlight != nil && t.inFlight.joining == f.id || f.aboutToJoin(in)
}

// replicated reports whether the followers that could be elected have all records below an offset. Those are the ones
// that are in sync or about to be. If the leader is alone in the ISR, the controller would turn to the eligible leader
// replicas (KIP-966), so any unfenced follower counts.
func (t *isrTracker) replicated(in isrInput, end int64) bool {
	return !slices.ContainsFunc(t.followers, func(f follower) bool {
		b := in.broker(f.id)
		return f.end < end && (t.waitsFor(in, &f) || len(in.state.ISR) == 1 && b != nil && b.Active())
	})
}

// lowWatermark returns the smallest log start offset of the leader and its unfenced followers.
func (t *isrTracker) lowWatermark(in isrInput, start int64) int64 {
	for _, f := range t.followers {
		if b := in.broker(f.id); b != nil && !b.Fenced {
			start = min(start, f.start)
		}
	}
	return start
}

// expand proposes a follower that has every acknowledged record, or returns nil. A new leader's high watermark may be
// lower than its predecessor's, so the follower must also have reached the start of the epoch. It must have
// applied every acknowledged DeleteRecords too, or its election would bring the records back.
func (t *isrTracker) expand(in isrInput, f *follower, highWatermark int64) *isrProposal {
	if in.state.inSync(f.id) || f.end < max(highWatermark, t.epochStart) || max(f.start, 0) < in.durableStart ||
		!f.eligible(in) {
		return nil
	}
	return t.propose(in, append(slices.Clone(in.state.ISR), f.id), f.id)
}

// shrink proposes to remove the followers that lag, or returns nil.
func (t *isrTracker) shrink(in isrInput) *isrProposal {
	staying := slices.DeleteFunc(slices.Clone(in.state.ISR), func(id int32) bool {
		f := t.follower(id)
		return f != nil && !f.keepsUp(in)
	})
	if len(staying) == len(in.state.ISR) {
		return nil
	}
	return t.propose(in, staying, -1)
}

// propose returns nil during a backoff, and while another proposal is in flight.
func (t *isrTracker) propose(in isrInput, isr []int32, joining int32) *isrProposal {
	if t.inFlight != nil || in.now.Before(t.backoffUntil) {
		return nil
	}
	t.inFlight = &isrProposal{leaderEpoch: t.leaderEpoch, partitionEpoch: in.state.PartitionEpoch, joining: joining}
	for _, id := range isr {
		member := controller.ISRMember{BrokerID: id, BrokerEpoch: -1}
		if f := t.follower(id); f != nil {
			member.BrokerEpoch = f.brokerEpoch
		}
		t.inFlight.isr = append(t.inFlight.isr, member)
	}
	return t.inFlight
}

// handleResponse handles the controller's response to the open proposal, and writes an accepted ISR to in.state. It
// reports whether the proposal must be sent again.
func (t *isrTracker) handleResponse(in isrInput, result controller.AlteredPartition) (again bool) {
	switch {
	case result.Err == nil:
		if result.LeaderEpoch == t.leaderEpoch && result.PartitionEpoch >= in.state.PartitionEpoch {
			t.inFlight = nil
			in.state.ISR = result.ISR
			in.state.PartitionEpoch = result.PartitionEpoch
		}
		return false
	case result.Rejected():
		t.inFlight = nil
		t.backoffUntil = in.now.Add(rejectionBackoff)
		return false
	}
	return !result.OutcomeUnknown()
}
