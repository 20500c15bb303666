package broker

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
	"tidemark/test/golden"
)

func TestTopicConfigsOfKafka3BlockNothing(t *testing.T) {
	t.Parallel()
	const conversion, difference = "message.downconversion.enable", "message.timestamp.difference.max.ms"
	b := startBroker(t, golden.OlderKafka(t, "3.3.2"), nil)
	admin := kadm.NewClient(client(t, b))
	alter := func(op kadm.IncrementalOp, key, value string) error {
		change := []kadm.AlterConfig{{Op: op, Name: key, Value: &value}}
		return must(admin.AlterTopicConfigs(t.Context(), change, "orders"))[0].Err
	}
	stored := func(want map[string]string) {
		t.Helper()
		if diff := cmp.Diff(want, b.quorum().Image().Config(metadata.TopicConfigs("orders")).Map()); diff != "" {
			t.Errorf("stored configs (-want +got):\n%s", diff)
		}
	}
	check(t, must(admin.DescribeTopicConfigs(t.Context(), "orders"))[0].Err)
	check(t, alter(kadm.SetConfig, "retention.bytes", "5000"))
	check(t, alter(kadm.DeleteConfig, difference, ""))
	stored(map[string]string{conversion: "false", "segment.bytes": "100000", "retention.ms": "-1",
		"retention.bytes": "5000"})
	for key, value := range map[string]string{conversion: "true", difference: "1", "segment.bytes": "100001"} {
		if alter(kadm.SetConfig, key, value) == nil {
			t.Errorf("%s=%s was accepted", key, value)
		}
	}
	whole := []kadm.AlterConfig{{Name: "retention.ms", Value: new("7")}}
	check(t, must(admin.AlterTopicConfigsState(t.Context(), whole, "orders"))[0].Err)
	stored(map[string]string{conversion: "false", "retention.ms": "7"})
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
		{metrics, "later.key", "1", "interval.ms", "5000"},
		{metadata.ClusterConfigs, "log.message.downconversion.enable", "false", "log.retention.bytes", "5"},
		{metadata.ClusterConfigs, "log.segment.bytes", "1000", "log.retention.ms", "5000"},
	}
	dir := usedDirs(t, "d")[0]
	for _, c := range cases {
		appendMetadata(t, dir, must(metadata.Record{Body: &metadata.ConfigRecord{ResourceType: c.Type,
			ResourceName: c.Name, Name: c.leftover, Value: &c.stored}}.AppendTo(nil)))
	}
	b := startBroker(t, dir, nil)
	set := []kadm.AlterConfig{{Name: "log.cleaner.backoff.ms", Value: new("5000")}}
	check(t, must(kadm.NewClient(client(t, b)).AlterBrokerConfigs(t.Context(), set))[0].Err)
	for _, c := range cases {
		for _, op := range []controller.ConfigOp{{Key: c.key, Value: &c.value}, {Key: c.leftover, Op: controller.OpDelete}} {
			result := must(quorum.Ask[controller.AlterConfigsResult](t.Context(), b.quorum(),
				controller.IncrementalAlterConfigs{Resources: []controller.AlterResource{
					{Resource: c.ConfigResource, Ops: []controller.ConfigOp{op}}}}, auth.Anonymous))
			_, kept := b.quorum().Image().Config(c.ConfigResource).Get(c.leftover)
			if err := result.Resources[0].Err; err != nil || kept != (op.Op == controller.OpSet) {
				t.Errorf("%s beside %s: error %v, kept %v", op.Key, c.leftover, err, kept)
			}
		}
	}
}
