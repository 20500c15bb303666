package lifecycle

import (
	"context"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/broker/ownership"
	"tidemark/internal/broker/settings"
	"tidemark/internal/cluster/health"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/cluster/peer"
	"tidemark/internal/cluster/replica"
)

// WatchdogOptions are the inputs of a [Watchdog].
type WatchdogOptions struct {
	Settings *settings.Live
	Dirs     *ownership.Dirs
	Mux      *noderpc.Mux
	Verdict  *health.Verdict
	Log      *slog.Logger

	// Controller is nil unless the node is a controller in a cluster.
	Controller *quorum.Controller

	// The remaining fields are set only for a broker that can lead partitions in a cluster.
	Broker *Manager
	Peers  Peers
	// Disconnect closes the connections of all clients.
	Disconnect func()
}

// Watchdog checks a node's health, and carries out the decisions of package health. It never waits for a disk, or for a
// lock that is held during I/O. While nothing is suspicious, it sends no requests.
type Watchdog struct {
	o      WatchdogOptions
	id     int32
	probes prober

	cancel  context.CancelFunc
	running sync.WaitGroup
	due     await.Signal // triggers a step

	followers followerWatch
	silent    atomic.Pointer[[]int32] // see followerWatch.tick

	// Only the goroutine that runs decide uses these.
	node      health.Node
	view      health.View
	toKafka   peer.Pool[int64, *peer.Conn] // by broker epoch
	last      health.Decision
	wasFenced bool
	drain     drain
}

// StartWatchdog starts the checks. An idle disk is probed as often as Kafka writes its high watermarks, so that both
// notice a failed disk equally soon.
func StartWatchdog(o WatchdogOptions) *Watchdog {
	c := o.Settings.Broker()
	w := &Watchdog{o: o, id: c.NodeID, due: await.NewSignal(),
		probes: prober{dirs: o.Dirs, metadataPath: o.Dirs.MetadataDir().Path,
			interval: c.ReplicaHighWatermarkCheckpointInterval},
		node: health.Node{ID: c.NodeID, FencedWithin: max(c.Member.SessionTimeout, replica.DefaultSessionTimeout) * 4 / 3}}
	w.silent.Store(new([]int32))
	w.toKafka.MaxIdle = 1
	askHealth.Handle(o.Mux, w.report)
	askPing.Handle(o.Mux, func(context.Context, struct{}) (struct{}, error) { return struct{}{}, nil })
	var ctx context.Context
	ctx, w.cancel = context.WithCancel(context.Background())
	w.running.Go(func() { w.watch(ctx) })
	w.running.Go(func() { w.decide(ctx) })
	return w
}

// Stop ends the checks. The last decision stays in effect.
func (w *Watchdog) Stop() {
	w.cancel()
	w.running.Wait()
	w.toKafka.Close()
}

// AwaitProbes waits until no probe uses a directory. Call it after Stop.
func (w *Watchdog) AwaitProbes() { w.probes.stop() }

// watch runs the local checks, and triggers steps from the first suspicion until one step after the last.
func (w *Watchdog) watch(ctx context.Context) {
	for wasSuspicious := false; awaitTick(ctx); {
		w.probes.tick()
		disks := w.probes.summary()
		suspicious := disks.problem != "" || w.o.Verdict.Status().Problem != ""
		if m := w.o.Broker; m != nil {
			silent := w.followers.tick(m)
			w.silent.Store(&silent)
			suspicious = suspicious || len(silent) > 0 || m.heartbeatsOverdue()
		}
		if w.o.Controller != nil && (disks.pending > 0 || disks.metadataStalled) {
			w.o.Controller.FollowNewerLeader()
		}
		if suspicious || wasSuspicious {
			w.due.Raise()
		}
		wasSuspicious = suspicious
	}
}

// probeSystemCalls is the number of system calls in a disk probe.
const probeSystemCalls = 6

// awaitTick waits for the next tick, and returns false if ctx has ended. On a node that lacks CPU time, a probe waits
// in the run queue after each system call. A tick waits there as often, so that this time is not held against the disk.
func awaitTick(ctx context.Context) bool {
	if !await.Sleep(ctx, health.Tick) {
		return false
	}
	for range probeSystemCalls {
		runtime.Gosched()
	}
	return true
}

func (w *Watchdog) decide(ctx context.Context) {
	for {
		select {
		case <-w.due:
			w.step(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// step makes one decision. It gives up the quorum leadership if the disk of the metadata log has stalled, collects the
// reports of the other brokers, and passes them to health.Node with the state of the disks.
func (w *Watchdog) step(ctx context.Context) {
	disks := w.probes.summary()
	m := w.o.Broker
	if c := w.o.Controller; c != nil && disks.metadataStalled && c.Status().Leader == w.id {
		successors := w.healthyVoters(ctx, disks.problem)
		if disks = w.probes.recheck(ctx); disks.metadataStalled {
			c.Yield(ctx, successors)
		}
	}
	var in health.Input
	if m != nil {
		w.askBrokers(ctx, disks.problem, &in)
		if disks.problem != "" {
			disks = w.probes.recheck(ctx)
		}
		in.View = w.view
		in.Applied = m.observer.Applied()
		in.NoController = m.heartbeatsOverdue()
		in.Unreplicated = m.lease.Unreplicated()
	}
	in.Disk = disks.problem
	in.Dir = disks.dir
	in.FullDirs = disks.full
	in.HasRoom = disks.hasRoom
	in.WritableDirs = disks.writable
	if ctx.Err() != nil {
		return
	}
	in.Now = time.Now()
	d := w.node.Step(in)
	w.o.Verdict.Set(d.Status)
	w.logChange(w.last.Status, d.Status)
	if m != nil {
		w.apply(ctx, m, &d)
	}
	if d.AskAll && in.OnlyWitnesses {
		w.due.Raise()
	}
	w.last = d
}

// apply carries out a decision.
func (w *Watchdog) apply(ctx context.Context, m *Manager, d *health.Decision) {
	w.drain.postpone(m.lease, d)
	m.avoidLeadership.Store(d.AvoidLeadership)
	m.replicas.KeepFollowers(d.KeepFollowers)
	moved := w.giveUpReplicas(ctx, m, d)
	if len(d.Resign)+len(d.Withdrawn)+len(w.last.Withdrawn) > 0 {
		m.replicas.Withdraw(d.Withdrawn)
	}
	if m.wantFence.Swap(d.Fence) != d.Fence {
		m.heartbeatNow.Raise()
	}
	// With stale metadata, the broker may be fenced without seeing it there.
	fenced := d.Stale && (d.Problem == health.CutOff || d.Fence && (m.fenced.Load() || !w.isActive(w.id)))
	m.staleMetadata.Store(d.Stale)
	m.servesNothing.Store(fenced)
	m.coordinates.Store(!fenced && d.Coordinates)
	// Requests that wait for the disk cannot be completed, so their clients would wait for their own timeouts.
	justFenced := fenced && !w.wasFenced
	if justFenced || moved && d.Stalled() {
		w.o.Disconnect()
	}
	w.wasFenced = fenced
}

// giveUpReplicas resigns replicas or leaves that to the fencing, and reports whether a leadership has moved.
//
// Fencing would move the leaderships and remove the broker from the metadata at the same moment. A leader therefore
// resigns first, and d.Fence is cleared until the fencing delay has passed. If it cannot resign, it is fenced at once.
func (w *Watchdog) giveUpReplicas(ctx context.Context, m *Manager, d *health.Decision) (moved bool) {
	leads := slices.ContainsFunc(d.Resign, func(p health.Partition) bool { return p.Leader == w.id })
	if d.Fence && (w.last.Fence || !leads && !m.mustStayListed()) {
		d.Resign = nil
		d.Withdrawn = nil // a fenced broker cannot join an ISR, so it may keep fetching
		return false
	}
	if len(d.Resign) > 0 && (m.heartbeatsOverdue() || !w.handOver(ctx, m, d)) {
		return false
	}
	d.Fence = false
	if leads {
		m.fencingDelay.restart() // a stalled disk can keep the new leaders out of the image
	}
	return leads
}

// handOver resigns the replicas of d.Resign, adds them to d.Withdrawn, and reports whether it has succeeded. They stop
// fetching first, because one more fetch would make their leaders wait for them again.
func (w *Watchdog) handOver(ctx context.Context, m *Manager, d *health.Decision) bool {
	all := d.Withdrawn
	for _, p := range d.Resign {
		all = append(all, p.ID())
	}
	m.replicas.Withdraw(all)
	if err := m.resign(ctx, d.Resign); err != nil {
		if len(w.last.Resign) == 0 && ctx.Err() == nil {
			w.o.Log.Warn("cannot hand partitions to other brokers; retrying", "error", err)
		}
		return false
	}
	w.node.Resigned(d.Resign)
	d.Withdrawn = all
	return true
}

func (w *Watchdog) logChange(before, now health.Status) {
	unhealthy := func(s health.Status) bool { return s.Problem != "" && !s.Recovering }
	attrs := []any{"cause", string(now.Problem)}
	if now.Dir != "" {
		attrs = append(attrs, "dir", now.Dir)
	}
	switch {
	case now.Aside && !before.Aside:
		w.o.Log.Warn("this broker steps aside, because "+now.Problem.Describe(), append(attrs, "replicas_kept", now.Kept)...)
	case unhealthy(now) && !unhealthy(before):
		w.o.Log.Warn("this node is unhealthy, because "+now.Problem.Describe(), attrs...)
	case !unhealthy(now) && unhealthy(before):
		w.o.Log.Info("this node is healthy again", "cause", string(before.Problem))
	}
}
