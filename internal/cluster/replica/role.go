package replica

import "tidemark/internal/storage/commitlog"

// apply changes the role of this broker's replica. It ignores an older state, because the controller's response to
// AlterPartition can arrive before earlier metadata images.
func (p *Partition) apply(s State) (err error) {
	p.mu.Lock()
	before := p.watched()
	switch {
	case p.offline != nil:
		p.state = s
	case s.LeaderEpoch > p.state.LeaderEpoch ||
		s.LeaderEpoch == p.state.LeaderEpoch && s.PartitionEpoch >= p.state.PartitionEpoch:
		elected := s.Leader == p.nodeID && s.LeaderEpoch > p.state.LeaderEpoch
		if err = p.takeRole(p.state, s); err == nil && elected && p.log.Tiered() {
			// A full disk or a read-only log must not fail the election. The next election tries again.
			if err := p.abortLostTransactions(); err != nil {
				p.logger.Error("cannot abort the transactions whose records were lost; read_committed consumers wait "+
					"until the next leader election", "partition", p.Name().String(), "error", err)
			}
		}
	}
	moved := p.watched() != before
	p.mu.Unlock()
	p.changed(allWatchersIf(moved))
	return err
}

// watchedState is the part of a partition that a new state can change and that watchers wait for.
type watchedState struct {
	leader, leaderEpoch         int32
	highWatermark, lowWatermark int64
}

// watched returns the values that apply compares to decide whether it wakes the watchers. The caller holds mu for
// writing.
func (p *Partition) watched() watchedState {
	w := watchedState{leader: p.state.Leader, leaderEpoch: p.state.LeaderEpoch, highWatermark: p.hw.Load()}
	if p.offline == nil {
		w.lowWatermark = p.lowWatermark(p.isrInput())
	}
	return w
}

// takeRole makes this replica the leader or a follower, according to the state s. The caller holds mu for writing.
//
// A new leader begins its epoch in memory, and the log makes it durable before the first append.
//
// A new follower does not truncate its log. Its high watermark may lag behind acknowledged records, so only the leader
// can determine the truncation offset (KIP-101). For the exception, see truncateUnchecked.
func (p *Partition) takeRole(before, s State) error {
	p.state = s
	newEpoch := s.LeaderEpoch > before.LeaderEpoch
	if newEpoch {
		p.epochStart = p.log.EndOffset()
		p.following.cancelBackfill()
	}
	p.attach(p.log)
	if before.Leader != s.Leader {
		p.interruptVerifications()
	}
	p.trackFollowers()
	if s.Leader != p.nodeID {
		if newEpoch && s.Leader >= 0 {
			p.log.DropEmptyEpoch()
			_, hasEpochs := p.log.LatestEpoch()
			p.following.noteUnchecked(!hasEpochs && p.hw.Load() < p.log.EndOffset())
		}
		return nil
	}
	if before.Leader != p.nodeID {
		p.ledSince = s.LeaderEpoch
	}
	if newEpoch {
		p.following.noteMissing(p.log.HasHoles())
		if err := p.log.NoteEpoch(s.LeaderEpoch); err != nil {
			return err
		}
		if p.cluster != nil {
			p.cluster.logger.Info("leading a partition", "partition", p.Name().String(), "epoch", s.LeaderEpoch,
				"offset", p.epochStart)
		}
	}
	p.raiseHighWatermark()
	return nil
}

// attach makes log the partition's log and tells it the current role. Nothing else does either, so a log that was
// loaded, created or moved behaves the same. The caller holds mu for writing.
func (p *Partition) attach(log *commitlog.Log) {
	if p.log != log {
		p.following.cancelBackfill()
	}
	p.log = log
	role := commitlog.Role{Leads: true, Corrupted: p.scheduleRepair, StartMoved: p.markDirty}
	s := p.state
	if p.cluster != nil {
		if len(s.Replicas) == 0 { // the partition has no state yet; takeRole calls attach again
			return
		}
		role.Leads = s.Leader == p.nodeID
		role.HasPeers = len(s.Replicas) > 1
		role.PeerTime = p.peerTime(s)
		role.ReplicaBehind = role.HasPeers && len(s.ISR) < len(s.Replicas)
		role.Expiry = &p.expiry.history
		log.LimitEpochs(s.LeaderEpoch)
		if role.Leads {
			p.useUncontestedStart()
		}
	}
	log.Attach(role)
}
