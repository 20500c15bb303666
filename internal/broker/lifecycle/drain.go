package lifecycle

import (
	"context"
	"slices"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/cluster/health"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/kafka"
)

// Before a broker gives up a leadership, it suspends its lease and lets the followers fetch what it has acknowledged.

const (
	// drainTimeout limits that wait at shutdown, and for a replica whose records may be unreadable.
	drainTimeout      = 3 * time.Second
	drainPollInterval = 10 * time.Millisecond
)

// pollBriefly waits until done reports true, but at most for drainTimeout.
func pollBriefly(ctx context.Context, done func() bool) {
	ctx, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	for !done() && ctx.Err() == nil {
		await.Sleep(ctx, drainPollInterval)
	}
}

// listedIn returns a function that reports whether a partition is in a set.
func listedIn(ids map[kafka.TopicIDPartition]bool) func(health.Partition) bool {
	return func(p health.Partition) bool { return ids[p.ID()] }
}

// drain is the wait of a broker that steps aside. It has no deadline, because Kafka would not replace a leader that
// sends heartbeats.
type drain struct {
	resume func() // nil unless the lease is suspended
}

// postpone suspends the lease for as long as the decisions give up replicas, or wait to do so. It removes the
// leadership changes that would lose a record which was acknowledged after the input of the decision was collected.
func (w *drain) postpone(lease *replica.Lease, d *health.Decision) {
	if !d.Fence && !d.Drain && len(d.Resign) == 0 {
		if w.resume != nil {
			w.resume()
		}
		w.resume = nil
		return
	}
	if w.resume == nil {
		w.resume = lease.Suspend()
	}
	ids := lease.Unreplicated()
	d.Resign = slices.DeleteFunc(d.Resign, listedIn(ids))
	for _, id := range d.Withdrawn {
		delete(ids, id) // it has another leader already
	}
	if d.Fence && len(ids) > 0 {
		d.Fence = false
		d.Stale = false
	}
}
