package tiering

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/base/locks"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/storage/tier"
)

// Kafka writes no catalogs, so a Kafka cluster is never recognized as another owner. A restored cluster keeps its
// leader epochs if its controllers run Kafka and it is not behind the bucket.

const (
	// parallelChecks is high because writes wait for the checks after a restart, and a check mostly waits for three
	// requests in sequence. At 50 ms each, this stays below the 5,500 reads per second that S3 allows for a prefix.
	parallelChecks = 128
	// parallelLoads limits the checks that load a partition's history, because each sends many requests at once.
	parallelLoads = 16
	// checkWait is how long appends wait for a check, counted from its start.
	checkWait = 5 * time.Second
)

// Conflict is a disagreement between a partition and its bucket.
type Conflict struct {
	What   string // the problem, as a clause to embed in a message
	Advice string // the remedy, in full sentences
}

// guard keeps a replica from reusing offsets. It blocks writes until a check has compared the replica's log with the
// bucket.
type guard struct {
	id      tier.PartitionID
	replica localReplica
	ctx     context.Context // ends when the node no longer has the replica
	end     context.CancelFunc
	wake    await.Signal // ends the delay between two attempts

	mu       locks.Mutex // serializes updates to progress
	progress await.Value[checkProgress]
	// uncleanEpoch is the last leader epoch that began with an unclean election. The cluster metadata forgets that when
	// the ISR grows, which can happen between two attempts. Only the check uses it.
	uncleanEpoch int32
}

// checkProgress is the state of a guard's check.
type checkProgress struct {
	running  bool
	deadline time.Time // when appends stop waiting for the result
	// passed means that the cluster knows of everything that the bucket has beyond this replica's log end.
	passed bool
	// epoch is the last leader epoch in which the log was not behind the bucket. requestedEpoch is the last one in which a
	// check was requested.
	epoch, requestedEpoch int32
	remoteEnd             int64     // the bucket's end offset when it was last reachable
	failure               error     // error of the last attempt
	conflict              *Conflict // found by the last attempt that did not fail
}

func (g *guard) update(change func(*checkProgress)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.progress.Get()
	change(&now)
	g.progress.Set(now)
}

func (m *Manager) findGuard(id tier.PartitionID) *guard {
	stored, _ := m.guards.Load(id)
	g, _ := stored.(*guard)
	return g
}

func (m *Manager) guardOf(r localReplica) *guard {
	id := r.TierID()
	if g := m.findGuard(id); g != nil && g.replica == r {
		return g
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if g := m.findGuard(id); g != nil && g.replica == r {
		return g
	} else if g != nil {
		g.end()
	}
	g := &guard{id: id, replica: r, wake: await.NewSignal(), uncleanEpoch: replica.NoEpoch}
	g.ctx, g.end = context.WithCancel(m.life)
	g.progress.Set(checkProgress{epoch: replica.NoEpoch, requestedEpoch: replica.NoEpoch})
	m.guards.Store(id, g)
	return g
}

// guardAll starts the checks of all tiered replicas. Followers are checked too, so that a leader change needs no
// request to object storage.
func (m *Manager) guardAll() {
	gone := map[any]any{}
	maps.Insert(gone, m.guards.Range)
	passed := true
	conflict := false
	for _, r := range m.replicas() {
		delete(gone, r.TierID())
		if log, err := r.Log(); err == nil && log.Tiered() {
			g := m.guardOf(r)
			m.require(g)
			p := g.progress.Get()
			passed = passed && p.passed
			conflict = conflict || p.conflict != nil
		}
	}
	for id, stored := range gone {
		if g, _ := stored.(*guard); m.guards.CompareAndDelete(id, g) {
			g.end()
		}
	}
	if passed || conflict {
		m.marker.valid.Store(!conflict)
	}
	m.updateMarker()
}

// updateMarker saves the check marker if the node has a tiered replica.
func (m *Manager) updateMarker() {
	remoteEnds := map[string]int64{}
	for _, stored := range m.guards.Range {
		g, _ := stored.(*guard)
		remoteEnds[markerKey(g.id)] = m.requiredEnd(g)
	}
	if len(remoteEnds) > 0 {
		m.marker.save(remoteEnds)
	}
}

// requiredEnd returns the offset that a log must reach to accept writes after a restart without a check.
func (m *Manager) requiredEnd(g *guard) int64 {
	loaded := m.metadata.Loaded(g.id)
	known := m.metadata.Table().Of(g.id)
	end := max(known.UploadedEnd(), m.marker.remoteEnds[markerKey(g.id)])
	if log, err := g.replica.Log(); err == nil && loaded && g.progress.Get().passed && !continuesLog(known, log) {
		return min(end, log.EndOffset()) // remote offsets beyond the log end belong to a diverged history
	}
	return end
}

// require starts a check if the replica needs one in its current role.
func (m *Manager) require(g *guard) {
	lead, err := g.replica.Leading()
	leads := err == nil
	isNew := lead.LeaderEpoch == 0 && m.marker.valid.Load() // a restart raises the epoch
	g.update(func(p *checkProgress) {
		switch {
		case p.passed && (!leads || p.epoch == lead.LeaderEpoch):
			// A check has passed for this role.
		case p.running && (!leads || p.requestedEpoch == lead.LeaderEpoch):
			// A check has been requested for this role.
		case leads && !p.running && (isNew || p.passed) && !m.behindMetadata(g.id, lead):
			// The partition is new or has passed before, so the remote log metadata is enough for this epoch.
			p.passed = true
			p.epoch = lead.LeaderEpoch
		default:
			if leads {
				p.requestedEpoch = lead.LeaderEpoch
			}
			if p.running {
				g.wake.Raise()
				return
			}
			p.running = true
			p.deadline = time.Now().Add(checkWait) //nolint:forbidigo // a context's deadline is in real time
			m.mu.Lock()
			defer m.mu.Unlock()
			if m.life.Err() == nil {
				m.running.Go(func() { m.checkUntilPassed(g) })
			}
		}
	})
}

// Admit implements [replica.AdmitFunc]. It returns nil if the partition's leader may append, and replica.ErrBehindTier
// if that might reuse offsets of the bucket. If wait is set, it waits briefly for a running check.
func (m *Manager) Admit(p *replica.Partition, wait bool) error {
	if !m.started.Get() {
		if !wait {
			return replica.ErrBehindTier
		}
		ctx, cancel := context.WithTimeout(m.life, checkWait)
		defer cancel()
		if _, err := m.started.Await(ctx, func(yes bool) bool { return yes }); err != nil {
			return replica.ErrBehindTier
		}
	}
	return m.admit(m.guardOf(p), wait)
}

// admit returns nil once a check has passed in the current leader epoch. If the check is stuck, as in an outage of
// object storage, blocked decides from local facts instead.
func (m *Manager) admit(g *guard, wait bool) error {
	for g.ctx.Err() == nil {
		lead, err := g.replica.Leading()
		if err != nil || g.progress.Get().epoch == lead.LeaderEpoch {
			return err
		}
		m.require(g)
		switch p := g.progress.Get(); {
		case !p.running: // the check has passed, and the next iteration compares its epoch
		case p.awaited() && wait:
			ctx, cancel := context.WithDeadline(g.ctx, p.deadline)
			_, _ = g.progress.Await(ctx, func(p checkProgress) bool { return !p.awaited() }) // the loop handles a timeout
			cancel()
		case p.awaited() || m.blocked(g, p, lead) != nil:
			return replica.ErrBehindTier
		default:
			return nil
		}
	}
	return replica.ErrNotLeader
}

// awaited reports whether the result of the check is still worth waiting for.
func (p checkProgress) awaited() bool {
	return p.running && p.failure == nil && p.conflict == nil &&
		time.Now().Before(p.deadline) //nolint:forbidigo // a context's deadline is in real time
}

// stuck reports whether the check has failed, is overdue, or has found a conflict.
func (p checkProgress) stuck() bool { return p.running && !p.awaited() }

// blocked returns why a leader whose check is not finished must reject writes, or nil.
func (m *Manager) blocked(g *guard, p checkProgress, lead replica.LeaderView) *Conflict {
	if p.conflict != nil {
		return p.conflict
	}
	cause := cmp.Or(p.failure, replica.ErrRemoteTimeout)
	switch end := lead.Log.EndOffset(); {
	case m.behindMetadata(g.id, lead):
		return catchingUp(lead.Log, cause)
	case m.o.Recovery == config.RecoveryLocal:
		return nil
	case p.remoteEnd > max(end, m.metadata.Table().Of(g.id).UploadedEnd()):
		return catchingUp(lead.Log, cause) // the checkMarker proves nothing: a restored disk snapshot has one too
	case m.marker.covers(g.id, end):
		return nil
	}
	return &Conflict{fmt.Sprintf("the log may be an old copy, and cannot be compared with the bucket (%v)", cause),
		"Writes resume when the broker can list and read the bucket. If its directories are not from a backup, you can " +
			restartWith(config.RecoveryLocal)}
}

func restartWith(mode string) string {
	return "start the brokers once with --set " + config.RemoteRecoveryKey + "=" + mode
}

// mayWork reports whether a leader may run a job. The catalog job waits for the check, because it overwrites the
// catalogs that the check reads.
func (m *Manager) mayWork(t *leaderTerm, k jobKind) bool {
	if lead, err := t.leading(); err != nil || !lead.Log.Tiered() {
		return true
	}
	g := t.guard
	if m.admit(g, true) != nil {
		return false
	}
	p := g.progress.Get()
	return k != cataloguing || !p.running || p.failure != nil && m.o.Recovery == config.RecoveryLocal
}

// writeConflict returns why a partition's leader rejects writes, or nil.
func (m *Manager) writeConflict(g *guard) *Conflict {
	p := g.progress.Get()
	if lead, err := g.replica.Leading(); err == nil && p.stuck() {
		return m.blocked(g, p, lead)
	}
	return nil
}

// checkUntilPassed repeats the check of a replica, and then queues the jobs that have waited for it.
func (m *Manager) checkUntilPassed(g *guard) {
	logged := ""
	for failures := 1; !m.attempt(g); failures++ {
		if blocked := m.writeConflict(g); blocked != nil && blocked.Advice != logged && g.ctx.Err() == nil {
			logged = blocked.Advice
			m.o.Logger.Error("a tiered partition rejects writes, so that no offset is used twice", "partition",
				g.id.String(), "reason", blocked.What, "advice", blocked.Advice)
		}
		if !g.wake.Wait(g.ctx, m.retryDelay(failures)) {
			return
		}
	}
	if logged != "" {
		m.o.Logger.Info("a tiered partition accepts writes again", "partition", g.id.String())
	}
	if !m.marker.valid.Load() {
		m.changed.Raise()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.partitions[g.id]; p != nil && p.term != nil {
		for k := range kinds {
			m.enqueue(p, k)
		}
	}
}

// attempt runs one check, and reports whether it has passed.
func (m *Manager) attempt(g *guard) (passed bool) {
	if m.checks.Acquire(g.ctx, 1) != nil {
		return false
	}
	defer m.checks.Release(1)
	c := &bucketCheck{Manager: m, guard: g}
	conflict, err := c.run()
	passed = conflict == nil && err == nil
	if conflict != nil {
		m.marker.valid.Store(false)
		m.marker.save(nil)
	}
	g.update(func(p *checkProgress) {
		p.failure = err
		if err == nil || conflict != nil {
			p.conflict = conflict
		}
		if passed {
			p.running = false
			p.passed = true
			p.epoch = c.lead.LeaderEpoch
		}
	})
	return passed
}
