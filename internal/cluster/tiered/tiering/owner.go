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

const (
	// successorDelay is far more than a broker that is in touch with the controller needs to hear of an election.
	successorDelay = 5 * time.Second
	// ownerCheckTimeout limits how long the search for another owner delays a deletion.
	ownerCheckTimeout = 10 * time.Second
)

func (m *Manager) isForeign(c *catalog.Catalog) bool {
	return c.ClusterID != "" && c.ClusterID != m.o.ClusterID
}

// otherOwnerAmong returns the newest catalog that neither this cluster nor a predecessor has written, or nil. No other
// broker of this cluster has led in unusedEpoch or later.
func (m *Manager) otherOwnerAmong(g *guard, catalogs []*catalog.Catalog, unusedEpoch int32) *catalog.Catalog {
	for _, c := range slices.Backward(catalogs) {
		// A leader deletes the catalogs of earlier epochs, so if one reappears, its writer is still running.
		if c.LeaderEpoch >= unusedEpoch && c.LeaderEpoch != g.wroteEpoch.Load() ||
			g.pruned.Load() && (m.isForeign(c) || m.endsUnknown(c)) {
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

// findOtherOwner updates and returns g.otherOwner for the leader of an epoch. That usually takes one request. If the
// catalogs cannot be read, it returns the last result with the error. Jobs run concurrently, so a job must act on the
// returned owner: another job may overwrite g.otherOwner with what it read earlier.
func (m *Manager) findOtherOwner(ctx context.Context, g *guard, epoch int32) (*otherOwner, error) {
	pruned := g.pruned.Load()
	catalogs, err := catalog.ReadAll(ctx, m.store, g.id, g.wroteEpoch.Load())
	if err != nil || pruned != g.pruned.Load() {
		return g.otherOwner.Load(), err
	}
	return m.noteOtherOwner(g, m.otherOwnerAmong(g, catalogs, epoch)), nil
}

// noteOtherOwner records and returns the writer of a catalog, or nil if c is nil. It logs each owner once.
func (m *Manager) noteOtherOwner(g *guard, c *catalog.Catalog) *otherOwner {
	g.mu.Lock()
	defer g.mu.Unlock()
	if c == nil {
		g.otherOwner.Store(nil)
		return nil
	}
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
	return now
}

// hasOtherOwner reports whether a leader must not delete. If the catalogs cannot be read, the last result stands.
func (m *Manager) hasOtherOwner(t *leaderTerm) bool {
	ctx, cancel := context.WithTimeout(t.ctx, ownerCheckTimeout)
	defer cancel()
	other, _ := m.findOtherOwner(ctx, m.guardOf(t.replica), t.epoch) // the job that writes the catalog reports a failure
	return other != nil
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
