package replica

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/logdir"
	"tidemark/record"
	"tidemark/test/harness/faketier"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

const lagTime = 10 * time.Second

// testCluster is a cluster of three brokers with one partition and a scripted controller. Nothing in it runs by itself.
type testCluster struct {
	t        *testing.T
	rand     *rand.Rand
	now      time.Time
	config   TopicConfig
	settings Settings
	nodes    [3]*node // by broker id
	written  int
	looping  bool // the test has started the loops of the nodes
	tier     *faketier.Tier
	// fromLastTiered is follower.fetch.last.tiered.offset.enable.
	fromLastTiered bool

	records   []metadata.Body // the metadata log
	partition metadata.PartitionRecord
	brokers   [3]metadata.RegisterBrokerRecord
}

// node is one run of a broker.
type node struct {
	*Manager
	w           *testCluster
	id          int32
	disk        *vfs.Mem
	fault       atomic.Pointer[faultfs.Func]
	p           *Partition
	image       *metadata.Image
	applied     int      // metadata records
	loops       []func() // not started
	flushes     []func() // not started
	sessions    leaderSessions
	clockOffset time.Duration
}

// idle is a scheduler that runs nothing, so that rolled segments stay unflushed.
type idle struct{}

func (idle) Background(func())                          {}
func (idle) After(time.Duration, func())                {}
func (idle) Every(time.Duration, time.Duration, func()) {}

// newTestCluster starts with broker 0 as the leader, all brokers in sync, and min.insync.replicas=2.
func newTestCluster(t *testing.T, seed uint64) *testCluster {
	return newTestClusterWith(t, seed, false)
}

func newTestClusterWith(t *testing.T, seed uint64, tiered bool) *testCluster {
	w := &testCluster{t: t, tier: faketier.New(), rand: newRand(seed), now: time.UnixMilli(baseTime),
		config: TopicConfig{Log: commitlog.DefaultConfig(), MinInSyncReplicas: 2},
		settings: Settings{LagTime: lagTime, FetchWait: time.Second, FetchBackoff: time.Second, Fetchers: 1,
			FetchMaxBytes: 500, ResponseMaxBytes: 1 << 20},
		partition: metadata.PartitionRecord{TopicID: kafka.UUID{1}, Replicas: []int32{0, 1, 2}}}
	w.config.Log.SegmentBytes, w.config.Log.SegmentIndexBytes, w.config.Log.IndexIntervalBytes = 1200, 240, 200
	if tiered {
		w.config.Log.RemoteStorageEnable, w.config.Log.RetentionMs, w.config.Log.LocalRetentionMs = true, -1, 1
	}
	w.records = []metadata.Body{&metadata.FeatureLevelRecord{Name: metadata.MetadataVersionFeature, FeatureLevel: 30},
		&metadata.TopicRecord{Name: "a", TopicID: w.partition.TopicID}}
	w.setISR(0, 1, 2)
	for id := range int32(3) {
		w.start(id, vfs.NewMem())
	}
	w.publish()
	return w
}

func newRand(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 0)) }

func (w *testCluster) must(err error) {
	if err != nil {
		w.t.Helper()
		w.t.Fatal(err)
	}
}

func (w *testCluster) clock() time.Time     { return w.now }
func (w *testCluster) pass(d time.Duration) { w.now = w.now.Add(d) }
func (w *testCluster) leader() *node        { return w.nodes[w.partition.Leader] }

func (w *testCluster) start(id int32, disk *vfs.Mem) {
	epoch := int64(len(w.records))
	w.brokers[id] = metadata.RegisterBrokerRecord{BrokerID: id, BrokerEpoch: epoch}
	w.setFenced(id, false)
	n := &node{w: w, id: id, disk: disk, image: metadata.NewImage()}
	fsys := faultfs.Wrap(disk, n)
	dirs, err := logdir.Open(logdir.Options{FS: fsys, Dirs: []string{"/data"}, Settings: logdir.DefaultSettings(),
		Clock: w.clock, NewID: func() kafka.UUID { return kafka.UUID{9} }, Scheduler: idle{}, Replicated: true,
		Files: filecache.New(fsys, 1000), Pages: index.NewCache(64 << 10), Tier: w.tier, GroupCommit: true})
	w.must(err)
	w.must(dirs.Format("cluster", id))
	w.must(dirs.Load(w.t.Context(), func(kafka.TopicPartition, kafka.UUID) logdir.Assignment {
		return logdir.Assignment{Assigned: true, TopicID: w.partition.TopicID, Config: w.config.Log}
	}))
	n.Manager = NewManager(Options{NodeID: id, Dirs: dirs, Timer: RealTimer, Tier: w, TierSettings: w.tierSettings,
		Clock:       func() time.Time { return w.now.Add(n.clockOffset) },
		TopicConfig: func(*metadata.Image, string) TopicConfig { return w.config },
		Cluster: &Cluster{BrokerEpoch: func() int64 { return epoch }, Clock: w.clock,
			Settings: func() Settings { return w.settings }, Created: func() {}}})
	n.cluster.spawn = func(loop func()) { n.loops = append(n.loops, loop) }
	n.cluster.background = func(task func()) { task() }
	n.learn(len(w.records))
	n.p, err = n.Partition("a", 0)
	w.must(err)
	n.p.spawn = func(flush func()) { n.flushes = append(n.flushes, flush) }
	w.nodes[id] = n
}

func (n *node) Inject(op faultfs.Op, name string) error {
	if fault := n.fault.Load(); fault != nil {
		return (*fault)(op, name)
	}
	return nil
}

// crash restarts a broker that keeps the given share of its unsynced data.
func (w *testCluster) crash(id int32, keep float64) {
	w.fence(id)
	w.start(id, w.nodes[id].disk.CrashClone(newRand(w.rand.Uint64()), keep))
}

func (w *testCluster) setFenced(id int32, fenced bool) {
	w.brokers[id].Fenced = fenced
	w.records = append(w.records, new(w.brokers[id]))
}

func (w *testCluster) setISR(isr ...int32) {
	w.partition.ISR = isr
	w.partition.PartitionEpoch++
	w.records = append(w.records, new(w.partition))
}

func (w *testCluster) elect(id int32, isr ...int32) {
	w.partition.Leader = id
	w.partition.LeaderEpoch++
	w.setISR(isr...)
}

// electCleanly publishes a change of the leader. elect publishes the whole partition instead, as a snapshot does, so a
// follower has to assume that the election was unclean.
func (w *testCluster) electCleanly(id int32) {
	w.partition.Leader = id
	w.partition.LeaderEpoch++
	w.partition.PartitionEpoch++
	change := metadata.NewPartitionChange(w.partition.TopicID, w.partition.PartitionID)
	change.Leader = id
	w.records = append(w.records, change)
}

// fence takes a broker out of the ISR. The last member gets a new leader epoch instead.
func (w *testCluster) fence(id int32) {
	rest := slices.DeleteFunc(slices.Clone(w.partition.ISR), func(member int32) bool { return member == id })
	switch {
	case len(rest) == 0:
		w.elect(id, id)
		return
	case w.partition.Leader == id:
		w.elect(rest[w.rand.IntN(len(rest))], rest...)
	case len(rest) < len(w.partition.ISR):
		w.setISR(rest...)
	}
	w.setFenced(id, true)
}

// decide checks a proposal in the order of Kafka's controller.
func (w *testCluster) decide(c controller.AlterPartition) (controller.AlterPartitionResult, error) {
	if c.BrokerEpoch != w.brokers[c.BrokerID].BrokerEpoch {
		return controller.AlterPartitionResult{}, kerr.StaleBrokerEpoch
	}
	p := c.Proposals[0]
	var isr []int32
	for _, m := range p.ISR {
		if b := w.brokers[m.BrokerID]; !b.Fenced && (m.BrokerEpoch < 0 || m.BrokerEpoch == b.BrokerEpoch) {
			isr = append(isr, m.BrokerID)
		}
	}
	var a controller.AlteredPartition
	switch {
	case p.LeaderEpoch != w.partition.LeaderEpoch:
		a.Err = &controller.Error{Reason: kerr.FencedLeaderEpoch}
	case p.PartitionEpoch != w.partition.PartitionEpoch:
		a.Err = &controller.Error{Reason: kerr.InvalidUpdateVersion}
	case len(isr) < len(p.ISR):
		a.Err = &controller.Error{Reason: kerr.IneligibleReplica}
	default:
		w.setISR(isr...)
		a = controller.AlteredPartition{LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch + 1, ISR: isr}
	}
	return controller.AlterPartitionResult{Partitions: []controller.AlteredPartition{a}}, nil
}

// learn applies the metadata records below an index as one change.
func (n *node) learn(upTo int) {
	n.applyUpTo(upTo)
	n.cluster.createBacklog()
}

// applyUpTo is like learn, but leaves new partitions without their logs.
func (n *node) applyUpTo(upTo int) {
	d := metadata.NewDelta(n.image)
	for ; n.applied < upTo; n.applied++ {
		n.w.must(d.Replay(metadata.Record{Body: n.w.records[n.applied]}))
	}
	n.image = d.Image()
	n.w.must(n.Apply(d))
}

func (w *testCluster) publish() {
	for _, n := range w.nodes {
		n.learn(len(w.records))
	}
}

// produce appends a batch that differs from all others, and returns it as it was stored.
func (n *node) produce(records int, o record.BuilderOptions) (commitlog.AppendInfo, []byte, error) {
	b := record.NewBuilder(o)
	for range records {
		n.w.written++
		n.w.must(b.Append(baseTime, []byte("key"), fmt.Appendf(nil, "<%d>", n.w.written), nil))
	}
	data, how := b.Bytes(), AppendOptions{LeaderEpoch: NoEpoch}
	if o.Transactional {
		var err error
		how.Verification, err = n.p.BeginVerification(o.ProducerID, o.ProducerEpoch, o.BaseSequence, false)
		n.w.must(err)
	}
	info, err := n.p.Append(data, how)
	return info, data, err
}

// write appends one batch for each given number of records.
func (n *node) write(records ...int) (last commitlog.AppendInfo) {
	for _, count := range records {
		var err error
		last, _, err = n.produce(count, record.DefaultBuilderOptions())
		n.w.must(err)
	}
	return last
}

// serve answers a follower as the handlers would, but never waits.
func (n *node) serve(request kmsg.Request) kmsg.Response {
	switch r := request.(type) {
	case *kmsg.OffsetForLeaderEpochRequest:
		in := r.Topics[0].Partitions[0]
		end, err := n.p.EpochEnd(in.CurrentLeaderEpoch, in.LeaderEpoch)
		return &kmsg.OffsetForLeaderEpochResponse{Topics: []kmsg.OffsetForLeaderEpochResponseTopic{{Topic: "a",
			Partitions: []kmsg.OffsetForLeaderEpochResponseTopicPartition{{LeaderEpoch: end.Epoch, EndOffset: end.EndOffset,
				ErrorCode: n.w.code(err)}}}}}
	case *kmsg.ListOffsetsRequest:
		in := r.Topics[0].Partitions[0]
		found, err := n.p.ListOffset(OffsetQuery{Timestamp: in.Timestamp, LeaderEpoch: in.CurrentLeaderEpoch,
			Replica: r.ReplicaID})
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Topic: "a",
			Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: found.Offset, LeaderEpoch: found.LeaderEpoch,
				ErrorCode: n.w.code(err)}}}}}
	}
	fetch := request.(*kmsg.FetchRequest)
	response := n.serveFetch(fetch)
	protocol.SetClock(&response.UnknownTags, n.ExchangeClocks(fetch.ReplicaState.ID, protocol.Clock(&fetch.UnknownTags)))
	return response
}

func (n *node) readFor(r ReadRequest) (kmsg.FetchResponseTopicPartition, IdleToken) {
	out := kmsg.NewFetchResponseTopicPartition()
	read, err := n.p.Read(r)
	defer read.Slice.Release()
	out.ErrorCode, out.HighWatermark, out.LogStartOffset = n.w.code(err), read.HighWatermark, read.LogStartOffset
	if d := read.Diverging; d != nil {
		out.DivergingEpoch.Epoch, out.DivergingEpoch.EndOffset = d.Epoch, d.EndOffset
	}
	out.RecordBatches, err = read.Slice.Bytes()
	n.w.must(err)
	n.SentToFollower(n.p, len(out.RecordBatches))
	return out, read.Idle
}

func (w *testCluster) code(err error) int16 {
	switch {
	case errors.Is(err, ErrNotLeader):
		return kerr.NotLeaderForPartition.Code
	case errors.Is(err, ErrFencedLeaderEpoch):
		return kerr.FencedLeaderEpoch.Code
	case errors.Is(err, ErrUnknownLeaderEpoch):
		return kerr.UnknownLeaderEpoch.Code
	case errors.Is(err, ErrMovedToTier):
		return kerr.OffsetMovedToTieredStorage.Code
	case errors.As(err, new(*commitlog.OffsetOutOfRangeError)):
		return kerr.OffsetOutOfRange.Code
	}
	w.must(err)
	return 0
}

func (n *node) fetcher() *fetcher { return n.cluster.assigned[n.p] }

// fetch runs one round of the fetcher, and reports whether it sent a request.
func (n *node) fetch() bool {
	f := n.fetcher()
	if f == nil {
		return false
	}
	x, _ := f.plan()
	if n.fetcher() != f { // the partition was handed over
		return n.fetch()
	}
	if x != nil {
		n.finish(f, x, n.w.nodes[f.leader].serve(x.request))
	}
	return x != nil
}

// finish passes a response to a fetcher, and runs the download that this begins.
func (n *node) finish(f *fetcher, x *fetcherRequest, response kmsg.Response) {
	before := len(n.loops)
	f.finish(x, response, nil)
	for _, download := range n.loops[before:] {
		download()
	}
	n.loops = n.loops[:before]
}

// propose takes an open proposal to the controller and back, and reports whether there was one.
func (n *node) propose() bool {
	sent := n.cluster.proposals.take()
	if len(sent) > 0 {
		result, err := n.w.decide(n.cluster.alterPartitionRequest(sent))
		n.cluster.handleResults(sent, result, err)
	}
	return len(sent) > 0
}

// run lets the leader and the given followers work for several lag times.
func (w *testCluster) run(followers ...int32) {
	for range 60 {
		w.pass(time.Second)
		w.publish()
		for _, id := range followers {
			w.nodes[id].fetch()
		}
		w.leader().flush()
		w.leader().p.checkLag()
		w.leader().propose()
	}
}

// batches returns the bytes of the batches from an offset on, by last offset. The log must have no gap.
func (n *node) batches(offset int64) map[int64]string {
	all, log := map[int64]string{}, n.p.log
	for offset = max(offset, log.StartOffset()); offset < log.EndOffset(); {
		if next := log.AfterCorruption(offset); next > offset && !slices.Contains(n.w.partition.ISR, n.id) {
			offset = next
			continue
		}
		slice, err := log.TieredLog(n.w.t.Context()).Read(offset,
			commitlog.ReadOptions{MaxBytes: 1 << 20, UpTo: log.EndOffset()})
		n.w.must(err)
		rest, err := slice.Bytes()
		n.w.must(err)
		slice.Release()
		for first := true; first || len(rest) > 0; first = false {
			h, entry, more, err := record.NextEntry(rest)
			if err != nil || h.BaseOffset > offset {
				n.w.t.Fatalf("broker %d has a gap at offset %d (%v)", n.id, offset, err)
			}
			all[h.LastOffset], offset, rest = string(entry), h.LastOffset+1, more
		}
	}
	return all
}

// expectEqual lets all brokers work, and checks that they end in sync and with the same log.
func (w *testCluster) expectEqual() {
	w.t.Helper()
	w.run(0, 1, 2)
	start, end := int64(0), w.leader().p.log.EndOffset()
	for _, n := range w.nodes {
		start = max(start, n.p.log.StartOffset())
	}
	for _, n := range w.nodes {
		if n.p.HighWatermark() != end || !maps.Equal(n.batches(start), w.leader().batches(start)) ||
			!slices.Contains(w.partition.ISR, n.id) {
			w.t.Fatalf("broker %d (end %d, high watermark %d) differs from its leader (end %d): %+v", n.id,
				n.p.log.EndOffset(), n.p.HighWatermark(), end, w.partition)
		}
	}
}
