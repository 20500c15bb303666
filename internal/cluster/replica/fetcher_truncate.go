package replica

import "fmt"

// A follower saves truncated records in cut-* files if they may have been committed, if it has acknowledged them with
// acks=1 since it started, if an unclean election has taken place since they were written, or if it has downloaded a
// metadata snapshot and so cannot tell which elections it has missed. The copy must leave 256 MiB or 1% of the disk
// free, whichever is less. If it would not, the follower drops diverging records above its high watermark without a
// copy. If it has to remove any other records, it stops replicating the partition until there is space.

// truncate truncates a diverging log, and reports what was removed. The log level depends on whether the records were
// committed or may have been acknowledged.
func (f *fetcher) truncate(state *fetchState, leader EpochEnd) error {
	p := state.partition
	counts := &f.cluster.manager.Replication
	committed := p.HighWatermark()
	end, err := p.truncate(state.at, leader)
	if isAny(err, errLeaderLacksCommitted, ErrAwaitingRepair) {
		return err
	}
	if err != nil {
		state.stopped = isPermanent(err)
		return fmt.Errorf("truncate to the leader's log: %w", err)
	}
	if end == state.at.end { // no records were removed, at most an empty leader epoch
		if at, _ := p.fetchPosition(state.leaderEpoch); at == state.at {
			return errNoProgress
		}
		return nil
	}
	counts.Truncations.Add(1)
	logger := f.cluster.logger.With("partition", p.Name().String(), "leader", f.leader, "from", state.at.end, "to", end)
	switch {
	// Adopting the leader's log start offset can raise the high watermark past the point where the logs diverge, but the
	// records below that offset were already deleted.
	case max(end, state.at.start) < committed:
		counts.UncleanTruncations.Add(1)
		logger.Error("the leader lacks committed records, as after an unclean election; they are kept in cut-* files",
			"high_watermark", committed)
	// After a restart, a former leader no longer knows which uncommitted records it acknowledged. It then truncates them
	// without a warning or a copy, as Kafka does.
	case state.at.mayBeAcknowledged(end):
		logger.Warn("the leader lacks records that may have been acknowledged; they are kept in cut-* files if they fit")
	default:
		logger.Info("removed uncommitted records that the leader does not have")
	}
	return nil
}

func (f *fetcher) truncateUnchecked(state *fetchState) error {
	end, err := state.partition.truncateUnchecked(state.at)
	if err != nil {
		state.stopped = isPermanent(err)
		return fmt.Errorf("truncate to the high watermark: %w", err)
	}
	if end < state.at.end {
		f.cluster.manager.Replication.Truncations.Add(1)
		f.cluster.logger.Warn("the leader cannot check records without leader epochs; moved those above the high "+
			"watermark to cut-* files to fetch them again; remove those files once the replica is in sync",
			"partition", state.partition.Name().String(), "leader", f.leader, "from", state.at.end, "to", end)
	}
	return nil
}

func (f *fetcher) restart(state *fetchState, start int64) error {
	if _, err := state.partition.restart(state.at, start); err != nil {
		state.stopped = isPermanent(err)
		return fmt.Errorf("move to the leader's log start offset: %w", err)
	}
	f.cluster.logger.Info("replica restarts at the leader's log start offset", "partition",
		state.partition.Name().String(), "from", state.at.end, "to", start)
	return nil
}
