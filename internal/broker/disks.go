package broker

import (
	"context"
	"math/rand/v2"
	"sync/atomic"

	"tidemark/internal/base/locks"
	"tidemark/internal/broker/ids"
	"tidemark/internal/broker/lifecycle"
	"tidemark/internal/broker/loggers"
	"tidemark/internal/broker/ownership"
	"tidemark/internal/broker/settings"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/logdir"
)

// disks are the locked directories of a node. They are opened before the components that handle their events, so those
// components register callbacks when they start.
type disks struct {
	*ownership.Dirs
	base *baseNode

	mu     locks.Mutex // guards the two lists
	failed []func(dir string, partitions []kafka.TopicPartition, cause error)
	online []func(partitions []kafka.TopicPartition)

	broker brokerLifecycle // set before the node is ready
	syncs  syncRecorder
	// crashed is set if the loaded logs were not shut down cleanly.
	crashed atomic.Bool
}

// brokerLifecycle manages the broker's registration with its controller. It is a *single.Node or a *lifecycle.Manager.
type brokerLifecycle interface {
	// Epoch returns the broker epoch, which a clean shutdown marker stores.
	Epoch() int64
	// Pause implements logdir.PauseFunc.
	Pause(tp kafka.TopicPartition, work func(logdir.RecordDirectory) error) error
	// AnnounceOnline and AnnounceCordoned bring the metadata up to date with the log directories.
	AnnounceOnline()
	AnnounceCordoned()
}

// noLifecycle is the placeholder for a broker that has not registered.
type noLifecycle struct{}

func (noLifecycle) Epoch() int64 { return checkpoint.UnknownBrokerEpoch }
func (noLifecycle) Pause(kafka.TopicPartition, func(logdir.RecordDirectory) error) error {
	return commitlog.ErrClosed
}
func (noLifecycle) AnnounceOnline()   {}
func (noLifecycle) AnnounceCordoned() {}

// openDisks locks the directories by calling the open function. Set replicated if other brokers may have replicas of
// the logs.
func openDisks(b *baseNode, open func(ownership.Options) (*ownership.Dirs, error), replicated bool) (*disks, error) {
	d := &disks{base: b, broker: noLifecycle{}}
	d.syncs = syncRecorder{dirs: d, lastEpoch: checkpoint.UnknownBrokerEpoch}
	c := b.config()
	storage := logdir.Options{FS: b.opts.FS, Dirs: c.LogDirs, Settings: settings.Directories(c), Replicated: replicated,
		Clock: b.opts.Clock, Rand: rand.Uint64, NewID: ids.New, Scheduler: b.scheduler,
		Logger: b.loggers.Logger(loggers.LogDir), Files: b.files, Pages: b.pages, Metrics: &b.logMetrics,
		Memory: b.decompression, BatchMemory: b.storedBatches, AcceptLost: b.opts.AcceptLostLogs, Tier: b.tiers.ForLogs(),
		Offline: d.directoryFailed, Online: d.directoryOnline, Pause: d.pause, GroupCommit: true,
		LastBrokerEpoch: func() int64 { return d.syncs.lastEpoch }}
	if replicated { // only an election needs the list before the next checkpoint
		storage.SyncsBegan = d.syncs.recordSoon
	}
	var err error
	d.Dirs, err = open(ownership.Options{Storage: storage, MetadataDir: c.MetadataLogDir, NodeID: c.NodeID,
		ClusterID: b.opts.ClusterID, AcceptStrays: b.opts.AcceptStrays, Log: b.log})
	if err != nil {
		return nil, err
	}
	b.stops.call(stopLoading, d.Logs().StopLoading)
	b.stops.add(closeDirectories, func(context.Context) error { return d.Close(d.broker.Epoch()) })
	b.stops.add(rollback, func(context.Context) error { return d.Rollback() })
	return d, nil
}

// onFailure registers a callback that runs in the background when a directory goes offline.
func (d *disks) onFailure(react func(dir string, partitions []kafka.TopicPartition, cause error)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failed = append(d.failed, react)
}

// onOnline registers a callback that runs in the background when a log directory or a partition is back online.
func (d *disks) onOnline(react func(partitions []kafka.TopicPartition)) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.online = append(d.online, react)
}

// failOnMetadataDirLoss stops the node if its metadata log directory fails. Failures of other directories are passed to
// the callback.
func (d *disks) failOnMetadataDirLoss(report func(dir string, cause error)) {
	d.onFailure(func(dir string, _ []kafka.TopicPartition, cause error) {
		if err := d.MetadataDirFailure(); err != nil {
			d.base.fail(err)
		} else {
			report(dir, cause)
		}
	})
}

// directoryFailed is called by logdir, possibly while partitions are still loading. It must not block, because the
// append that hit the failure holds its partition's lock.
func (d *disks) directoryFailed(dir string, partitions []kafka.TopicPartition, cause error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, react := range d.failed {
		d.base.scheduler.Soon(func() { react(dir, partitions, cause) })
	}
}

func (d *disks) directoryOnline(_ string, partitions []kafka.TopicPartition) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, react := range d.online {
		d.base.scheduler.Soon(func() { react(partitions) })
	}
}

// pause lets a move between log directories proceed only while the node is ready.
func (d *disks) pause(tp kafka.TopicPartition, work func(logdir.RecordDirectory) error) error {
	if !d.base.ready.Load() {
		return commitlog.ErrClosed
	}
	return d.broker.Pause(tp, work)
}

// watch starts the health checks of a writable node. The caller sets only the options that depend on its role.
func (d *disks) watch(o lifecycle.WatchdogOptions) {
	b := d.base
	o.Settings = b.settings
	o.Dirs = d.Dirs
	o.Mux = b.mux
	o.Verdict = &b.verdict
	o.Log = b.log
	w := lifecycle.StartWatchdog(o)
	b.stops.call(leaveCluster, w.Stop)
	b.stops.call(stopTasks, w.AwaitProbes)
}

// secret returns the id of a log directory, which is random and survives a restart, or nil if it has none yet.
func (d *disks) secret() []byte {
	if online := d.OnlineIDs(); len(online) > 0 && online[0] != kafka.ZeroUUID {
		return online[0][:]
	}
	return nil
}

// load opens the logs that an image assigns to the node. It does nothing if startup was canceled, because loading
// removes the clean shutdown markers first, and the next startup would have to recover every log.
func (d *disks) load(ctx context.Context, image func() *metadata.Image) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := d.Logs().Load(ctx, d.assignments(image)); err != nil {
		return err
	}
	clean, _ := d.Logs().CleanShutdown()
	d.crashed.Store(!clean && len(d.Logs().Partitions()) > 0)
	return nil
}

// assignments returns a function that looks up a partition found on disk in the metadata.
func (d *disks) assignments(image func() *metadata.Image) func(kafka.TopicPartition, kafka.UUID) logdir.Assignment {
	live := d.base.settings
	return func(tp kafka.TopicPartition, id kafka.UUID) logdir.Assignment {
		image := image()
		node := live.Broker().NodeID
		topic := image.Topic(tp.Topic)
		if topic == nil || !checkpoint.NamesTopic(id, topic.ID) {
			return logdir.Assignment{Config: commitlog.DefaultConfig()}
		}
		a := logdir.Assignment{TopicID: topic.ID, Config: live.Topic(image, tp.Topic).Log,
			Assigned: ownership.IsAssigned(image, node, tp, id)}
		if p := topic.Partition(tp.Partition); p != nil {
			a.Directory, _ = p.Directory(node)
			a.Sole = len(p.Replicas) == 1
		}
		return a
	}
}
