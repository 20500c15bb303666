package replica

import (
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
)

// isrInput collects the input for the ISR tracker. The caller holds mu.
func (p *Partition) isrInput() isrInput {
	in := isrInput{state: &p.state, durableStart: p.log.DurableStartOffset(), logEnd: p.log.EndOffset()}
	if r := p.cluster; r != nil {
		in.now = r.Clock()
		in.lagTime = r.settings.Load().LagTime
		in.image = r.image.Load()
	}
	return in
}

// trackFollowers updates the ISR tracker after a state change. The caller holds mu for writing.
func (p *Partition) trackFollowers() {
	if p.state.Leader != p.nodeID || len(p.state.Replicas) <= 1 {
		p.tracker = nil
		return
	}
	if p.tracker == nil || p.tracker.leaderEpoch != p.state.LeaderEpoch {
		p.tracker = &isrTracker{leaderEpoch: p.state.LeaderEpoch, epochStart: p.epochStart}
	}
	p.tracker.update(p.isrInput())
}

// advanceHighWatermark moves a leader's high watermark, and reports whether it has moved.
func (p *Partition) advanceHighWatermark() (moved bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.offline != nil || p.state.Leader != p.nodeID {
		return false
	}
	p.hwMu.Lock()
	defer p.hwMu.Unlock()
	return p.raiseHighWatermark()
}

// reviewFollowers stops waiting for followers that were fenced since an earlier image, and reports whether a watermark
// has risen.
func (p *Partition) reviewFollowers(earlier *metadata.Image) (moved bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.offline != nil || p.tracker == nil {
		return false
	}
	p.hwMu.Lock()
	defer p.hwMu.Unlock()
	return p.raiseHighWatermark() || p.lowWatermark(p.isrInput()) > p.lowWatermark(isrInput{image: earlier})
}

// raiseHighWatermark reports whether a leader's high watermark has moved. The caller holds mu and hwMu, or mu for
// writing.
func (p *Partition) raiseHighWatermark() bool {
	current := p.hw.Load()
	next := p.log.EndOffset()
	if p.tracker != nil {
		next = p.tracker.highWatermark(p.isrInput(), current)
	}
	if next = min(next, p.ackLimit()); next > current {
		p.setHighWatermark(p.log, next)
	}
	return next > current
}

// fetchEffect is what a follower's fetch has done on the leader.
type fetchEffect struct {
	moved   bool // a watermark has risen
	changed bool // the follower's recorded position has changed
	settled bool // repeating the fetch would only update the follower's timestamps
}

// noteFetch records the position of a follower whose log matches the leader's. The caller has held mu since it compared
// the logs, so that the position cannot count in another epoch.
//
// The second read of a parked fetch records nothing, because the follower reported that position before the wait. It
// only determines whether the fetch is settled.
func (p *Partition) noteFetch(r ReadRequest) (fetchEffect, error) {
	if p.tracker == nil || r.Replica == p.nodeID || r.Waited && r.Offset < p.log.EndOffset() {
		return fetchEffect{}, nil
	}
	p.hwMu.Lock()
	defer p.hwMu.Unlock()
	in := p.isrInput()
	f := p.tracker.follower(r.Replica)
	low := p.lowWatermark(in)
	before := f.followerPosition
	at := followerPosition{id: r.Replica, brokerEpoch: r.BrokerEpoch, start: r.LogStartOffset, end: r.Offset,
		entry: r.Entry}
	if r.Waited {
		return fetchEffect{settled: at == before && !f.isStale(in, at) && p.tracker.settled(in, f, p.hw.Load())}, nil
	}
	if !f.recordFetch(in, at) {
		return fetchEffect{}, ErrNotLeader
	}
	p.submit(p.tracker.expand(in, f, p.hw.Load()))
	moved := p.raiseHighWatermark() || p.lowWatermark(in) > low
	return fetchEffect{moved: moved, changed: at != before, settled: p.tracker.settled(in, f, p.hw.Load())}, nil
}

// checkLag proposes to remove lagging followers from the ISR, and stops waiting for those that failed to join it.
func (p *Partition) checkLag() (moved bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.offline != nil || p.tracker == nil {
		return false
	}
	p.hwMu.Lock()
	defer p.hwMu.Unlock()
	if !p.cluster.keepFollowers.Load() || p.hw.Load() < p.acknowledgedEnd {
		p.submit(p.tracker.shrink(p.isrInput()))
	}
	return p.raiseHighWatermark()
}

func (p *Partition) submit(proposal *isrProposal) {
	if proposal != nil {
		p.cluster.proposals.add(queuedProposal{p, proposal})
	}
}

// awaits reports whether the outcome of a proposal still matters.
func (p *Partition) awaits(proposal *isrProposal) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	p.hwMu.Lock()
	defer p.hwMu.Unlock()
	return p.isInFlight(proposal)
}

func (p *Partition) isInFlight(proposal *isrProposal) bool {
	return p.offline == nil && p.tracker != nil && p.tracker.inFlight == proposal
}

// handleResponse applies the controller's response to a proposal, and reports whether it must be sent again.
func (p *Partition) handleResponse(proposal *isrProposal, result controller.AlteredPartition) (again bool) {
	p.mu.Lock()
	again = p.isInFlight(proposal) && p.tracker.handleResponse(p.isrInput(), result)
	p.mu.Unlock()
	p.changed(allWatchersIf(p.advanceHighWatermark()))
	return again
}

// LeaderHighWatermark returns the high watermark if this broker has led the partition continuously since a leader
// epoch. Only then does the high watermark confirm an append from that epoch, because a follower may replace its
// records with the next leader's.
//
// Errors: ErrNotLeader, *logdir.OfflineError, ErrUnknownPartition when the partition was deleted.
func (p *Partition) LeaderHighWatermark(leaderEpoch int32) (int64, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if err := p.checkLedSince(leaderEpoch); err != nil {
		return -1, err
	}
	return p.hw.Load(), nil
}

// checkLedSince returns an error unless this broker has led the partition continuously since a leader epoch. The caller
// holds mu.
func (p *Partition) checkLedSince(leaderEpoch int32) error {
	_, err := p.leaderLog(NoEpoch)
	if err == nil && p.ledSince > leaderEpoch {
		return ErrNotLeader
	}
	return err
}

// LowWatermark returns the smallest log start offset of the leader and its unfenced followers, or -1 if one of them has
// not fetched yet.
//
// Errors: ErrNotLeader, *logdir.OfflineError, ErrUnknownPartition when the partition was deleted.
func (p *Partition) LowWatermark() (int64, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if _, err := p.leaderLog(NoEpoch); err != nil {
		return -1, err
	}
	p.hwMu.Lock()
	defer p.hwMu.Unlock()
	return p.lowWatermark(p.isrInput()), nil
}

// lowWatermark requires that the caller holds mu and hwMu, or mu for writing.
func (p *Partition) lowWatermark(in isrInput) int64 {
	if p.tracker == nil {
		return p.log.StartOffset()
	}
	return p.tracker.lowWatermark(in, p.log.StartOffset())
}

// LeaderView is a snapshot of a partition's state on its leader.
type LeaderView struct {
	Log              *commitlog.Log
	LeaderEpoch      int32
	HighWatermark    int64
	LastStableOffset int64
}

// Leading returns the partition's log and offsets if this broker leads it.
//
// Errors: ErrNotLeader, *logdir.OfflineError, ErrUnknownPartition when the partition was deleted.
func (p *Partition) Leading() (LeaderView, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	log, err := p.leaderLog(NoEpoch)
	if err != nil {
		return LeaderView{}, err
	}
	hw := p.hw.Load()
	return LeaderView{log, p.state.LeaderEpoch, hw, log.LastStableOffset(hw)}, nil
}
