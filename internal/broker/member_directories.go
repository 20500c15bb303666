package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
)

// misplaced returns the assignments that make the metadata agree with the disks. It leaves out a lost log until a
// leader has taken it back into the in-sync set.
//
// The request that makes a replica electable does not elect it, because the controller decides on the old directory. So
// the assignment is repeated for a partition that waits for this broker.
func (b *Broker) misplaced() (all []controller.DirectoryAssignment) {
	image := b.quorum.Image()
	self := image.Broker(b.config().NodeID)
	for r := range b.ownReplicas(image) {
		dir, found := b.dirs.DirectoryOf(r.name)
		if found && !b.member.lost.has(r.id) && (dir.ID != r.directory || r.awaitsElectionOf(self)) {
			all = append(all, r.assignedTo(dir.ID))
		}
	}
	return all
}

// awaitsElectionOf reports whether the partition has no leader although the controller could elect a broker.
func (r ownReplica) awaitsElectionOf(b *metadata.Broker) bool {
	if r.Leader != metadata.NoLeader || b == nil || !b.Active() || !b.HasLogDir(r.directory) {
		return false
	}
	return slices.Contains(r.ISR, b.ID) || len(r.ISR) == 0 && slices.Contains(r.ELR, b.ID)
}

// keepAssigning records the directories of new replicas, and of lost logs that are in sync again.
func (b *Broker) keepAssigning() {
	m := b.member
	for await.Sleep(m.working, quickHeartbeat) { // one pass covers a burst of changes
		select {
		case <-m.assign:
			_ = b.sendAssignments(m.working, b.misplaced) // it fails only at the stop
		case <-m.working.Done():
		}
	}
}

// longestAssignPause limits the back-off between attempts to assign directories.
const longestAssignPause = 10 * time.Second

// sendAssignments sends what due returns, until the controller has accepted all of it or ctx ends.
func (b *Broker) sendAssignments(ctx context.Context, due func() []controller.DirectoryAssignment) error {
	for wait := quickHeartbeat; ; wait = min(2*wait, longestAssignPause) {
		err := b.assignOnce(ctx, due)
		if err == nil {
			return nil
		}
		if !await.Sleep(ctx, wait) {
			return ctx.Err()
		}
		if wait > time.Second { // a refusal is normal for a topic that was just deleted
			b.log.Warn("cannot record the log directories of partitions in the metadata; trying again", "error", err)
		}
	}
}

func (b *Broker) assignOnce(ctx context.Context, due func() []controller.DirectoryAssignment) error {
	b.assigning.Lock()
	defer b.assigning.Unlock()
	return b.submitAssignments(ctx, due())
}

// resign gives up leaderships. Kafka has no request for that, but the controller replaces a leader whose replica is
// assigned to a lost directory. The true directory then follows twice: the first request makes the replica electable
// again, and the second elects it if the other replicas have failed meanwhile.
func (b *Broker) resign(ctx context.Context, partitions []*replica.Partition) error {
	b.assigning.Lock()
	defer b.assigning.Unlock()
	defer b.member.assign.Raise()
	var away, back []controller.DirectoryAssignment
	for _, p := range partitions {
		a := controller.DirectoryAssignment{Directory: kafka.DirLost, TopicID: p.TopicID, Partition: p.ID}
		away = append(away, a)
		a.Directory = b.recordedDirectory(b.quorum.Image(), p)
		if dir, found := b.dirs.DirectoryOf(p.Name()); found {
			a.Directory = dir.ID
		}
		back = append(back, a)
	}
	return errors.Join(b.submitAssignments(ctx, away), b.submitAssignments(ctx, back), b.submitAssignments(ctx, back))
}

// submitAssignments makes one attempt. The caller holds assigning.
func (b *Broker) submitAssignments(ctx context.Context, all []controller.DirectoryAssignment) error {
	command := controller.AssignReplicasToDirs{BrokerID: b.config().NodeID, BrokerEpoch: b.epoch, Assignments: all}
	if len(command.Assignments) == 0 {
		return nil
	}
	result, err := quorum.Ask[controller.AssignReplicasToDirsResult](ctx, b.quorum, command, auth.Anonymous)
	for _, refused := range result.Errs {
		if refused != nil {
			return refused
		}
	}
	return err
}

// reportFailed makes the controller move the leaderships of a failed directory. If the controller cannot be reached,
// only the end of the broker's session moves them, so the broker stops.
func (b *Broker) reportFailed(path string, cause error) {
	m := b.member
	m.beat.Raise()
	timeout := b.config().Member.LogDirFailureTimeout
	b.scheduler.After(timeout, func() {
		if m.current() != running {
			return // the heartbeat that unfences the broker reports the failure
		}
		self := b.quorum.Image().Broker(b.config().NodeID)
		for _, d := range b.dirs.Directories() {
			if d.Path == path && self != nil && slices.Contains(self.LogDirs, d.ID) {
				m.fail(fmt.Errorf("log directory %s has failed, and the controller has not confirmed that within %v "+
					"(log.dir.failure.timeout.ms): %w", path, timeout, cause))
			}
		}
	})
}
