package replica

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/protocol"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/logdir"
)

// resync fetches the leader's whole log into a second directory. The follower keeps its own log until that
// copy has reached the high watermark. All fetch offsets are below it until then, which keeps the follower out of the
// ISR under any leader. A resync ends with its leader epoch, and needs no record on disk: the old log meets the
// same gap again.
type resync struct {
	*logdir.Resync
	originalEnd int64
	catchUp     catchUp
}

// resyncs handles a response that must not be appended to the follower's log, and reports whether it was one.
func (f *fetcher) resyncs(state *fetchState, d fetchedData, tags *kmsg.Tags) bool {
	reported := (*commitlog.ExpiryBounds)(protocol.Expiry(tags))
	log, err := state.partition.Log()
	switch r := state.resync; {
	case err != nil:
		err = errOutdated
	case r == nil && f.mayAppend(state, &state.catchUp, log, d, reported):
		return false
	case r != nil && d.logStart > r.originalEnd: // the follower's own log is obsolete, so the next fetch empties it
		state.endResync()
	case r != nil && f.mayAppend(state, &r.catchUp, r.Log(), d, reported):
		err = f.continueResync(state, d)
	default:
		err = f.beginResync(state, d.logStart)
	}
	if err != nil {
		if state.resync != nil && !errors.Is(err, commitlog.ErrCorruptMessage) { // a corrupt batch is fetched again
			// scheduleNext would never log this error, because the progress of each attempt resets the backoff.
			f.cluster.logger.Warn("discarding an unfinished resync", "partition", state.partition.Name().String(),
				"leader", f.leader, "error", err)
			state.endResync()
		}
		err = fmt.Errorf("resync the log: %w", err)
	}
	f.scheduleNext(state, err)
	return true
}

// mayAppend reports whether a log can take a response without missing a tombstone or marker. If so, it records the
// response in c, and the replica inherits the leader's bounds for the gaps in it.
func (f *fetcher) mayAppend(
	state *fetchState, c *catchUp, log *commitlog.Log, d fetchedData, reported *commitlog.ExpiryBounds,
) bool {
	cfg, leader := log.Config(), unreportedExpiry
	if state.at.tiered || reported == nil && !cfg.CleanupPolicy.Compact() {
		return true
	}
	if reported != nil {
		leader = *reported
	}
	if log.IsEmptyFrom(d.logStart) {
		*c = catchUp{copying: true, startBounds: leader, currentAt: f.fetchedAt}
	}
	if from, to := commitlog.MissingOffsets(d.batches, state.at.end); from < to {
		_, latest, _ := log.ClockRange(f.cluster.manager.opts.Clock())
		if c.mayMissExpiry(fetchedGap{from: from, leader: leader, now: f.cluster.Clock(),
			age: latest.Sub(log.LastProduced()), retentionMs: cfg.DeleteRetentionMs}) {
			return false
		}
		state.partition.expiry.Raise(
			commitlog.ExpiryBounds{Expired: min(leader.Expired, to), Unknown: min(leader.Unknown, to)})
	}
	if caughtUp := state.at.end >= d.highWatermark; caughtUp || c.copying && len(d.batches) > 0 {
		c.copying, c.currentAt = !caughtUp, f.fetchedAt
	}
	return true
}

func (f *fetcher) beginResync(state *fetchState, leaderStart int64) error {
	state.endResync()
	p := state.partition
	at, follows := p.fetchPosition(state.leaderEpoch)
	if !follows {
		return errOutdated
	}
	copied, err := f.cluster.manager.opts.Dirs.BeginResync(p.Name(), p.TopicID, max(leaderStart, 0))
	if err != nil {
		return err
	}
	state.resync = &resync{Resync: copied, originalEnd: at.end}
	f.cluster.logger.Warn("this replica may have missed an expired tombstone or transaction marker; resyncing its log "+
		"from the leader", "partition", p.Name().String(), "leader", f.leader, "offset", state.at.end)
	return nil
}

func (f *fetcher) continueResync(state *fetchState, d fetchedData) error {
	p, r := state.partition, state.resync
	if err := r.Append(d.batches, state.leaderEpoch, d.logStart, d.highWatermark); err != nil {
		return err
	}
	if d.logStart > state.at.start { // DeleteRecords waits for the start offset of the follower's own log
		p.adoptStart(state.leaderEpoch, d.logStart)
	}
	end := r.Log().EndOffset()
	if lag := max(d.highWatermark, r.originalEnd) - end; lag > 0 {
		p.lag.Store(lag)
		state.current = true
		return nil
	}
	err := r.Install(func(replace func() (*commitlog.Log, error)) error {
		return f.cluster.manager.WithPartitionPaused(p, func() error {
			if !p.followsIn(state.leaderEpoch) || p.log.EndOffset() != r.originalEnd {
				return errOutdated
			}
			log, err := replace()
			if err == nil {
				p.useLog(log, d.highWatermark)
			}
			return err
		})
	})
	if err != nil {
		return err
	}
	state.catchUp = r.catchUp
	state.endResync()
	p.notify()
	f.cluster.logger.Info("resynced a log from the leader", "partition", p.Name().String(), "leader", f.leader, "end", end)
	return nil
}

// positionResync makes the next fetch continue the copy. It ends the resync if the follower's own log has changed, or
// if the leader has rejected the offset.
func (state *fetchState) positionResync() {
	r, at := state.resync, &state.at
	switch {
	case r == nil:
	case at.end != r.originalEnd || at.mayLackRecords || state.lookup != 0 || state.tier != nil:
		state.endResync()
	default:
		at.end, at.lastEpoch = r.Log().EndOffset(), NoEpoch
	}
}

func (state *fetchState) endResync() {
	if state.resync != nil {
		state.resync.Discard()
		state.resync = nil
	}
}

// endResyncs removes the unfinished copies of a fetcher that has stopped.
func (f *fetcher) endResyncs() {
	f.mu.Lock()
	states := slices.AppendSeq(slices.Clone(f.removedStates), maps.Values(f.partitions))
	f.mu.Unlock()
	for _, state := range states {
		state.endResync()
	}
}
