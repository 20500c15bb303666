package tiering

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/catalog"
	"tidemark/internal/storage/tier/state"
)

// bucketCheck compares a replica with the bucket, to detect a log that is behind remote storage or a second cluster
// that writes there (another owner). It relies on catalogs, the segment lists that leaders store in the bucket.
type bucketCheck struct {
	*Manager
	guard *guard

	lead  replica.LeaderView // on a follower, it has only the log and replica.NoEpoch
	end   int64              // the offset after the last record of the log
	owner bucketOwner
	// remote is the partition's history in the bucket. It is loaded only if there is a discrepancy.
	remote *catalog.Partition
}

// ownerKind says whose catalog is the latest in the bucket. A check determines it once, before it decides.
type ownerKind int

const (
	// ownedBySelf means that no catalog keeps this replica from writing to the bucket.
	ownedBySelf ownerKind = iota
	// ownedByOther means that this replica can replace the owner only with a higher leader epoch.
	ownedByOther
	// ownedByOriginal means that this node is a restored backup, and the owner is the original, with an earlier leader
	// epoch. The backup takes over as a precaution, but can do without that; see replacesWriterOf.
	ownedByOriginal
)

// bucketOwner is the cluster that has last written a partition's catalog.
type bucketOwner struct {
	kind    ownerKind
	catalog *catalog.Catalog // nil for ownedBySelf
}

// errLeaderDecides leaves a follower's check unfinished, in case it becomes the leader.
var errLeaderDecides = errors.New("the bucket has another owner, which only the leader can change")

// run compares the replica with the bucket once, and acts on the result. It returns nil and no error if the replica may
// accept writes as a leader.
//
// Its steps only add facts, and each runs at most once: survey the replica and the bucket's end, compare the log with
// the bucket's history if there is a discrepancy, and compare the records if the decision depends on them. The last
// step acts.
func (c *bucketCheck) run() (*Conflict, error) {
	facts, discrepancy, err := c.survey()
	if err != nil {
		return nil, err
	}
	if discrepancy {
		if err := c.load(); err != nil && facts.mayLag() {
			return nil, err
		} else if err != nil {
			return c.rejectOnError(err)
		}
		facts.behind = c.remote.EndOffset > c.end
		facts.uploaded = c.uploadedByCluster()
		facts.purged = len(c.remote.Pieces) == 0
		facts.epochsAhead = c.lead.LeaderEpoch - c.remote.LeaderEpoch
	}
	if facts.needsComparison() {
		isPrefix, err := c.isPrefix()
		if err != nil {
			return c.rejectOnError(err)
		}
		facts.diverged = !isPrefix
	}
	conflict, err := c.act(decide(facts), c.owner.catalog)
	if c.owner.kind == ownedByOriginal && errors.Is(err, errCannotRaiseEpoch) {
		return c.act(decide(facts.withoutOtherOwner()), nil)
	}
	return conflict, err
}

// survey sets c.lead, c.end and c.owner, and returns the facts that do not need the bucket's history. There is a
// discrepancy if the bucket or the remote log metadata reaches beyond the log end.
func (c *bucketCheck) survey() (facts checkResults, discrepancy bool, err error) {
	g := c.guard
	if c.lead, err = g.replica.Leading(); err != nil {
		c.lead.LeaderEpoch = replica.NoEpoch
		if c.lead.Log, err = g.replica.Log(); err != nil {
			return facts, false, err
		}
	}
	facts = c.localFacts(g.id, c.lead)
	if facts.unclean {
		g.uncleanEpoch = c.lead.LeaderEpoch
	}
	facts.unclean = facts.leads && g.uncleanEpoch == c.lead.LeaderEpoch
	remoteEnd, owner, err := c.probe()
	if err != nil {
		return facts, false, err
	}
	g.update(func(p *checkProgress) { p.remoteEnd = remoteEnd })
	c.end = c.lead.Log.RecordsEnd()
	c.owner = owner
	facts.startup = !g.progress.Get().passed
	facts.otherOwner = owner.kind != ownedBySelf
	return facts, remoteEnd > c.end || c.behindMetadata(g.id, c.lead), nil
}

// localFacts returns the facts that depend on neither the bucket nor earlier checks.
func (m *Manager) localFacts(id tier.PartitionID, lead replica.LeaderView) checkResults {
	p := m.partitionState(id)
	facts := checkResults{leads: lead.LeaderEpoch != replica.NoEpoch, empty: isEmpty(lead.Log),
		replicated: len(p.Replicas) > 1,
		copied:     m.marker.copied, recovery: m.o.Recovery}
	// A sole replica cannot have lagged.
	facts.unclean = facts.leads && facts.replicated && p.LeaderRecoveryState == metadata.LeaderRecovering
	return facts
}

// act carries out a decision. other is the catalog of the owner that a takeover replaces, or nil.
func (c *bucketCheck) act(a action, other *catalog.Catalog) (*Conflict, error) {
	switch a {
	case accept:
	case leaveToLeader:
		return nil, errLeaderDecides
	case takeOver:
		return nil, c.takeOver(other)
	case skip:
		return c.rejectOnError(c.skip())
	case takeOverAndSkip:
		if err := c.raiseEpoch(c.highestEpoch(other)); err != nil {
			return c.rejectOnError(err)
		}
		return c.rejectOnError(c.skip())
	case keepLocal:
		// The operator's choice resolves an earlier conflict even if the controller cannot raise the epoch.
		err := c.raiseEpoch(c.highestEpoch(other))
		c.guard.update(func(p *checkProgress) { p.conflict = nil })
		return nil, err
	case rejectBehind:
		return c.behind(), nil
	case rejectDiverged:
		return c.diverged(), nil
	}
	return nil, nil
}

// highestEpoch returns the highest leader epoch in the bucket. The history may lack that of another owner, whose
// catalog may be unreadable.
func (c *bucketCheck) highestEpoch(other *catalog.Catalog) int32 {
	if other == nil {
		return c.remote.LeaderEpoch
	}
	return max(c.remote.LeaderEpoch, other.LeaderEpoch)
}

// rejectOnError turns a failure to catch up into a conflict.
func (c *bucketCheck) rejectOnError(err error) (*Conflict, error) {
	if err != nil {
		return catchingUp(c.lead.Log, err), err
	}
	return nil, nil
}

// probe returns the partition's end offset in the bucket, and its owner.
func (c *bucketCheck) probe() (remoteEnd int64, owner bucketOwner, err error) {
	g := c.guard
	log := c.lead.Log
	loaded := c.metadata.Loaded(g.id)
	ctx, cancel := context.WithTimeout(g.ctx, storageTimeout)
	defer cancel()
	entries, err := catalog.List(ctx, c.store, g.id)
	if err != nil {
		return 0, owner, err
	}
	unusedEpoch := c.lead.LeaderEpoch
	if unusedEpoch == replica.NoEpoch {
		unusedEpoch = c.partitionState(g.id).LeaderEpoch + 1
	}
	if remoteEnd, err = catalog.EndOffset(ctx, c.store, g.id, entries); err != nil {
		return 0, owner, err
	}
	if remoteEnd == 0 && !loaded && log.StartOffset() < log.LocalStartOffset() {
		return 0, owner, commitlog.ErrTierUnknown // file system storage needs the metadata to detect a missing mount
	}
	// Only an owner that this replica could not replace without a higher leader epoch matters for writes.
	self := c.claim(g.id, unusedEpoch, true)
	self.TakesOver = true
	self.Copy = false
	if _, refusal := catalog.Authorize(c.store, self, entries); refusal != nil {
		owner = bucketOwner{ownedByOther, &refusal.Catalog}
	} else if n := len(entries); n > 0 && c.replacesWriterOf(entries[n-1]) {
		owner = bucketOwner{ownedByOriginal, &entries[n-1].Catalog}
	}
	return remoteEnd, owner, nil
}

// replacesWriterOf reports whether this node is a restored backup, and a catalog is the original's. The backup takes
// over even a partition that is not behind, because the original could pass its leader epoch after a few elections.
// That is only a precaution, and is skipped if the controller cannot raise the epoch.
func (c *bucketCheck) replacesWriterOf(e catalog.Entry) bool {
	return c.o.Recovery == config.RecoveryBucket && c.marker.copied && !c.guard.progress.Get().passed &&
		e.WrittenMs < c.startedMs
}

// load sets c.remote. It reads the remote log metadata after the bucket, so that it recognizes all of this cluster's
// uploads.
//
// A catalog omits segments if its writer was behind, such as a leader that had lost its log, or another owner.
func (c *bucketCheck) load() (err error) {
	g := c.guard
	if err := c.loads.Acquire(g.ctx, 1); err != nil {
		return err
	}
	defer c.loads.Release(1)
	if c.remote, err = catalog.Load(g.ctx, c.store, g.id); err != nil {
		return err
	}
	if c.owner.kind != ownedBySelf && len(c.remote.Others) > 0 {
		if err := c.extend(catalog.LoadAll(g.ctx, c.store, g.id, catalog.Choice{catalog.Longest})); err != nil {
			return err
		}
	}
	if err := c.catchUp(g.ctx, g.id); err != nil && (c.remote.EndOffset > c.end || isEmpty(c.lead.Log)) {
		return err
	}
	if !c.behindMetadata(g.id, c.lead) || c.emptiedOnNewBranch() {
		return nil
	}
	return c.extend(catalog.Assemble(g.ctx, c.store, g.id, c.metadata.Table().Of(g.id).Finished(), nil, nil))
}

// emptiedOnNewBranch reports whether an empty log has reached the end of the bucket's history, and that history has a
// later leader epoch than any segment beyond it. An unclean election has then discarded those segments. The catalog
// need not show yet that the log's records were deleted.
func (c *bucketCheck) emptiedOnNewBranch() bool {
	return c.end > 0 && isEmpty(c.lead.Log) && c.remote.EndOffset <= c.end &&
		!anyReaches(c.metadata.Table().Of(c.guard.id).Finished(), c.end, c.remote.LeaderEpoch)
}

// extend replaces c.remote with a history that continues it.
func (c *bucketCheck) extend(longer *catalog.Partition, err error) error {
	if err == nil && longer.EndOffset > c.remote.EndOffset && continues(longer, c.remote.Pieces) {
		longer.LeaderEpoch = max(longer.LeaderEpoch, c.remote.LeaderEpoch)
		c.remote = longer
	}
	return err
}

// continues reports whether p includes the segment of the last piece. It returns true if there are no pieces.
func continues(p *catalog.Partition, pieces []state.Piece) bool {
	return len(pieces) == 0 ||
		slices.ContainsFunc(p.Own(), func(s tier.Segment) bool { return s.ID == pieces[len(pieces)-1].Segment.ID })
}

// uploadedByCluster reports whether this cluster uploaded everything that the bucket has beyond the log end.
func (c *bucketCheck) uploadedByCluster() bool {
	remoteEnd := c.metadata.Table().Of(c.guard.id).UploadedEnd()
	if len(c.remote.Pieces) == 0 {
		return c.remote.EndOffset <= remoteEnd
	}
	last := c.remote.Pieces[len(c.remote.Pieces)-1]
	return c.stateOf(last.Segment) != tier.DeleteFinished
}

// isPrefix reports whether the bucket's history contains all records of the log, apart from those below the bucket's
// start offset. Leader epochs cannot prove that, because a restored backup reuses them.
func (c *bucketCheck) isPrefix() (bool, error) {
	log := c.lead.Log
	last := c.end - 1
	ctx := c.guard.ctx
	local := log.LocalStartOffset()
	missing := catalog.Gaps(c.remote.Pieces)
	if hint := c.remote.Catalog; hint != nil && hint.LeaderEpoch == c.remote.LeaderEpoch {
		missing = append(missing, catalog.Gap{From: hint.StartOffset, To: c.remote.StartOffset})
	}
	switch {
	// The bucket lacks a range of offsets that the log has locally.
	case slices.ContainsFunc(missing, func(g catalog.Gap) bool { return max(g.From, local) < min(g.To, c.end) }):
		return false, nil
	case isEmpty(log):
		return true, nil
	// The bucket has deleted all of the log's offsets, so only the epochs can be compared.
	case last < c.remote.StartOffset:
		return log.EpochAt(last) <= c.remote.LeaderEpoch, nil
	// The log's last record is only in remote storage, so there is no local batch to compare.
	case last < local:
		pieces := c.metadata.Table().Of(c.guard.id).Pieces(log.Epochs(), c.end)
		epochs := checkpoint.EpochsIn(c.remote.Epochs, last, c.end)
		return len(epochs) > 0 && epochs[0].Epoch == log.EpochAt(last) &&
			(!c.remote.Ambiguous || continues(c.remote, pieces)), nil
	}
	slice, err := log.Read(last, commitlog.ReadOptions{MaxBytes: 1, MinOneBatch: true, UpTo: c.end})
	if err != nil {
		return false, err
	}
	defer slice.Release()
	batch, err := slice.Bytes()
	if err != nil {
		return false, err
	}
	return c.remote.HasBatch(ctx, c.store, batch, c.end)
}

func isEmpty(log *commitlog.Log) bool { return log.StartOffset() >= log.RecordsEnd() }

// behindMetadata reports whether a leader lacks records that it should have according to the remote log metadata. It
// sends no request.
func (m *Manager) behindMetadata(id tier.PartitionID, lead replica.LeaderView) bool {
	known := m.metadata.Table().Of(id)
	return continuesLog(known, lead.Log) && !m.localFacts(id, lead).mayLag() && known.LatestEpoch() <= lead.LeaderEpoch
}

// continuesLog reports whether the remote log metadata lists records after a log's end, ignoring records from which the
// log has diverged.
func continuesLog(known *state.Partition, log *commitlog.Log) bool {
	end := log.RecordsEnd()
	return known.UploadedEnd() > end && (isEmpty(log) || anyReaches(known.Finished(), end, log.EpochAt(end-1)))
}

// anyReaches reports whether one of the segments ends at or after both an offset and a leader epoch.
func anyReaches(segments []tier.Segment, offset int64, epoch int32) bool {
	return slices.ContainsFunc(segments, func(s tier.Segment) bool {
		return s.EndOffset >= offset && s.Epochs[len(s.Epochs)-1].Epoch >= epoch
	})
}

// partitionState returns the zero value for a partition that was just deleted.
func (m *Manager) partitionState(id tier.PartitionID) *metadata.Partition {
	if t := m.image.Load().TopicByID(id.TopicID); t != nil && t.Partition(id.Partition) != nil {
		return t.Partition(id.Partition)
	}
	return new(metadata.Partition)
}

func catchingUp(log *commitlog.Log, cause error) *Conflict {
	return &Conflict{fmt.Sprintf("remote storage has records beyond the log end offset %d, and the broker cannot "+
		"continue after them yet (%v)", log.RecordsEnd(), cause), "Fix that error. The broker retries automatically."}
}

// behind returns the conflict for a log that ends before the bucket does.
func (c *bucketCheck) behind() *Conflict {
	return &Conflict{fmt.Sprintf("the log ends at offset %d but the bucket at %d, as after the restore of a backup",
		c.end, c.remote.EndOffset), "Make sure that no other cluster uses the bucket. To continue after its records, " +
		restartWith(config.RecoveryBucket)}
}

// diverged returns the conflict for a log that has records which the bucket's longer history lacks.
func (c *bucketCheck) diverged() *Conflict {
	return &Conflict{fmt.Sprintf("the bucket reaches offset %d, but lacks records of this log, which ends at %d",
		c.remote.EndOffset, c.end), "Make sure that no other cluster uses the bucket. To keep the bucket's history, stop " +
		"the brokers, move the partition's directories away, and start once with --accept-lost-logs and --set " +
		config.RemoteRecoveryKey + "=" + config.RecoveryBucket + ". To keep the local history and reuse the offsets, " +
		restartWith(config.RecoveryLocal)}
}
