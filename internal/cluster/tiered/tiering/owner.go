package tiering

import (
	"context"
	"fmt"
	"slices"
	"time"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/human"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/catalog"
)

// otherOwner describes another cluster that writes a partition's catalogs (its segment lists in the bucket).
type otherOwner struct {
	Conflict
	epoch int32 // leader epoch of that cluster's catalog
	since time.Time
	// certain means that the writer is not just a new leader that this broker has not heard of yet.
	certain bool
}

// successorDelay is far more than a broker that is in touch with the controller needs to hear of an election.
const successorDelay = 5 * time.Second

func (m *Manager) isForeign(c *catalog.Catalog) bool {
	return c.ClusterID != "" && c.ClusterID != m.o.ClusterID
}

// otherOwnerAmong returns the newest catalog that neither this cluster nor a predecessor has written, or nil. No other
// broker of this cluster has led in unusedEpoch or later. pruned is the value of g.pruned before the read.
func (m *Manager) otherOwnerAmong(
	g *guard, catalogs []*catalog.Catalog, unusedEpoch int32, pruned bool,
) *catalog.Catalog {
	for _, c := range slices.Backward(catalogs) {
		// A leader deletes the catalogs of earlier epochs, so if one reappears, its writer is still running.
		if c.LeaderEpoch >= unusedEpoch && c.LeaderEpoch != g.wroteEpoch.Load() ||
			pruned && (m.isForeign(c) || m.endsUnknown(c)) {
			return c
		}
	}
	return nil
}

// endsUnknown reports whether the last segment of a catalog is newer than everything that this cluster has uploaded.
func (m *Manager) endsUnknown(c *catalog.Catalog) bool {
	n := len(c.Segments)
	return n > 0 && c.Segments[n-1].EndOffset >= m.metadata.Table().Of(c.Partition).UploadedEnd() &&
		m.stateOf(c.Segments[n-1]) == tier.DeleteFinished
}

// findOtherOwner updates and returns the other owner of a leader's partition, or nil. That usually takes one request. A
// leader may delete catalogs and finished segments only if it gets neither an owner nor an error.
func (m *Manager) findOtherOwner(t *leaderTerm) (*otherOwner, error) {
	ctx, cancel := context.WithTimeout(t.ctx, storageTimeout)
	defer cancel()
	g := m.guardOf(t.replica)
	before, pruned := g.otherOwner.Load(), g.pruned.Load()
	catalogs, err := catalog.ReadAll(ctx, m.store, g.id, g.wroteEpoch.Load())
	if err != nil {
		if m.o.Recovery == config.RecoveryLocal {
			err = nil // this mode works with credentials that cannot list objects
		}
	} else if c := m.otherOwnerAmong(g, catalogs, t.epoch, pruned); c != nil {
		m.noteOtherOwner(g, c)
	} else {
		g.otherOwner.CompareAndSwap(before, nil) // keeps an owner that another job has found during this read
	}
	return g.otherOwner.Load(), err
}

// noteOtherOwner records the writer of a catalog. It logs each owner once.
func (m *Manager) noteOtherOwner(g *guard, c *catalog.Catalog) {
	g.mu.Lock()
	defer g.mu.Unlock()
	writer := "a copy or a restore of this cluster"
	if m.isForeign(c) {
		writer = fmt.Sprintf("cluster %q", c.ClusterID)
	}
	now := &otherOwner{epoch: c.LeaderEpoch, since: m.o.Clock(), Conflict: Conflict{
		fmt.Sprintf("%s wrote a catalog in leader epoch %d at %s", writer, c.LeaderEpoch,
			human.FormatTime(c.WrittenMs, time.UTC)),
		"Stop one of the two clusters permanently. To keep this one, " + restartWith(config.RecoveryLocal)}}
	if before := g.otherOwner.Load(); before != nil && before.epoch == now.epoch {
		now.since, now.certain = before.since, before.certain
	}
	if !now.certain && (m.isForeign(c) || m.confirmed() && m.o.Clock().Sub(now.since) >= successorDelay) {
		now.certain = true
		m.o.Logger.Error("the remote segments of a partition have another owner, so this cluster deletes none of them",
			"partition", g.id.String(), "reason", now.What, "advice", now.Advice)
	}
	g.otherOwner.Store(now)
}

// usedByOthers reports whether a catalog of a deleted topic's partition is not this cluster's.
func (m *Manager) usedByOthers(id tier.PartitionID) (bool, error) {
	ctx, cancel := context.WithTimeout(m.life, storageTimeout)
	defer cancel()
	catalogs, err := catalog.ReadAll(ctx, m.store, id, replica.NoEpoch)
	if err != nil && m.o.Recovery == config.RecoveryLocal {
		err = nil
	}
	return slices.ContainsFunc(catalogs, func(c *catalog.Catalog) bool { return m.isForeign(c) || m.endsUnknown(c) }), err
}
