package tiering

import (
	"context"
	"log/slog"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/jobs/keyindexer"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/bucket"
	"tidemark/internal/storage/tier/objects"
	"tidemark/internal/storage/tier/state"
	"tidemark/test/harness/must"
	"tidemark/test/harness/s3test"
	"tidemark/vfs"
)

const interval = 30 * time.Second

var ordersID, journalID = kafka.UUID{7, 7}, kafka.UUID{8, 8}

func orders(n int) tier.PartitionID {
	return tier.PartitionID{Topic: "orders", TopicID: ordersID, Partition: int32(n)}
}

// testCluster is some nodes that each have a replica of all partitions of one topic. Its time is that of a bubble.
type testCluster struct {
	*testing.T
	partitions int
	bucket     bucket.Store
	settings   tier.Settings
	image      *metadata.Image
	nodes      []*node

	mu            sync.Mutex
	metadataTopic [][]byte
	tiers         config.TieredStorage
	topic         commitlog.Config
	epoch         int32
	lines         strings.Builder
}

// inCluster runs a test with one node that leads in epoch 0. Local segments are deleted once uploaded, and nothing
// expires.
func inCluster(t *testing.T, partitions int, test func(*testCluster, *node)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		shelf := vfs.NewMem()
		must.Succeed(t, shelf.MkdirAll("/shelf", 0o755))
		w := &testCluster{T: t, partitions: partitions, bucket: bucket.FileStore(shelf, "/shelf"), epoch: -1,
			settings: tier.Settings{ChunkBytes: 1 << 10, CacheBytes: 16 << 20}, topic: commitlog.DefaultConfig(),
			tiers: config.TieredStorage{TaskInterval: interval, RetryBackoff: time.Second, RetryBackoffMax: interval,
				MaxCustomBytes: 128, CopierThreads: 2, ExpirationThreads: 2,
				CopyQuota: config.RemoteQuota{BytesPerSecond: math.MaxInt64, Windows: 11, Window: time.Second}}}
		w.topic.RemoteStorageEnable, w.topic.RetentionMs, w.topic.LocalRetentionBytes = true, -1, 0
		w.topic.SegmentIndexBytes = 1 << 10
		w.image = metadata.NewImage()
		w.publish(append(w.creation(), &metadata.TopicRecord{Name: tier.MetadataTopic, TopicID: journalID})...)
		defer func() {
			for _, n := range w.nodes {
				n.stop()
			}
			if t.Failed() {
				t.Log(w.lines.String())
			}
		}()
		first := w.addNode()
		w.elect(first)
		test(w, first)
	})
}

func (w *testCluster) creation() []metadata.Body {
	bodies := []metadata.Body{&metadata.TopicRecord{Name: "orders", TopicID: ordersID}, &metadata.ConfigRecord{
		ResourceType: metadata.ResourceTopic, ResourceName: "orders", Name: "remote.storage.enable", Value: new("true")}}
	for i := range w.partitions {
		bodies = append(bodies, &metadata.PartitionRecord{TopicID: ordersID, PartitionID: int32(i), Leader: 1,
			Replicas: []int32{1, 2}, ISR: []int32{1, 2}, Directories: make([]kafka.UUID, 2)})
	}
	return bodies
}

// publish changes the metadata, and tells the nodes that run.
func (w *testCluster) publish(bodies ...metadata.Body) {
	d := metadata.NewDelta(w.image)
	for _, body := range bodies {
		must.Succeed(w, d.Replay(metadata.Record{Body: body}))
	}
	w.image = d.Image()
	for _, n := range w.nodes {
		if n.manager != nil {
			n.manager.Follow(d, w.image)
		}
	}
}

// change alters what mu guards, and gives the topic's config to the logs.
func (w *testCluster) change(f func()) {
	w.mu.Lock()
	f()
	w.mu.Unlock()
	for _, n := range w.nodes {
		for _, r := range n.replicas {
			r.log.UpdateConfig(w.topic)
		}
	}
}

// Write takes the log lines of the nodes.
func (w *testCluster) Write(line []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lines.Write(line)
}

func (w *testCluster) logged(text string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return strings.Count(w.lines.String(), text)
}

// elect makes a node the leader of all partitions. A former leader is not told.
func (w *testCluster) elect(n *node) {
	w.epoch++
	for _, r := range n.replicas {
		must.Succeed(w, r.log.AssignEpoch(w.epoch))
		r.epoch.Store(w.epoch)
	}
}

// pass lets some rounds of the tasks and of local retention go by.
func (w *testCluster) pass(rounds int) {
	for range rounds {
		time.Sleep(interval)
		synctest.Wait()
		for _, n := range w.nodes {
			n.dropLocal()
		}
	}
}

func (w *testCluster) keys(suffix string) (keys []string) {
	all, err := w.bucket.List(context.Background(), bucket.Query{})
	must.Succeed(w, err)
	for _, o := range all {
		if strings.HasSuffix(o.Key, suffix) {
			keys = append(keys, o.Key)
		}
	}
	return keys
}

// expectTidy checks that the metadata has that many complete copies and no others, and the bucket their objects alone.
func (w *testCluster) expectTidy(n *node, want int) {
	w.Helper()
	n.metadataTopic.read()
	finished, all := 0, 0
	for i := range w.partitions {
		p := n.metadataTopic.table.Of(orders(i))
		finished, all = finished+len(p.Finished()), all+p.Len()
	}
	if got := len(w.keys("")) - len(w.keys(".catalog")); finished != want || all != want || got != 3*want {
		w.Fatalf("%d of %d copies are complete, with %d objects; want %d", finished, all, got, want)
	}
}

// node is a broker.
type node struct {
	w             *testCluster
	id            int32
	fs            *vfs.Mem
	replicas      []*testReplica
	faults        *s3test.FaultyStore
	metadataTopic *metadataTopic
	store         *objects.Store
	manager       *Manager
	disk          string // its identity
	recovery      string
	shutdown      Shutdown

	mu          sync.Mutex
	hook        func(step string) error
	keeps       bool
	unconfirmed bool
	cannotList  bool
}

func (w *testCluster) addNode() *node {
	n := &node{w: w, id: int32(len(w.nodes) + 1), fs: vfs.NewMem(), faults: s3test.Faulty(w.bucket),
		disk: "disk", recovery: config.RecoveryNone}
	for i := range w.partitions {
		n.replicas = append(n.replicas, &testReplica{n: n, id: orders(i)})
	}
	w.nodes = append(w.nodes, n)
	n.start()
	return n
}

func (n *node) set(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

// step lets a test act before and after each effect of the node.
func (n *node) step(name string) error {
	n.mu.Lock()
	hook := n.hook
	n.mu.Unlock()
	if hook == nil {
		return nil
	}
	return hook(name)
}

func (n *node) around(name string, effect func() error) error {
	if err := n.step("before " + name); err != nil {
		return err
	}
	if err := effect(); err != nil {
		return err
	}
	return n.step("after " + name)
}

func (n *node) start() {
	w := n.w
	var err error
	n.store, err = objects.New(n.fs, steppedStore{n.faults, n}, w.settings)
	must.Succeed(w, err)
	n.metadataTopic = &metadataTopic{n: n, table: state.NewTable()}
	n.metadataTopic.read()
	n.manager = New(n.metadataTopic, n.store)
	var all []localReplica
	for _, r := range n.replicas {
		r.open()
		all = append(all, r)
	}
	must.Succeed(w, n.manager.prepare(n.options(), func() []localReplica { return all }))
	n.manager.Follow(metadata.FullDelta(w.image), w.image)
	n.manager.running.Go(n.manager.sweepRegularly)
	synctest.Wait()
}

func (n *node) options() Options {
	w := n.w
	return Options{NodeID: n.id, MetadataTopic: n.metadataTopic, LogDirs: n, FS: n.fs, Dir: "/", Clock: time.Now,
		Logger:    slog.New(slog.NewTextHandler(w, nil)).With("node", n.id),
		ClusterID: "ours", Recovery: n.recovery, DiskIdentity: n.disk, AlterPartition: keepLeaderEpoch,
		LastShutdown: n.shutdown, OnlyBroker: len(w.nodes) == 1,
		DynamicDefaults: func() map[string]string { return map[string]string{} },
		KeepDeleted:     func() time.Duration { return time.Minute },
		Config: func() config.TieredStorage {
			w.mu.Lock()
			defer w.mu.Unlock()
			return w.tiers
		},
		TopicConfig: func(*metadata.Image, string) replica.TopicConfig {
			return replica.TopicConfig{Log: commitlog.DefaultConfig()}
		},
		Confirmed: func() (yes bool) {
			n.set(func() { yes = !n.unconfirmed })
			return yes
		},
	}
}

func (n *node) stop() {
	if n.manager == nil {
		return
	}
	n.manager.Close()
	n.store.Close()
	for _, r := range n.replicas {
		must.Succeed(n.w, r.log.Close())
	}
	n.manager = nil
}

// powerCut returns what a loss of power would leave on the disk.
func (n *node) powerCut() *vfs.Mem { return n.fs.CrashClone(rand.New(rand.NewPCG(1, 2)), 0) }

// restart stops the node, and starts it as a follower on another disk.
func (n *node) restart(disk *vfs.Mem) {
	n.stop()
	n.set(func() { n.fs, n.hook = disk, nil })
	n.start()
}

func (n *node) dropLocal() {
	if n.manager == nil || n.step("local retention") != nil {
		return
	}
	n.metadataTopic.read()
	for _, r := range n.replicas {
		_, err := r.log.DeleteOldSegments(time.Now())
		must.Succeed(n.w, err)
	}
}

func (n *node) Keeps(kafka.UUID, kafka.TopicPartition) (yes bool) {
	n.set(func() { yes = n.keeps })
	return yes
}

func (n *node) Checkpoint() {
	_ = n.around("checkpoint", func() error {
		for _, r := range n.replicas {
			r.savedStart.Store(r.log.StartOffset())
		}
		return nil
	})
}

func (n *node) status(partition int) PartitionStatus {
	n.w.Helper()
	for _, p := range n.manager.Status().Partitions {
		if p.ID == orders(partition) {
			return p
		}
	}
	n.w.Fatal("no status of partition", partition)
	return PartitionStatus{}
}

func (n *node) KeyIndexer() *keyindexer.Indexer { return new(keyindexer.Indexer) }
