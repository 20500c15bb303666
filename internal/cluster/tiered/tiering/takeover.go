package tiering

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/catalog"
)

// As in Kafka, an uncleanly elected leader continues at the end of its own log, unless that log is empty. It reuses the
// offsets of later remote segments, which stay in the bucket as another history. DeleteRecords may have removed records
// that the new leader lacks and that were never uploaded. In that case, the leader continues at the bucket's log start
// offset. It drops its local records, because they are older and the request deleted them too. A cluster that starts
// from a disk snapshot does the same, unless it is started with tidemark.remote.recovery=local.

// takeOver makes this cluster the owner of a partition's remote segments. The log must not be behind the bucket.
func (c *bucketCheck) takeOver(other *catalog.Catalog) error {
	if err := c.raiseEpoch(other.LeaderEpoch); err != nil || c.o.Recovery != config.RecoveryBucket {
		return err
	}
	// The former owner has deleted the remote segments below its log start offset.
	return c.guard.replica.RaiseStart(c.lead.LeaderEpoch, min(other.StartOffset, c.lead.Log.LocalStartOffset()))
}

// epochPoll is the interval for polling a replica that is about to get a new leader epoch.
const epochPoll = 10 * time.Millisecond

// raiseEpoch moves the leader epoch far above the highest one in the bucket, and waits until the replica has it.
func (c *bucketCheck) raiseEpoch(used int32) error {
	g := c.guard
	want := min(used, math.MaxInt32/2) + tier.TakeoverEpochs
	if c.lead.LeaderEpoch >= want {
		return nil
	}
	ctx, cancel := context.WithTimeout(g.ctx, catchUpTimeout)
	defer cancel()
	if err := c.requestEpoch(ctx, want); err != nil {
		return fmt.Errorf("raise the leader epoch to %d: %w", want, err)
	}
	c.o.Logger.Warn("taking over the remote segments of a partition", "partition", g.id.String(), "epoch", want)
	for c.lead.LeaderEpoch < want && await.Sleep(ctx, epochPoll) {
		lead, err := g.replica.Leading()
		if err != nil {
			return err
		}
		c.lead = lead
	}
	return ctx.Err()
}

var errCannotRaiseEpoch = errors.New("the controller is Kafka, which cannot do that")

func (c *bucketCheck) requestEpoch(ctx context.Context, want int32) error {
	id := c.guard.id
	p := c.partitionState(id)
	self := c.image.Load().Broker(c.o.NodeID)
	if self == nil {
		return replica.ErrNotLeader
	}
	proposal := controller.ISRProposal{TopicID: id.TopicID, Partition: id.Partition, LeaderEpoch: c.lead.LeaderEpoch,
		PartitionEpoch: p.PartitionEpoch, LeaderRecoveryState: p.LeaderRecoveryState, MinLeaderEpoch: want}
	for _, member := range p.ISR {
		proposal.ISR = append(proposal.ISR, controller.ISRMember{BrokerID: member, BrokerEpoch: -1})
	}
	result, err := c.o.AlterPartition(ctx, controller.AlterPartition{BrokerID: self.ID, BrokerEpoch: self.Epoch,
		Proposals: []controller.ISRProposal{proposal}})
	switch {
	case err != nil:
		return err
	case result.Partitions[0].Err != nil:
		return result.Partitions[0].Err
	case result.Partitions[0].LeaderEpoch < want:
		return errCannotRaiseEpoch
	}
	return nil
}

// skip advances the log to the bucket's end offset. It writes the remote log metadata first: once the metadata lists
// the last segment, any leader can finish the work without the operator.
func (c *bucketCheck) skip() error {
	g := c.guard
	log := c.lead.Log
	producers, err := c.remote.Producers(g.ctx, c.store)
	for _, piece := range c.remote.Pieces {
		s := piece.Segment
		if err == nil && c.stateOf(s) == tier.DeleteFinished {
			err = c.recordTransition(g.ctx, s, tier.CopyStarted)
		}
		if err == nil && c.stateOf(s) == tier.CopyStarted {
			err = c.recordTransition(g.ctx, s, tier.CopyFinished)
		}
	}
	if err != nil {
		return err
	}
	err = g.replica.SkipToTier(replica.TierSkip{LeaderEpoch: c.lead.LeaderEpoch, From: c.end,
		Start: max(log.StartOffset(), c.remote.StartOffset), Next: c.remote.EndOffset, Epochs: c.remote.Epochs,
		Producers: producers, NowMs: c.nowMs()})
	if err != nil {
		return err
	}
	c.starts.save(c.o.LogDirs)
	c.o.Logger.Warn("the log was behind remote storage, and now continues after it; records that were never uploaded "+
		"are lost", "partition", g.id.String(), "from", c.end, "to", c.remote.EndOffset)
	for _, b := range c.remote.Others {
		c.o.Logger.Warn("the bucket holds another history, which only tidemark log reads", "partition", g.id.String(),
			"history", b.String())
	}
	return nil
}
