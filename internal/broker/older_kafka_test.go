package broker_test

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/broker"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
	"tidemark/test/golden"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
)

func raiseLevel(t *testing.T, b *broker.Broker, level int16) {
	t.Helper()
	must.Value(b.Quorum().Submit(t.Context(), controller.UpdateFeatures{Updates: []controller.FeatureUpdate{
		{Name: metadata.MetadataVersionFeature, Level: level, Type: controller.Upgrade}}}, auth.Anonymous))
}

// Up to level 8, the directory may go back to a Kafka that cannot read version 4 of a committed offset.
func TestOffsetsAreWrittenForTheLevel(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, golden.OlderKafka(t, "3.3.2"), map[string]string{"offsets.topic.num.partitions": "1",
		"transaction.state.log.num.partitions": "1", "group.initial.rebalance.delay.ms": "0"})
	session := must.Value(kgo.NewGroupTransactSession(kgo.SeedBrokers(b.Addresses()...), kgo.TransactionalID("t"),
		kgo.ConsumerGroup("in-transaction"), kgo.ConsumeTopics("orders")))
	must.Succeed(t, session.Begin())
	must.Succeed(t, session.PollFetches(t.Context()).Err())
	if !must.Value(session.End(t.Context(), kgo.TryCommit)) {
		t.Fatal("the transaction was aborted")
	}
	session.Close()
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 1, -1)
	for _, level := range []int16{7, 8, 9} {
		raiseLevel(t, b, level)
		must.Succeed(t, kadm.NewClient(brokertest.Client(t, b)).CommitAllOffsets(t.Context(), "plain", offsets))
	}

	var versions []uint16
	reader := brokertest.Client(t, b, kgo.ConsumeTopics("__consumer_offsets"))
	for plain := 0; plain < 3; {
		fetches := reader.PollFetches(t.Context())
		must.Succeed(t, fetches.Err())
		for r := range fetches.RecordsAll() {
			if key := string(r.Key); binary.BigEndian.Uint16(r.Key) == 1 && !strings.Contains(key, "old") {
				versions = append(versions, binary.BigEndian.Uint16(r.Value))
				plain += strings.Count(key, "plain")
			}
		}
	}
	if want := []uint16{3, 3, 3, 4}; !slices.Equal(versions, want) {
		t.Errorf("versions in a transaction and at levels 7, 8 and 9: got %v, want %v", versions, want)
	}
}

// Kafka before 3.7 gives its log directories no ids, and needs their meta.properties to be equal.
func TestDirectoriesGetIDsWithTheLevel(t *testing.T) {
	t.Parallel()
	dirs := []string{golden.OlderKafka(t, "3.3.2"), t.TempDir()}
	meta := func(i int) string { return string(must.Value(os.ReadFile(filepath.Join(dirs[i], "meta.properties")))) }
	original := meta(0)
	brokertest.WriteFile(t, filepath.Join(dirs[1], "meta.properties"), original)
	b := brokertest.Start(t, strings.Join(dirs, ","), nil)
	if meta(0) != original || meta(1) != original {
		t.Errorf("meta.properties changed at level 7:\n%s%s", meta(0), meta(1))
	}
	raiseLevel(t, b, metadata.InitialLevel)
	brokertest.Stop(t, b)

	b = brokertest.Start(t, strings.Join(dirs, ","), nil)
	if ids := b.Quorum().Image().Broker(1).LogDirs; len(ids) != 2 || !strings.Contains(meta(1), "directory.id") {
		t.Errorf("registered directories %v, and meta.properties is:\n%s", ids, meta(1))
	}
	if got := brokertest.ConsumeValues(t, b, "orders", 3); !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("got the records %v", got)
	}
}

func TestNewDirectoryAtAnOldLevel(t *testing.T) {
	t.Parallel()
	dirs := []string{golden.OlderKafka(t, "3.3.2"), t.TempDir()}
	for _, to := range []string{dirs[1], dirs[0]} {
		b := brokertest.Start(t, strings.Join(dirs, ","), nil)
		moveEverything(t, b, to)
		if got := brokertest.ConsumeValues(t, b, "orders", 3); !slices.Equal(got, []string{"a", "b", "c"}) {
			t.Errorf("got the records %v", got)
		}
		brokertest.Stop(t, b)
		must.Value(os.Stat(filepath.Join(to, "orders-0")))
	}
	meta := string(must.Value(os.ReadFile(filepath.Join(dirs[1], "meta.properties"))))
	if strings.Contains(meta, "directory.id") {
		t.Errorf("Kafka 3.3 refuses this meta.properties beside its own:\n%s", meta)
	}
}

// Kafka's migration from ZooKeeper leaves meta.properties as it was.
func TestMigratedDirectories(t *testing.T) {
	t.Parallel()
	const identity = "version=0\nbroker.id=1\ncluster.id=4L6g3nShT-eMCtK--X86sw\n"
	dirs := []string{golden.OlderKafka(t, "3.3.2"), t.TempDir()}
	for _, dir := range dirs {
		brokertest.WriteFile(t, filepath.Join(dir, "meta.properties"), identity)
	}
	b := brokertest.Start(t, strings.Join(dirs, ","), nil)
	if got := brokertest.ConsumeValues(t, b, "orders", 3); !slices.Equal(got, []string{"a", "b", "c"}) {
		t.Errorf("got the records %v", got)
	}
	brokertest.Stop(t, b)
	for _, dir := range dirs {
		if got := string(must.Value(os.ReadFile(filepath.Join(dir, "meta.properties")))); got != identity {
			t.Errorf("meta.properties has become:\n%s", got)
		}
	}
}

func TestReadOnlyDescribesUsersAndQuotas(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	b := brokertest.Start(t, dir, nil)
	admin := kadm.NewClient(brokertest.Client(t, b))
	must.Value(admin.CreateTopic(t.Context(), 1, 1, nil, "t"))
	must.Value(admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256,
		Iterations: 4096, Password: "secret"}}))
	must.Value(admin.AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("alice")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1000}}}}))
	brokertest.Stop(t, b)

	admin = kadm.NewClient(brokertest.Client(t, brokertest.StartReadOnly(t, dir)))
	if users := must.Value(admin.DescribeUserSCRAMs(t.Context())); len(users["alice"].CredInfos) != 1 {
		t.Errorf("got the users %v", users)
	}
	if quotas := must.Value(admin.DescribeClientQuotas(t.Context(), false, nil)); len(quotas) != 1 {
		t.Errorf("got the quotas %v", quotas)
	}
}
