package tiering

import (
	"context"
	cryptorand "crypto/rand"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"tidemark/internal/base/await"
	"tidemark/internal/base/locks"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/jobs/keyindexer"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/objects"
	"tidemark/internal/storage/tier/state"
	"tidemark/vfs"
)

// Metadata is the node's view of the remote log metadata.
type Metadata interface {
	Table() *state.Table
	// Loaded reports whether the table has a partition's existing records. It never blocks.
	Loaded(tier.PartitionID) bool
}

// MetadataTopic reads and writes the topic behind the manager's [Metadata].
type MetadataTopic interface {
	// Write waits until the record is on all in-sync replicas and in the table. A failed write may still take effect.
	Write(context.Context, state.Record) error
	// CatchUp returns when the table has every record written about a partition before the call.
	CatchUp(context.Context, tier.PartitionID) error
}

// LogDirs is the part of logdir.Manager that the tasks use.
type LogDirs interface {
	// Keeps reports whether the node has a directory of a partition that "log undelete" could restore.
	Keeps(topicID kafka.UUID, tp kafka.TopicPartition) bool
	// Checkpoint makes the log start offsets durable.
	Checkpoint()
	// KeyIndexer builds the key index of a segment that is uploaded before the background build reaches it.
	KeyIndexer() *keyindexer.Indexer
}

// Options configure the leader's upload and deletion tasks. All fields except Confirmed are required.
type Options struct {
	NodeID        int32
	ClusterID     string
	MetadataTopic MetadataTopic
	Replicas      *replica.Manager
	LogDirs       LogDirs
	// Config returns the current settings. It must be quick.
	Config func() config.TieredStorage
	// TopicConfig is the same as replica.Options.TopicConfig.
	TopicConfig func(i *metadata.Image, topic string) replica.TopicConfig
	// DynamicDefaults returns a new map of the topic configs whose defaults come from dynamic broker configs.
	DynamicDefaults func() map[string]string
	// AlterPartition sends a request to the controller.
	AlterPartition func(context.Context, controller.AlterPartition) (controller.AlterPartitionResult, error)
	// Recovery is a value of config.RemoteRecoveryKey.
	Recovery string
	// DiskIdentity changes when the log directories are replaced by copies. It has the form "inode:ctime," for
	// each directory.
	DiskIdentity string
	// EarlierDiskIdentity is the identity from before this startup gave any directory a new id, which changes it too.
	EarlierDiskIdentity string
	// LastShutdown describes how the previous process left the log directories.
	LastShutdown Shutdown
	// OnlyBroker means that the cluster has no other broker.
	OnlyBroker bool
	// KeepDeleted returns how long a node keeps the directories of a deleted topic.
	KeepDeleted func() time.Duration
	// Confirmed reports whether the node has recently heard from the controller and has its metadata. Nothing is deleted
	// otherwise, because a node that was frozen may have outdated roles and configs. A nil function counts as true.
	Confirmed func() bool
	// FS and Dir locate the files of pending topic deletions and of the last bucket check.
	FS     vfs.FS
	Dir    string
	Clock  func() time.Time
	Logger *slog.Logger
}

// localReplica is the part of a replica.Partition that the tasks use.
type localReplica interface {
	TierID() tier.PartitionID
	Leading() (replica.LeaderView, error)
	RaiseStart(leaderEpoch int32, offset int64) error
	Log() (*commitlog.Log, error)
	SkipToTier(replica.TierSkip) error
}

// Manager implements commitlog.RemoteLogSource and replica.Tier, and runs the tiering tasks. It is safe for concurrent
// use.
type Manager struct {
	// Counts are totals since startup.
	Counts Counts

	metadata      Metadata
	store         *objects.Store
	writer        string   // identifies this process in its catalogs
	segmentCaches sync.Map // tier.PartitionID → *segmentCache
	unreliable    sync.Map // has a tier.PartitionID while turnOff deletes one of that partition's segments
	image         atomic.Pointer[metadata.Image]
	changed       await.Signal // raised when the image changes

	o         Options
	startedMs int64
	replicas  func() []localReplica
	life      context.Context
	end       context.CancelFunc
	running   sync.WaitGroup
	deletions topicDeletions
	quota     quota
	starts    startSaver
	warnings  shortRetention
	guards    sync.Map // tier.PartitionID → *guard
	checks    *semaphore.Weighted
	loads     *semaphore.Weighted // see parallelLoads
	marker    checkMarker
	started   await.Value[bool] // Start has set the options

	topicWarnings topicWarnings

	mu         locks.Mutex
	partitions map[tier.PartitionID]*partition
	pools      [kinds]workerPool
	jitter     *rand.Rand
}

// New returns a manager that serves logs and followers. Without [Manager.Start] it never writes.
func New(from Metadata, store *objects.Store) *Manager {
	m := &Manager{metadata: from, store: store, changed: await.NewSignal(), partitions: map[tier.PartitionID]*partition{}}
	m.checks = semaphore.NewWeighted(parallelChecks)
	m.loads = semaphore.NewWeighted(parallelLoads)
	m.writer = cryptorand.Text()
	m.life, m.end = context.WithCancel(context.Background())
	return m
}

// Start begins the tasks. Call it at most once, when the logs are loaded. It fails if the file of pending topic
// deletions is unreadable.
func (m *Manager) Start(o Options) error {
	err := m.prepare(o, func() (all []localReplica) {
		for _, p := range o.Replicas.Partitions() {
			all = append(all, p)
		}
		return all
	})
	if err == nil {
		m.running.Go(m.sweepRegularly)
	}
	return err
}

func (m *Manager) prepare(o Options, replicas func() []localReplica) error {
	m.mu.Lock()
	m.o = o
	m.replicas = replicas
	m.startedMs = o.Clock().UnixMilli()
	m.jitter = rand.New(rand.NewPCG(uint64(o.Clock().UnixNano()), uint64(o.NodeID)))
	m.mu.Unlock()
	m.marker.open(&m.o)
	m.started.Set(true)
	return m.deletions.open(o)
}

// Follow applies a metadata delta and its image, and may be called before Start. Calls must not overlap. It waits for
// the disk if a tiered topic was deleted. Call it before the replicas get the change, so that a crash between the two
// cannot leave the topic's objects behind.
func (m *Manager) Follow(d *metadata.Delta, image *metadata.Image) {
	before := m.image.Swap(image)
	topics := d.Topics()
	for _, c := range topics {
		if c.Before == nil {
			continue
		}
		for change := range c.Partitions() {
			if change.Had && (!change.Has || change.Before.LeaderEpoch != change.After.LeaderEpoch) {
				m.endTerm(tier.PartitionID{Topic: c.Before.Name, TopicID: c.Before.ID, Partition: change.Key},
					change.Before.LeaderEpoch)
			}
		}
	}
	if before != nil {
		m.deletions.note(m.deletedTopics(before, topics), before)
	}
	if len(topics) > 0 || len(d.Configs()) > 0 {
		m.changed.Raise()
	}
}

// closeTimeout limits the wait for a job that cannot be interrupted, such as one on a hung network file system.
const closeTimeout = 5 * time.Second

// Close stops the tasks. Call it before closing the MetadataTopic and the logs. The next leader deletes an interrupted
// upload.
func (m *Manager) Close() {
	m.mu.Lock()
	m.end()
	for _, p := range m.partitions {
		p.stopRetries()
	}
	m.mu.Unlock()
	if !await.AtMost(closeTimeout, m.running.Wait) {
		m.o.Logger.Warn("shutting down without waiting for a stuck request to remote storage")
	}
	if m.started.Get() {
		m.updateMarker()
	}
}

func (m *Manager) nowMs() int64 { return m.o.Clock().UnixMilli() }
