package broker

import (
	"context"
	"sync/atomic"
	"time"

	"tidemark/internal/broker/access"
	"tidemark/internal/broker/budget"
	"tidemark/internal/broker/coordination"
	"tidemark/internal/broker/loggers"
	"tidemark/internal/broker/settings"
	"tidemark/internal/broker/tiers"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/cluster/peer"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/share/deadletter"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/serve/api"
	"tidemark/internal/serve/incident"
	"tidemark/internal/serve/server"
)

// serviceOptions are the role-specific inputs of a service.
type serviceOptions struct {
	clusterID string
	metadata  quorum.Source
	// clientView is the metadata as clients see it.
	clientView quorum.Source
	features   func() protocol.Features
	// replication and connect reach the other brokers, and rpc serves their RPCs. All are nil without other brokers.
	rpc         api.NodeRPC
	replication *replica.Cluster
	connect     func(other *metadata.Broker, timeout time.Duration) (*peer.Conn, error)
	// rejects is passed to api.Options.
	rejects func(key int16) bool
	// frozen and ownGroups are passed to coordination.Options.
	frozen, ownGroups bool
	standby           *api.Standby
}

// brokerService holds the components of the broker role: partitions, coordinators, and the server for clients.
type brokerService struct {
	base *baseNode
	dirs *disks
	o    serviceOptions

	coordinators *coordination.Coordinators
	replicas     *replica.Manager
	deletions    incident.DeletionLog
	// applied is the image that the partitions follow. The image of o.metadata can be ahead of it.
	applied atomic.Pointer[metadata.Image]

	// Set by serve.
	gate   *submitGate
	api    *api.API
	server *server.Server
}

// checkService runs the checks common to all roles that own partitions, and applies the configs of the expected
// metadata.
func checkService(b *baseNode, dirs *disks, expected *metadata.Image) error {
	if err := checkPartitions(b, dirs, expected); err != nil {
		return err
	}
	return b.secureListeners()
}

// checkPartitions is the part of checkService that can be left until the listeners are secured.
func checkPartitions(b *baseNode, dirs *disks, expected *metadata.Image) error {
	if err := b.settings.ApplyAtStartup(expected); err != nil {
		return err
	}
	if err := dirs.Logs().CheckPartitionDirs(dirs.assignments(func() *metadata.Image { return expected })); err != nil {
		return err
	}
	access.WarnOfUsers(b.log, b.settings.Node(), expected)
	b.listeners.WarnOfUnusableUsers(expected)
	return nil
}

// newBrokerService creates the coordinators and the manager of the partitions. It opens no log.
func newBrokerService(b *baseNode, dirs *disks, o serviceOptions) *brokerService {
	s := &brokerService{base: b, dirs: dirs, o: o}
	s.coordinators = coordination.New(coordination.Options{Settings: b.settings, Metadata: o.metadata,
		ClientImage: o.clientView.Image, Connect: o.connect, Frozen: o.frozen, OwnGroups: o.ownGroups, Loggers: b.loggers,
		Metrics: b.metrics, MemoryLimit: b.memoryLimit, Clock: b.opts.Clock, Mux: b.mux, Crashed: dirs.crashed.Load,
		Replication: o.replication})
	b.stops.call(completePending, s.coordinators.CompletePending)
	b.stops.call(closeCoordinators, s.coordinators.Close)

	s.applyConfigs(o.metadata.Image())
	s.replicas = replica.NewManager(replica.Options{NodeID: b.config().NodeID, Dirs: dirs.Logs(),
		TopicConfig: b.settings.Topic, DefaultsVersion: b.settings.TopicDefaultsVersion,
		Timer: replica.RealTimer, Leadership: s.coordinators.OnLeadershipChange,
		Logger: b.loggers.Logger(loggers.Replica), Cluster: o.replication, Tier: b.tiers.ForReplicas(),
		Admit: b.tiers.Admit(), Clock: b.opts.Clock,
		TierSettings: func() replica.TierSettings { return tiers.ReadSettings(b.settings.Node()) }})
	b.tiers.StartReading(s.replicas, o.connect)
	b.stops.call(completePending, s.replicas.EndWaits)
	b.stops.call(closeReplicas, b.metrics.ForgetNode) // waits for a scrape that reads the logs
	b.stops.call(closeReplicas, s.replicas.Close)
	b.metrics.WatchReplicas(s.replicas)
	s.coordinators.Attach(s.replicas)

	dirs.onFailure(s.replicas.Offline)
	dirs.onOnline(func(partitions []kafka.TopicPartition) {
		s.replicas.Online(partitions)
		if b.ready.Load() {
			dirs.broker.AnnounceOnline()
		}
	})
	return s
}

// Replicas implements lifecycle.Partitions.
func (s *brokerService) Replicas() *replica.Manager { return s.replicas }

// Load implements lifecycle.Partitions.
func (s *brokerService) Load(ctx context.Context, image *metadata.Image) error {
	s.applied.Store(image)
	return s.dirs.load(ctx, s.applied.Load)
}

// Follow applies a new image. Configs come first, because new partitions are opened with them.
func (s *brokerService) Follow(d *metadata.Delta, image *metadata.Image) {
	b := s.base
	if len(d.Configs()) > 0 || d.FeaturesChanged() {
		s.applyConfigs(image)
	}
	s.applied.Store(image)
	deadletter.WarnOfProblems(b.log, image, b.settings.Node(), d.Configs())
	s.deletions.Follow(d, b.opts.Clock())
	b.tiers.Follow(d, image)
	if err := s.replicas.Apply(d); err != nil {
		b.log.Error("cannot apply a metadata change to the partitions", "error", err)
	}
	b.tiers.ImageApplied(image)
	s.coordinators.Follow(d, image)
	b.quotas.Apply(image)
	if budget.ChangesLimits(d) && b.ready.Load() {
		b.scheduler.Soon(s.limitConnections)
	}
}

// applyConfigs overrides the static broker configs with the dynamic ones.
func (s *brokerService) applyConfigs(image *metadata.Image) {
	s.base.settings.Apply(image)
	compaction := settings.Cleaner(s.base.config())
	compaction.DedupeBufferBytes = budget.CleanerBytes(s.base.config(), s.base.memoryLimit.Bytes())
	s.dirs.Logs().Cleaner().Configure(compaction)
	s.reconfigure()
}

// reconfigure passes the current configs to the components that keep their own copy.
func (s *brokerService) reconfigure() {
	b := s.base
	s.dirs.Logs().Configure(settings.DynamicDirectories(b.config()))
	b.reconfigureListeners()
	if !b.ready.Load() {
		return // the remaining components read the current configs when they start
	}
	b.scheduler.Soon(func() {
		s.limitConnections()
		b.limitControllerConnections()
		s.dirs.broker.AnnounceCordoned()
	})
}

func (s *brokerService) scheduleHighWatermarks() {
	interval := s.base.config().ReplicaHighWatermarkCheckpointInterval
	s.base.scheduler.Every(interval, interval, s.replicas.CheckpointHighWatermarks)
	s.dirs.syncs.start(s.applied.Load, interval)
}

// startTiering starts uploading and deleting remote segments. Call it after serve. inSession is nil on a single
// node.
func (s *brokerService) startTiering(inSession func() bool) error {
	return s.base.tiers.StartTasks(tiers.TaskOptions{Replicas: s.replicas, Logs: s.dirs.Logs(),
		MetadataDir: s.dirs.MetadataDir().Path,
		ClusterID:   s.o.clusterID, Controller: s.o.metadata,
		InSession: inSession, CreateTopic: s.api.CreateOwnTopic})
}
