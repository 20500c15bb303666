package broker_test

import (
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/peer"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

// auditedSteps are requests, each with the line that it must leave. $id is the node that is asked.
var auditedSteps = []struct {
	key           kmsg.Key
	request, line string
}{
	{kmsg.CreateTopics, `"ValidateOnly": true, "Topics": [{"Topic": "a", "NumPartitions": 1,
		"ReplicationFactor": 1}]`, ""},
	{kmsg.CreateTopics, `"Topics": [{"Topic": "a", "NumPartitions": -1, "ReplicationFactor": -1, "ReplicaAssignment":
		[{"Replicas": [$id]}], "Configs": [{"Name": "retention.ms", "Value": "-1"}]}, {"Topic": "a b"}]`,
		"topic created: topic=a partitions=1 replicas=1 set.retention.ms=-1"},
	{kmsg.Metadata, `"AllowAutoTopicCreation": true, "Topics": [{"Topic": "auto"}]`,
		"topic created: topic=auto partitions=1 replicas=1 automatic=true"},
	{kmsg.CreatePartitions, `"ValidateOnly": true, "Topics": [{"Topic": "a", "Count": 2}]`, ""},
	{kmsg.CreatePartitions, `"Topics": [{"Topic": "a", "Count": 2}]`, "partitions added: topic=a partitions=2"},
	{kmsg.AlterConfigs, `"Resources": [{"ResourceType": "TOPIC", "ResourceName": "a",
		"Configs": [{"Name": "segment.ms", "Value": "99999"}]}]`,
		"config changed: topic=a set.segment.ms=99999 deleted=[retention.ms]"},
	{kmsg.IncrementalAlterConfigs, `"ValidateOnly": true, "Resources": [{"ResourceType": "TOPIC", "ResourceName": "a",
		"Configs": [{"Name": "segment.ms", "Value": "88888"}]}]`, ""},
	{kmsg.IncrementalAlterConfigs, `"Resources": [{"ResourceType": "TOPIC", "ResourceName": "a",
		"Configs": [{"Name": "segment.ms", "Value": "sesame"}]}]`, ""},
	{kmsg.IncrementalAlterConfigs, `"Resources": [{"ResourceType": "BROKER", "ResourceName": "$id", "Configs": [
		{"Name": "listener.name.other.ssl.key.password", "Value": "sesame"}, {"Name": "plugin.pin", "Value": "sesame"},
		{"Name": "sesame", "Value": ""}, {"Name": "log.cleanup.policy", "Op": "APPEND", "Value": "delete"}]}]`,
		"config changed: broker=$id set.listener.name.other.ssl.key.password=[hidden] set.plugin.pin=[hidden] " +
			"appended.log.cleanup.policy=delete other_keys=1"},
	{kmsg.IncrementalAlterConfigs, `"Resources": [{"ResourceType": "GROUP_CONFIG", "ResourceName": "g\nlevel=INFO",
		"Configs": [{"Name": "share.auto.offset.reset", "Value": "earliest"}]}]`,
		`config changed: group="g\nlevel=INFO" set.share.auto.offset.reset=earliest`},
	{kmsg.IncrementalAlterConfigs, `"Resources": [{"ResourceType": "CLIENT_METRICS", "ResourceName": "m",
		"Configs": [{"Name": "interval.ms", "Value": "5000"}]}]`, "config changed: client_metrics=m set.interval.ms=5000"},
	{kmsg.IncrementalAlterConfigs, `"Resources": [{"ResourceType": "BROKER_LOGGER", "ResourceName": "$id",
		"Configs": [{"Name": "tidemark.audit", "Value": "ERROR"}]}]`,
		"log level changed until the next restart: broker=$id set.tidemark.audit=ERROR"},
	{kmsg.IncrementalAlterConfigs, `"Resources": [{"ResourceType": "BROKER_LOGGER", "ResourceName": "$id",
		"Configs": [{"Name": "tidemark.audit", "Op": "DELETE"}]}]`,
		"log level changed until the next restart: broker=$id deleted=[tidemark.audit]"},
	{kmsg.AlterClientQuotas, `"Entries": [{"Entity": [{"Type": "user", "Name": "bob"}, {"Type": "client-id"}],
		"Ops": [{"Key": "producer_byte_rate", "Value": 2000000}]}]`,
		"quota changed: entity=client-id:<default>,user:bob set.producer_byte_rate=2000000"},
	{kmsg.AlterUserSCRAMCredentials, `"Upsertions": [{"Name": "bob", "Mechanism": 2, "Iterations": 4096, "Salt": "AAAA",
		"SaltedPassword": "c2VzYW1l"}]`, "credential set: user=bob mechanism=SCRAM-SHA-512"},
	{kmsg.AlterPartitionAssignments, `"Topics": [{"Topic": "a", "Partitions": [{"Partition": 1, "Replicas": [$id]}]}]`,
		"reassignment started: topic=a partition=1 replicas=[$id]"},
	{kmsg.DeleteTopics, `"Topics": [{"Topic": "auto"}, {"Topic": "none"}]`,
		"topic deleted: topic=auto topic_id rescue_until"},
}

// auditedClient sends requests to one node, and knows the lines that they must have left.
type auditedClient struct {
	t    *testing.T
	node brokertest.AuditedNode
	conn *peer.Conn
	want []string
}

func newAuditedClient(t *testing.T, n brokertest.AuditedNode) *auditedClient {
	dialer := &peer.Dialer{Clock: time.Now, Network: brokertest.NetworkOf(t)}
	c := &auditedClient{t: t, node: n, conn: dialer.NewConn(n.Addresses()[0], proc.Timeout)}
	t.Cleanup(c.conn.Close)
	return c
}

func (c *auditedClient) fill(text string) string {
	return strings.ReplaceAll(text, "$id", c.node.ID)
}

func (c *auditedClient) send(key kmsg.Key, fields, line string) {
	c.t.Helper()
	request := key.Request()
	if err := json.Unmarshal([]byte(`{"TimeoutMillis": 600000, `+c.fill(fields)+"}"), request); err != nil {
		c.t.Fatal(err)
	}
	response := must.Value(c.conn.Request(c.t.Context(), request))
	if line != "" {
		c.want = append(c.want, c.fill(line))
	}
	if key == kmsg.Metadata || key == kmsg.FindCoordinator { // they create topics in the background
		eventually.True(c.t, line, func() bool { return len(c.node.Changes()) >= len(c.want) })
	}
	if got := c.node.Changes(); !slices.Equal(got, c.want) || strings.Contains(c.node.Log.String(), "sesame") {
		c.t.Fatalf("%s is answered with %+v; want the last line %q in\n%s", fields, response, line, c.node.Log)
	}
}

func (c *auditedClient) changeMetadata() {
	c.t.Helper()
	for _, step := range auditedSteps {
		c.send(step.key, step.request, step.line)
	}
	c.send(kmsg.FindCoordinator, `"CoordinatorKeys": ["g"]`, "topic created: topic=__consumer_offsets partitions=1 "+
		"replicas=1 automatic=true set.cleanup.policy=compact set.compression.type=producer set.segment.bytes=104857600")
}

func TestChangesLeaveOneLine(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		n := brokertest.StartAudited(t, map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0", brokertest.AdminKey: "",
			"tidemark.deleted.topics.keep.ms": "36000000"})
		c, began := newAuditedClient(t, n), time.Now()
		c.changeMetadata()
		logged := regexp.MustCompile(`rescue_until=(\S+)`).FindStringSubmatch(n.Log.String())
		until := must.Value(time.Parse(time.RFC3339, logged[1]))
		if deleted := until.Add(-10 * time.Hour); deleted.Before(began.Add(-time.Second)) || deleted.After(time.Now()) {
			t.Errorf("a topic that is kept for ten hours can be rescued until %v", until)
		}

		producer := brokertest.Client(t, n.Broker, kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.DisableIdempotentWrite())
		if err := producer.ProduceSync(t.Context(), &kgo.Record{Topic: "a"}, &kgo.Record{Topic: "a"}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		const records = `"Topics": [{"Topic": "a", "Partitions": [{"Offset": 1}, {"Partition": 1, "Offset": 9}]}]`
		c.send(kmsg.DeleteRecords, records, "records deleted: topic=a partition=0 from_offset=0 log_start_offset=1")
		c.send(kmsg.DeleteRecords, records, "")

		var offsets kadm.Offsets
		offsets.AddOffset("a", 0, 1, -1)
		offsets.AddOffset("a", 1, 0, -1)
		eventually.NoError(t, func() error { return kadm.NewClient(producer).CommitAllOffsets(t.Context(), "g", offsets) })
		c.send(kmsg.OffsetDelete, `"Group": "g", "Topics": [{"Topic": "a", "Partitions": [{}, {"Partition": 7}]}]`,
			"offsets deleted: group=g topic=a partitions=[0]")
		c.send(kmsg.DeleteGroups, `"Groups": ["g", "g", "none"]`, "group deleted: group=g")
	})
}

func TestOnlyTheAskedNodeLogsAChange(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		for _, asked := range []int{0, 1} {
			props := brokertest.CombinedNode("127.0.0.1:0")
			props["offsets.topic.replication.factor"] = "1"
			nodes := []brokertest.AuditedNode{brokertest.StartAudited(t, props)}
			props = brokertest.MemberProperties(t, nodes[0].Addresses()[1])
			props["offsets.topic.replication.factor"] = "1"
			nodes = append(nodes, brokertest.StartAudited(t, props))
			newAuditedClient(t, nodes[asked]).changeMetadata()
			if other := nodes[1-asked].Log.String(); strings.Contains(other, "tidemark.audit") {
				t.Errorf("the node that was not asked has logged:\n%s", other)
			}
		}
	})
}
