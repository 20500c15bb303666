package broker_test

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/cluster/metadata/quorum"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
	"tidemark/test/golden"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
)

func TestTopicConfigsOfKafka3BlockNothing(t *testing.T) {
	t.Parallel()
	const conversion, difference = "message.downconversion.enable", "message.timestamp.difference.max.ms"
	b := brokertest.Start(t, golden.OlderKafka(t, "3.3.2"), nil)
	admin := kadm.NewClient(brokertest.Client(t, b))
	alter := func(op kadm.IncrementalOp, key, value string) error {
		change := []kadm.AlterConfig{{Op: op, Name: key, Value: &value}}
		return must.Value(admin.AlterTopicConfigs(t.Context(), change, "orders"))[0].Err
	}
	stored := func(want map[string]string) {
		t.Helper()
		if diff := cmp.Diff(want, b.Quorum().Image().Config(metadata.TopicConfigs("orders")).Map()); diff != "" {
			t.Errorf("stored configs (-want +got):\n%s", diff)
		}
	}
	must.Succeed(t, must.Value(admin.DescribeTopicConfigs(t.Context(), "orders"))[0].Err)
	must.Succeed(t, alter(kadm.SetConfig, "retention.bytes", "5000"))
	must.Succeed(t, alter(kadm.DeleteConfig, difference, ""))
	stored(map[string]string{conversion: "false", "segment.bytes": "100000", "retention.ms": "-1",
		"retention.bytes": "5000"})
	if got := b.Settings().Topic(b.Quorum().Image(), "orders").Log.SegmentBytes; got != 100000 {
		t.Errorf("segments of %d bytes", got)
	}
	must.Succeed(t, alter(kadm.SetConfig, conversion, "true"))
	must.Succeed(t, alter(kadm.SetConfig, "segment.bytes", "100001"))
	for key, value := range map[string]string{conversion: "x", difference: "1", "segment.bytes": "13",
		"compression.gzip.level": "1"} {
		if alter(kadm.SetConfig, key, value) == nil {
			t.Errorf("%s=%s was accepted", key, value)
		}
	}
	whole := []kadm.AlterConfig{{Name: "retention.ms", Value: new("7")}}
	must.Succeed(t, must.Value(admin.AlterTopicConfigsState(t.Context(), whole, "orders"))[0].Err)
	stored(map[string]string{"retention.ms": "7"})
}

func TestConfigsOfOtherVersionsBlockNothing(t *testing.T) {
	t.Parallel()
	group := metadata.ConfigResource{Type: metadata.ResourceGroup, Name: "g"}
	metrics := metadata.ConfigResource{Type: metadata.ResourceClientMetrics, Name: "m"}
	cases := []struct {
		metadata.ConfigResource
		leftover, stored, key, value string
	}{
		{group, "errors.deadletterqueue.topic.name", "dead", "share.auto.offset.reset", "earliest"},
		{group, "share.record.lock.duration.ms", "999999", "share.isolation.level", "read_committed"},
		{metadata.ClusterConfigs, "group.consumer.assignment.interval.ms", "99999", "log.roll.ms", "5000"},
		{metrics, "later.key", "1", "interval.ms", "5000"},
		{metadata.ClusterConfigs, "log.message.downconversion.enable", "false", "log.retention.bytes", "5"},
		{metadata.ClusterConfigs, "log.segment.bytes", "1000", "log.retention.ms", "5000"},
	}
	dir := brokertest.UsedDirs(t, "d")[0]
	for _, c := range cases {
		brokertest.AppendMetadata(t, dir, must.Value(metadata.Record{Body: &metadata.ConfigRecord{ResourceType: c.Type,
			ResourceName: c.Name, Name: c.leftover, Value: &c.stored}}.AppendTo(nil)))
	}
	b := brokertest.Start(t, dir, nil)
	set := []kadm.AlterConfig{{Name: "log.cleaner.backoff.ms", Value: new("5000")}}
	must.Succeed(t, must.Value(kadm.NewClient(brokertest.Client(t, b)).AlterBrokerConfigs(t.Context(), set))[0].Err)
	for _, c := range cases {
		for _, op := range []controller.ConfigOp{{Key: c.key, Value: &c.value}, {Key: c.leftover, Op: controller.OpDelete}} {
			result := must.Value(quorum.Ask[controller.AlterConfigsResult](t.Context(), b.Quorum(),
				controller.IncrementalAlterConfigs{Resources: []controller.AlterResource{
					{Resource: c.ConfigResource, Ops: []controller.ConfigOp{op}}}}, auth.Anonymous))
			_, kept := b.Quorum().Image().Config(c.ConfigResource).Get(c.leftover)
			if err := result.Resources[0].Err; err != nil || kept != (op.Op == controller.OpSet) {
				t.Errorf("%s beside %s: error %v, kept %v", op.Key, c.leftover, err, kept)
			}
		}
	}
}

func TestCheckNamesWhatDiffersFromTheOlderKafka(t *testing.T) {
	t.Parallel()
	dir := golden.OlderKafka(t, "3.3.2")
	for _, c := range []metadata.ConfigRecord{
		{Name: "log.message.downconversion.enable", Value: new("false")},
		{Name: "num.io.threads", Value: new("9")},
		{ResourceName: "1", Name: "my.password", Value: new("hunter2")},
		{ResourceName: "1", Name: "log.roll.ms", Value: new("soon")},
		{ResourceName: "2", Name: "of.another.node", Value: new("1")},
	} {
		c.ResourceType = metadata.ResourceBroker
		brokertest.AppendMetadata(t, dir, must.Value(metadata.Record{Body: &c}.AppendTo(nil)))
	}
	o := broker.Options{Properties: map[string]string{"log.dirs": dir, "listeners": "PLAINTEXT://127.0.0.1:0",
		brokertest.AdminKey:             "",
		"inter.broker.protocol.version": "3.3", "log.segment.bytes": "100000", "num.recovery.threads.per.data.dir": "1",
		"group.coordinator.rebalance.protocols": "classic,consumer"}}
	expect := func(lines []string, wanted ...string) {
		t.Helper()
		text := strings.Join(lines, "")
		for _, part := range wanted {
			part, unwanted := strings.CutPrefix(part, "!")
			if strings.Contains(text, part) == unwanted {
				t.Errorf("has %q: %v, in\n%s", part, unwanted, text)
			}
		}
	}
	const keep = "log.message.timestamp.after.max.ms=9223372036854775807"
	both := []string{keep, "kafka=3.3", `removed it" key=inter.broker.protocol.version use="the feature metadata.version"`,
		"type=consumer feature=group.version", "!type=share",
		"key=log.segment.bytes kafka=4.0", "!hunter2", "!of.another.node", "!num.recovery", "!not known and"}
	expect(brokertest.WarningsOf(o, func(o broker.Options) { must.Value(broker.Check(t.Context(), o)) }),
		append(both, "new=3600000",
			`key=message.timestamp.difference.max.ms type=topics resources=[orders] reason="Kafka 4.0 removed it" use=`,
			"key=log.message.downconversion.enable type=brokers resources=[<default>]", "key=num.io.threads",
			"key=my.password type=brokers resources=[1]", `key=log.roll.ms type=brokers resources=[1] reason="it is not valid"`,
			"!key=segment.bytes")...)
	expect(brokertest.WarningsOf(o, func(o broker.Options) { brokertest.Stop(t, must.Value(brokertest.TryStart(t, o))) }),
		append(both,
			`keys="[log.message.downconversion.enable log.roll.ms message.downconversion.enable `+
				`message.timestamp.difference.max.ms my.password]"`, "!resources=")...)

	o.Properties["log.dirs"] = brokertest.UsedDirs(t, "d")[0]
	if _, err := broker.Check(t.Context(), o); err == nil || !strings.Contains(err.Error(), "at least 1048576") {
		t.Errorf("at the levels of 4.3: %v", err)
	}
}

func TestRejectedConfigIsStoredOnceItsAdviceIsFollowed(t *testing.T) {
	t.Parallel()
	const key = "max.decompressed.message.bytes"
	b := brokertest.Start(t, golden.OlderKafka(t, "3.3.2"), nil)
	admin := kadm.NewClient(brokertest.Client(t, b))
	configs := map[string]*string{key: new("1000")}
	refused, err := admin.CreateTopic(t.Context(), 1, 1, configs, "new")
	_, level, _ := strings.Cut(refused.ErrMessage, "--feature metadata.version=")
	if !errors.Is(err, kerr.InvalidConfig) || level == "" {
		t.Fatalf("%v: %s", err, refused.ErrMessage)
	}
	raise := kmsg.NewPtrUpdateFeaturesRequest()
	raise.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: metadata.MetadataVersionFeature,
		MaxVersionLevel: int16(must.Value(strconv.Atoi(level))), UpgradeType: 1}}
	must.Succeed(t, kerr.ErrorForCode(must.Value(raise.RequestWith(t.Context(), brokertest.Client(t, b))).ErrorCode))
	listed := must.Value(admin.DescribeTopicConfigs(t.Context(), "orders"))[0].Configs
	if !slices.ContainsFunc(listed, func(c kadm.Config) bool { return c.Key == key }) {
		t.Errorf("%s is not described at the new level", key)
	}
	must.Value(admin.CreateTopic(t.Context(), 1, 1, configs, "new"))

	produce := func(codec kgo.CompressionCodec, size int) error {
		cl := must.Value(kgo.NewClient(kgo.SeedBrokers(b.Addresses()[0]), kgo.ProducerBatchCompression(codec)))
		defer cl.Close()
		return cl.ProduceSync(t.Context(), &kgo.Record{Topic: "new", Value: make([]byte, size)}).FirstErr()
	}
	const fields = 7 // of a record, besides its value
	must.Succeed(t, produce(kgo.GzipCompression(), 1000-fields))
	must.Succeed(t, produce(kgo.NoCompression(), 5000))
	if err := produce(kgo.GzipCompression(), 1001-fields); !errors.Is(err, kerr.InvalidRecord) {
		t.Errorf("a larger record: %v", err)
	}
}
