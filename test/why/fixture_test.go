// Package why_test tests the diagnosis on running brokers and their files. Next to the internal tests of package why,
// these tests would make Go compile every package between it and the broker a second time.
package why_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"tidemark/internal/base/network"
	"tidemark/internal/observe/why"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/simnet"
	"tidemark/vfs"
)

const (
	token     = "only-for-this-test"
	adminAddr = "127.0.0.1:9464"
	day       = 24 * time.Hour
	kib       = 1 << 10
)

// fixture is a broker with one topic and one group, on which a scenario acts through ordinary requests.
type fixture struct {
	*testing.T
	topic, group string
	address      string // of the broker
	faulty       bool   // false for the near miss
	note         bool   // the cause is a note
	dir          string
	config       map[string]string
	host         *simnet.Host // of the broker and its clients; nil for Kafka
	node         *node.Node
	network      network.Network
	admin        *kadm.Client
	question     why.Question
	again        func() // runs before each question
}

func newFixture(t *testing.T, faulty bool) *fixture {
	return &fixture{T: t, topic: "orders", group: "billing", faulty: faulty, dir: t.TempDir(), network: network.System,
		question: why.Question{MinDuration: time.Millisecond}, again: func() {}}
}

// simulate runs a test on a simulated clock and network. The files are on the real disk.
func simulate(t *testing.T, faulty bool, test func(*testing.T, *fixture)) {
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) {
		catchUpWithDisk(t)
		test(t, newFixture(t, faulty).on(nw.Host("node1")))
	})
}

// catchUpWithDisk advances the simulated clock to the real time, so that no modification time lies in the future.
func catchUpWithDisk(t *testing.T) {
	time.Sleep(time.Until(must.Value(os.Stat(t.TempDir())).ModTime()))
}

func (w *fixture) on(host *simnet.Host) *fixture {
	w.host, w.network = host, host.NewProcess()
	return w
}

// either returns the value for the cause or for its near miss.
func either[T any](w *fixture, faulty, healthy T) T {
	if w.faulty {
		return faulty
	}
	return healthy
}

func pairs(settings []string) map[string]string {
	all := map[string]string{}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		all[key] = value
	}
	return all
}

func (w *fixture) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *fixture) done(_ any, err error) {
	w.Helper()
	w.must(err)
}

var baseSettings = []string{"group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1",
	"transaction.state.log.num.partitions=1", "log.initial.task.delay.ms=3600000", "log.cleaner.backoff.ms=10",
	"group.consumer.assignment.interval.ms=0", "group.consumer.session.timeout.ms=600000",
	"group.consumer.max.session.timeout.ms=600000", "auto.create.topics.enable=false",
	"share.coordinator.state.topic.num.partitions=1", "group.share.assignment.interval.ms=0",
	"group.streams.initial.rebalance.delay.ms=0"}

// start starts a single node on the loopback interface of its host.
func (w *fixture) start(settings ...string) {
	w.startNode(append(settings, "listeners=PLAINTEXT://127.0.0.1:9092,CONTROLLER://node1:9093",
		"advertised.listeners=PLAINTEXT://127.0.0.1:9092")...)
	w.admin = kadm.NewClient(w.client())
}

func (w *fixture) startNode(settings ...string) {
	w.config = pairs(slices.Concat(baseSettings, settings))
	w.node = node.Simulated(w, w.host, w.config,
		map[string]string{"log.dirs": w.dir, "tidemark.admin.listener": adminAddr})
	w.node.FS = vfs.OS()
	w.node.Start(w)
	w.Cleanup(func() { w.node.Stop(w) })
	w.address = w.node.Broker().Addresses()[0]
}

func (w *fixture) httpClient() *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: w.network.DialContext, DisableKeepAlives: true}}
}

func (w *fixture) client(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(w.address), kgo.ClientID("app"),
		kgo.Dialer(w.network.DialContext),
		kgo.MetadataMinAge(10 * time.Millisecond), kgo.RequestTimeoutOverhead(time.Minute),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }), kgo.RequestRetries(3000)},
		options...)...)
	w.must(err)
	w.Cleanup(c.Close)
	return c
}

// send sends a request in exactly its version, without retries.
func (w *fixture) send(r kmsg.Request) kmsg.Response {
	w.Helper()
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(r.Key(), r.GetVersion())
	response, err := w.client(kgo.MaxVersions(versions)).SeedBrokers()[0].Request(w.Context(), r)
	w.must(err)
	return response
}

// create creates the topic, and starts the broker if the scenario has not.
func (w *fixture) create(partitions int32, configs ...string) {
	if w.address == "" {
		w.start()
	}
	values := map[string]*string{}
	for key, value := range pairs(configs) {
		values[key] = &value
	}
	w.done(w.admin.CreateTopic(w.Context(), partitions, 1, values, w.topic))
	eventually.NoError(w, func() error { return kerr.ErrorForCode(w.fetch(11, 0, kib).Topics[0].Partitions[0].ErrorCode) })
}

func (w *fixture) alter(name, key, value string) {
	results, err := w.admin.AlterTopicConfigs(w.Context(), []kadm.AlterConfig{{Name: key, Value: &value}}, name)
	w.must(err)
	w.must(results[0].Err)
}

func ago(d time.Duration) int64 { return time.Now().Add(-d).UnixMilli() }

// write appends one batch to partition 0. Its keys differ from all others unless the timestamp repeats.
func (w *fixture) write(ms int64, records, valueBytes int) {
	w.Helper()
	b := record.NewBuilder(record.DefaultBuilderOptions())
	for i := range records {
		w.must(b.Append(ms, fmt.Append(nil, ms, i), make([]byte, valueBytes), nil))
	}
	response := w.send(&kmsg.ProduceRequest{Version: 8, Acks: -1, Topics: []kmsg.ProduceRequestTopic{{Topic: w.topic,
		Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Bytes()}}}}}).(*kmsg.ProduceResponse)
	w.must(kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
}

// writeAged appends one record for each age.
func (w *fixture) writeAged(valueBytes int, ages ...time.Duration) {
	w.Helper()
	for _, age := range ages {
		w.write(ago(age), 1, valueBytes)
	}
}

func (w *fixture) fetch(version int16, offset int64, limit int32) *kmsg.FetchResponse {
	r, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, limit
	r.Version, r.ReplicaID = version, -1
	r.Topics = []kmsg.FetchRequestTopic{{Topic: w.topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	return w.send(r).(*kmsg.FetchResponse)
}

// awaitCoordinator returns once the group's partition is loaded.
func (w *fixture) awaitCoordinator() {
	eventually.NoError(w, func() error {
		w.send(&kmsg.FindCoordinatorRequest{CoordinatorKey: w.group})
		r := w.send(&kmsg.OffsetFetchRequest{Version: 3, Group: w.group}).(*kmsg.OffsetFetchResponse)
		return kerr.ErrorForCode(r.ErrorCode)
	})
}

type member struct {
	id         string
	generation int32
}

func (w *fixture) commit(offset int64) { w.commitAs(member{generation: -1}, offset, -1) }

func (w *fixture) commitAs(m member, offset, retentionMs int64) {
	w.awaitCoordinator()
	r := w.send(&kmsg.OffsetCommitRequest{Version: 4, Group: w.group, MemberID: m.id, Generation: m.generation,
		RetentionTimeMillis: retentionMs, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: w.topic,
			Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}}}}).(*kmsg.OffsetCommitResponse)
	w.must(kerr.ErrorForCode(r.Topics[0].Partitions[0].ErrorCode))
}

func (w *fixture) tryJoin(instance *string, assignor string) *kmsg.JoinGroupResponse {
	w.awaitCoordinator()
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{w.topic}}
	r := &kmsg.JoinGroupRequest{Version: 3, Group: w.group, InstanceID: instance, ProtocolType: "consumer",
		SessionTimeoutMillis: 600_000, RebalanceTimeoutMillis: 600_000,
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: assignor, Metadata: subscription.AppendTo(nil)}}}
	if instance != nil {
		r.Version = 5
	}
	return w.send(r).(*kmsg.JoinGroupResponse)
}

// join adds the only member of a classic group, and gives it partition 0 of the fixture's topic and of the others.
func (w *fixture) join(instance *string, others ...string) member {
	joined := w.tryJoin(instance, "range")
	w.must(kerr.ErrorForCode(joined.ErrorCode))
	var assignment kmsg.ConsumerMemberAssignment
	for _, topic := range append(others, w.topic) {
		assignment.Topics = append(assignment.Topics,
			kmsg.ConsumerMemberAssignmentTopic{Topic: topic, Partitions: []int32{0}})
	}
	synced := w.send(&kmsg.SyncGroupRequest{Group: w.group, MemberID: joined.MemberID, Generation: joined.Generation,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{
			{MemberID: joined.MemberID, MemberAssignment: assignment.AppendTo(nil)}}}).(*kmsg.SyncGroupResponse)
	w.must(kerr.ErrorForCode(synced.ErrorCode))
	return member{joined.MemberID, joined.Generation}
}

func (w *fixture) leave(m member, reason string) {
	w.send(&kmsg.LeaveGroupRequest{Version: 5, Group: w.group,
		Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id, Reason: &reason}}})
}

// beat sends a heartbeat of the consumer protocol. Epoch 0 joins, -1 leaves, and -2 leaves for a while.
func (w *fixture) beat(id string, epoch int32, instance *string, assignor string) error {
	w.awaitCoordinator()
	r := w.send(&kmsg.ConsumerGroupHeartbeatRequest{Group: w.group, MemberID: id, MemberEpoch: epoch,
		InstanceID: instance, ServerAssignor: &assignor, RebalanceTimeoutMillis: 600_000,
		SubscribedTopicNames: []string{w.topic}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}})
	return kerr.ErrorForCode(r.(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode)
}

// joinFirst adds member "a" to an empty consumer group. Kafka's coordinator may learn of the topic only later.
func (w *fixture) joinFirst(instance *string) {
	eventually.NoError(w, func() error {
		w.must(w.beat("a", 0, instance, "uniform"))
		r := w.send(&kmsg.ConsumerGroupDescribeRequest{Groups: []string{w.group}}).(*kmsg.ConsumerGroupDescribeResponse)
		if m := r.Groups[0].Members; len(m) == 1 && len(m[0].Assignment.TopicPartitions) > 0 {
			return nil
		}
		if instance != nil {
			w.must(w.beat("a", -2, instance, "uniform"))
		}
		return errors.New("the member got no partitions")
	})
}

func (w *fixture) beginTransaction(stamp time.Time) *kgo.Client {
	c := w.client(kgo.TransactionalID(w.topic+"-7"), kgo.TransactionTimeout(10*time.Minute))
	w.must(c.BeginTransaction())
	w.must(c.ProduceSync(w.Context(), &kgo.Record{Topic: w.topic, Key: []byte("k"), Timestamp: stamp}).FirstErr())
	return c
}

func (w *fixture) folder() string { return filepath.Join(w.dir, w.topic+"-0") }

func (w *fixture) file(base int64, suffix string) string {
	return filepath.Join(w.folder(), layout.FileName(base, suffix))
}

func (w *fixture) edit(name string, change func([]byte) []byte) {
	data, err := os.ReadFile(name)
	w.must(err)
	w.must(os.WriteFile(name, change(data), 0o600))
}

func (w *fixture) whileStopped(do func()) {
	w.node.Stop(w)
	do()
	w.start()
}

// awaitCleaner returns once the cleaner has reached an offset of partition 0.
func (w *fixture) awaitCleaner(offset int64) {
	eventually.NoError(w, func() error {
		data, _ := os.ReadFile(filepath.Join(w.dir, "cleaner-offset-checkpoint"))
		if !strings.Contains(string(data), fmt.Sprintln(w.topic, 0, offset)) {
			return fmt.Errorf("the cleaner's checkpoint is %q", data)
		}
		return nil
	})
}

func (w *fixture) askBroker() *why.Report {
	request, err := http.NewRequest(http.MethodGet, "http://"+adminAddr+"/why?"+w.question.Query(), nil)
	w.must(err)
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := w.httpClient().Do(request)
	w.must(err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	w.must(err)
	report := new(why.Report)
	if json.Unmarshal(body, report) != nil {
		w.Fatalf("%s: %s", response.Status, body)
	}
	return report
}

func (w *fixture) askDirectory() *why.Report {
	settings, err := target.NewSettings(vfs.OS(), w.config, nil)
	w.must(err)
	return askFiles(w.T, w.dir, settings, time.Now(), w.question)
}

func askFiles(t *testing.T, path string, settings *target.Settings, now time.Time, q why.Question) *why.Report {
	t.Helper()
	targets, err := target.Resolve(vfs.OS(), []string{path})
	if err != nil {
		t.Fatal(err)
	}
	report, err := why.DiagnoseDirs(t.Context(), why.Disk{FS: vfs.OS(), Targets: targets,
		LogDirs: target.LogDirs(vfs.OS(), []string{path}), Settings: settings, Now: now}, q)
	if err != nil {
		t.Fatal(err)
	}
	return report
}
