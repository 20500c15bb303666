package replica

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/base/locks"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/quota"
)

// Cluster connects a [Manager] to the other nodes. All functions are required.
type Cluster struct {
	BrokerEpoch func() int64
	// Connect opens a connection to a leader. After an error, the fetcher closes it and calls Connect again.
	Connect        func(ctx context.Context, leader *metadata.Broker) (Conn, error)
	AlterPartition func(context.Context, controller.AlterPartition) (controller.AlterPartitionResult, error)
	// Resign implements [Partition.StepAside]. It must not block, and may be nil.
	Resign func(id kafka.TopicIDPartition, r Resignation)
	// AcceptsLoss reports whether the operator has given up the holes that no replica can fill. It may be nil.
	AcceptsLoss func(id kafka.TopicIDPartition) bool
	// Created is called when new partitions have received their logs. It must not block.
	Created func()
	// Settings is called when the broker's configs may have changed.
	Settings func() Settings
	// Clock measures waits and lag. Unlike Options.Clock, it is never compared with the clocks of other brokers.
	Clock func() time.Time
	// Lease may be nil.
	Lease *Lease
	// Standby lets followers serve all consumer reads as if they were leaders.
	Standby bool
}

// Settings are the broker's configs for replication.
type Settings struct {
	LagTime          time.Duration // replica.lag.time.max.ms
	FetchWait        time.Duration // replica.fetch.wait.max.ms
	FetchBackoff     time.Duration // replica.fetch.backoff.ms
	Fetchers         int32         // num.replica.fetchers
	FetchMinBytes    int32         // replica.fetch.min.bytes
	FetchMaxBytes    int32         // replica.fetch.max.bytes
	ResponseMaxBytes int32         // replica.fetch.response.max.bytes
	ThrottleWindows  quota.Windows // replication.quota.window.*
	RackAware        bool          // replica.selector.class
}

// retryBackoff is the shortest wait before a request to another node is repeated.
const retryBackoff = 50 * time.Millisecond

// replication is the part of a Manager that only a broker in a cluster has.
type replication struct {
	Cluster
	manager  *Manager
	logger   *slog.Logger
	image    atomic.Pointer[metadata.Image]
	settings atomic.Pointer[Settings]

	ctx        context.Context
	stop       context.CancelFunc
	running    sync.WaitGroup
	spawn      func(loop func()) // simulations replace it to step through the loops themselves
	background func(task func()) // like spawn, for a task that a simulation can run at once

	backlog   creationBacklog
	clocks    peerClocks
	proposals proposalQueue
	repairs   repairQueue
	yields    yields

	keepFollowers atomic.Bool // see Manager.KeepFollowers
	fetched       sync.Map    // an *atomic.Bool for each broker; see Manager.HasFetched

	sending   throttle      // limits what this broker sends as a leader
	receiving throttle      // limits what it fetches as a follower
	downloads chan struct{} // a semaphore; see maxDownloads

	// assignMu guards the remaining fields. It is taken before fetcher.mu, and never held with a partition's mu.
	assignMu locks.Mutex
	fetchers map[fetcherID]*fetcher
	assigned map[*Partition]*fetcher
}

func newReplication(m *Manager) *replication {
	r := &replication{Cluster: *m.opts.Cluster, manager: m, logger: m.opts.Logger,
		proposals: proposalQueue{added: await.NewSignal()},
		fetchers:  map[fetcherID]*fetcher{}, assigned: map[*Partition]*fetcher{},
		downloads: make(chan struct{}, maxDownloads)}
	r.backlog.waiting = map[kafka.TopicPartition]*metadata.LocalPartition{}
	r.repairs.added = await.NewSignal()
	r.ctx, r.stop = context.WithCancel(context.Background())
	r.spawn = func(loop func()) {
		if r.ctx.Err() == nil {
			r.running.Go(loop)
		}
	}
	r.background = r.spawn
	return r
}

// Close stops the fetchers and ISR updates, and waits for them and any log creation to finish.
func (m *Manager) Close() {
	m.readers.stop()
	if m.cluster == nil {
		return
	}
	m.changeMu.Lock()
	m.cluster.assignMu.Lock()
	m.cluster.stop()
	m.cluster.assignMu.Unlock()
	m.changeMu.Unlock()
	m.cluster.running.Wait()
}

// applyImage reads the brokers and configs from a new image. It runs before the partitions change their roles.
func (r *replication) applyImage(d *metadata.Delta) {
	r.image.Store(d.Image())
	if r.settings.Load() != nil && len(d.Configs()) == 0 {
		return
	}
	settings := r.Settings()
	r.sending.rules.Store(r.throttleRules("leader", settings.ThrottleWindows))
	r.receiving.rules.Store(r.throttleRules("follower", settings.ThrottleWindows))
	switch old := r.settings.Swap(&settings); {
	case old == nil: // the first image
		r.spawn(r.sendProposals)
		r.spawn(r.watchLag)
		r.spawn(r.repairCorruption)
	case old.Fetchers != settings.Fetchers:
		for _, p := range r.manager.Partitions() {
			r.assignFetcher(p)
		}
	}
}

// follow reassigns partitions to fetchers after their roles have changed.
func (r *replication) follow(changes metadata.LocalChanges) {
	for _, list := range [][]metadata.LocalPartition{changes.Leaders, changes.Followers} {
		for _, tp := range list {
			if p, err := r.manager.PartitionByID(tp.Topic.ID, tp.ID); err == nil {
				r.assignFetcher(p)
			}
		}
	}
	r.updateFetchers()
}

// followBrokers stops the high watermark and DeleteRecords from waiting for a fenced broker. Fetch sessions recheck
// their partitions, because a follower may now be eligible for the ISR, stale, or a preferred read replica.
func (r *replication) followBrokers(d *metadata.Delta, earlier *metadata.Image) {
	if len(d.Brokers()) == 0 {
		return
	}
	for _, p := range r.manager.Partitions() {
		p.changed(allWatchersIf(p.reviewFollowers(earlier)))
	}
}

// sleep waits for d or for wake, which may be nil. It returns false if ctx has ended.
func (r *replication) sleep(ctx context.Context, d time.Duration, wake await.Signal) bool {
	over := await.NewSignal()
	defer r.manager.opts.Timer(d, over.Raise)()
	select {
	case <-over:
	case <-wake:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
