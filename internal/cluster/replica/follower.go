package replica

import (
	"errors"

	"tidemark/internal/storage/commitlog"
)

// errOutdated means that the role or the log of a follower has changed since it sent a request.
var errOutdated = errors.New("the response is out of date")

// fetchPosition is the state of a follower's log when it sends a fetch.
type fetchPosition struct {
	leaderEpoch     int32
	start, end      int64
	acknowledgedEnd int64 // see Partition.acknowledgedEnd
	loadedEnd       int64 // see expiryState.loadedEnd
	uncleanEpoch    int32 // see metadata.Partition
	durableStart    int64 // sent as the log start offset, because the leader relies on it to acknowledge DeleteRecords
	lastEpoch       int32 // NoEpoch if the log has none
	tiered          bool
	// In the phase backfilling, end is not the log end, but the next offset of a missing range.
	phase followerPhase
}

// fetchPosition returns false if the partition is offline, is withdrawn, or is not a follower in that leader
// epoch.
func (p *Partition) fetchPosition(leaderEpoch int32) (fetchPosition, bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if !p.followsIn(leaderEpoch) || p.withdrawn.Load() {
		return fetchPosition{}, false
	}
	p.hwMu.Lock()
	defer p.hwMu.Unlock()
	at := fetchPosition{
		leaderEpoch:     leaderEpoch,
		start:           p.log.StartOffset(),
		end:             p.log.EndOffset(),
		lastEpoch:       NoEpoch,
		phase:           p.following.phase,
		tiered:          p.log.Tiered(),
		durableStart:    p.log.DurableStartOffset(),
		acknowledgedEnd: p.acknowledgedEnd,
		loadedEnd:       p.expiry.loadedEnd,
		uncleanEpoch:    p.state.UncleanEpoch,
	}
	if next, filling := p.following.backfillOffset(); filling {
		at.end = next
		at.start = min(at.start, next) // durableStart stays, because the leader may need it; see confirmStart
	} else if epoch, known := p.log.LatestEpoch(); known {
		at.lastEpoch = epoch
	}
	return at, true
}

// followsIn reports whether this replica is online and a follower in the given leader epoch. The caller holds mu.
func (p *Partition) followsIn(leaderEpoch int32) bool {
	return p.offline == nil && p.state.Leader != p.nodeID && p.state.LeaderEpoch == leaderEpoch
}

// isAt reports whether the follower is still at the position from which it sent a request, so that the response
// applies. The caller holds mu.
func (p *Partition) isAt(at fetchPosition) bool {
	if !p.followsIn(at.leaderEpoch) {
		return false
	}
	next, filling := p.following.backfillOffset()
	if !filling {
		next = p.log.EndOffset()
	}
	return filling == (at.phase == backfilling) && next == at.end
}

// fetchedData is a leader's response to a follower whose log has not diverged.
type fetchedData struct {
	batches       []byte
	highWatermark int64
	logStart      int64
}

// appendFetched appends the leader's batches unchanged, and adopts its high watermark and log start offset as far as
// the log reaches.
//
// Errors: errOutdated and those of commitlog.Log.Replicate.
func (p *Partition) appendFetched(at fetchPosition, d fetchedData) error {
	before := p.hw.Load()
	if len(d.batches) > 0 {
		defer p.beginWrite().End()
	}
	err := p.storeFetched(at, d)
	if err == nil && p.defersFlushes() {
		err = p.flushFetched(at.leaderEpoch, d.highWatermark)
	}
	p.noteFullDisk(err)
	if moved := p.hw.Load() != before; moved || len(d.batches) > 0 || d.logStart > at.start {
		p.changed(allWatchersIf(moved))
	}
	return err
}

// storeFetched is the part of appendFetched that comes before the sync.
func (p *Partition) storeFetched(at fetchPosition, d fetchedData) error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	p.hwMu.Lock() // two fetchers overlap when num.replica.fetchers changes
	defer p.hwMu.Unlock()
	if !p.isAt(at) {
		return errOutdated
	}
	err := p.log.Replicate(d.batches, at.leaderEpoch, d.logStart)
	end := p.log.EndOffset()
	p.lag.Store(max(0, d.highWatermark-end))
	limit, _ := p.log.AckLimit()
	adopted := min(d.highWatermark, limit) // flushFetched adopts the rest after the sync
	hw := min(max(p.hw.Load(), adopted, minHighWatermark(p.log)), end)
	if hw != p.hw.Load() || end != at.end {
		p.setHighWatermark(p.log, hw)
	}
	return err
}

// truncate truncates a follower's log where it diverges from the leader's, and returns the new log end. The leader has
// sent its largest epoch that is not above the follower's last one, and the end of that epoch. If the follower never
// had that epoch, the next fetch finds the next divergence.
//
// Errors: errLeaderLacksCommitted, ErrAwaitingRepair, errOutdated and those of commitlog.Log.TruncateReplica.
func (p *Partition) truncate(at fetchPosition, leader EpochEnd) (int64, error) {
	epochsErr := p.readUnlocked(p.ownLog, func(log *commitlog.Log) error {
		preloadTruncation(log, truncationOffset(log, leader))
		return checkEpochEnd(log, leader.Epoch)
	})
	return p.rewrite(at, func() error {
		if epochsErr != nil {
			return epochsErr
		}
		to := truncationOffset(p.log, leader)
		if leader.Epoch != NoEpoch && p.refusesTruncation(to) {
			return errLeaderLacksCommitted
		}
		p.following.noteMissing(to < at.start) // the log restarts there, but the leader may have earlier records
		if committed := to < p.hw.Load(); committed || !at.mayBeAcknowledged(to) {
			return p.log.TruncateReplica(to, committed)
		}
		// The records are uncommitted but may have been acknowledged, so they are saved only if the disk has room.
		// Waiting for space would stall acks=all after an ordinary election, and then keep the replica out of the ISR.
		return p.log.TruncateUncommitted(to)
	})
}

// truncationOffset returns the end of the leader's epoch in whichever log it ends first (KIP-279). For example, if
// epoch 1 ends at offset 10 on the leader and at offset 8 here, the logs can agree only below offset 8.
func truncationOffset(log *commitlog.Log, leader EpochEnd) int64 {
	if epoch, end := log.EpochEnd(leader.Epoch); epoch >= 0 {
		return min(leader.EndOffset, end)
	}
	return leader.EndOffset
}

// preloadTruncation looks up an offset before the truncation takes the locks. The first access to a segment checks it,
// or waits for another reader that does, and that must not happen under the locks. It leaves errors to the truncation.
func preloadTruncation(log *commitlog.Log, offset int64) {
	slice, _ := log.Read(offset, commitlog.ReadOptions{UpTo: log.EndOffset(), SizeOnly: true})
	slice.Release()
}

// truncateUnchecked truncates a log without leader epochs to its high watermark, and returns the new log end. No leader
// can tell where such a log diverges. The high watermark may lag behind acknowledged records, so the truncated bytes
// are saved.
//
// Kafka's AbstractFetcherThread.truncateToHighWatermark neither waits for the leader nor saves the bytes.
func (p *Partition) truncateUnchecked(at fetchPosition) (int64, error) {
	return p.rewrite(at, func() error {
		err := p.log.TruncateReplica(p.hw.Load(), true)
		p.following.noteUnchecked(err != nil)
		return err
	})
}

// restart empties a follower's log that ends before the leader's begins.
func (p *Partition) restart(at fetchPosition, start int64) (int64, error) {
	return p.rewrite(at, func() error { return p.log.TruncateFully(start) })
}

// startFromTier empties a follower's log, and continues it after a remote segment.
func (p *Partition) startFromTier(at fetchPosition, start int64, s TierState) error {
	_, err := p.rewrite(at, func() error { return p.log.StartFromTier(start, s.Next, s.Epochs, s.Snapshot) })
	return err
}

// rewrite runs a truncation or a step of a backfill, and returns the new log end offset. It holds the write lock, so
// that readers never see a high watermark outside the log. It returns errOutdated unless the follower is still at the
// given position.
func (p *Partition) rewrite(at fetchPosition, change func() error) (end int64, err error) {
	// Do not even try on a full disk, because a truncation that fails takes the log directory offline.
	if p.cluster != nil && p.cluster.manager.opts.Dirs.LacksRoom(p.Name()) {
		return 0, commitlog.ErrDiskFull
	}
	defer p.notify()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.isAt(at) {
		return 0, errOutdated
	}
	err = change()
	end = p.log.EndOffset()
	p.acknowledgedEnd = min(p.acknowledgedEnd, end)
	p.expiry.loadedEnd = min(p.expiry.loadedEnd, end)
	p.setHighWatermark(p.log, min(max(p.hw.Load(), minHighWatermark(p.log)), end))
	return end, err
}

// mayBeAcknowledged reports whether records from an offset on may have been acknowledged, although they are above the
// high watermark: by this broker with acks=1, or by any leader before an unclean election.
func (at fetchPosition) mayBeAcknowledged(offset int64) bool {
	return offset < at.acknowledgedEnd || at.lastEpoch < at.uncleanEpoch
}
