package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/must"
)

// FillBytes writes about size bytes to each partition.
func (c *Cluster) FillBytes(t testing.TB, topic string, size int) {
	t.Helper()
	value := make([]byte, 4096)
	client := c.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(20_000))
	defer client.Close()
	var records []*kgo.Record
	for _, p := range c.Partitions(t, topic) {
		for range size / len(value) {
			records = append(records, &kgo.Record{Topic: topic, Partition: p.Partition, Value: value})
		}
	}
	must.Succeed(t, client.ProduceSync(t.Context(), records...).FirstErr())
}

// Reassigning returns the sorted names of the partitions that are being reassigned.
func (c *Cluster) Reassigning(t testing.TB) (names []string) {
	t.Helper()
	Retry(t, "the list of reassignments", func(ctx context.Context) error {
		resp, err := kmsg.NewPtrListPartitionReassignmentsRequest().RequestWith(ctx, c)
		if err != nil {
			return err
		}
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				names = append(names, fmt.Sprint(topic.Topic, "-", p.Partition))
			}
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	slices.Sort(names)
	return names
}

// EraseConfigs acts like a tool that enforces its own configs with the non-incremental AlterConfigs. An empty topic
// stands for the cluster defaults, of which the controller requires min.insync.replicas.
func (c *Cluster) EraseConfigs(t testing.TB, topic string) {
	t.Helper()
	resource := kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
		Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "min.insync.replicas", Value: new("1")}}}
	if topic == "" {
		resource.ResourceType = kmsg.ConfigResourceTypeBroker
	}
	Retry(t, "AlterConfigs", func(ctx context.Context) error {
		resp, err := (&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{resource}}).RequestWith(ctx, c)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
	})
}

// WantRestoredConfigs erases the cluster defaults and a topic's configs, and waits until they are back. It blocks
// replication meanwhile, because a small partition would move before any command could restore its throttle.
func (c *Cluster) WantRestoredConfigs(t testing.TB, topic string) {
	t.Helper()
	before := c.DynamicConfigs(t, topic)
	for _, n := range c.Brokers {
		c.BlockReplication(n, c.Brokers...)
	}
	defer c.Heal()
	c.EraseConfigs(t, "")
	c.EraseConfigs(t, topic)
	c.CreateTopic(t, topic+"-barrier", nil, []int32{1}) // a broker that shows it has also applied the changes above
	Retry(t, "the restored configs", func(context.Context) error {
		if got := c.DynamicConfigs(t, topic); got != before {
			return fmt.Errorf("got:\n%s\nwant:\n%s", got, before)
		}
		return nil
	})
}

// DynamicConfigs returns the dynamic configs of the cluster, the live brokers and some topics, as sorted lines of the
// form "RESOURCE:KEY=VALUE". It omits min.insync.replicas, which the controller sets by itself.
func (c *Cluster) DynamicConfigs(t testing.TB, topics ...string) string {
	t.Helper()
	var lines []string
	describe := func(at kmsg.Requestor, kind kmsg.ConfigResourceType, name string, source kmsg.ConfigSource) {
		req := kmsg.DescribeConfigsRequest{
			Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}}
		Retry(t, "the configs of "+name, func(ctx context.Context) error {
			resp, err := req.RequestWith(ctx, at)
			if err != nil {
				return err
			}
			for _, e := range resp.Resources[0].Configs {
				if e.Source == source && e.Name != "min.insync.replicas" {
					lines = append(lines, name+":"+e.Name+"="+*cmp.Or(e.Value, new("")))
				}
			}
			return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
		})
	}
	describe(c, kmsg.ConfigResourceTypeBroker, "", kmsg.ConfigSourceDynamicDefaultBrokerConfig)
	for _, n := range c.LiveBrokers() {
		describe(n.Conn, kmsg.ConfigResourceTypeBroker, fmt.Sprint(n.ID), kmsg.ConfigSourceDynamicBrokerConfig)
	}
	for _, topic := range topics {
		describe(c, kmsg.ConfigResourceTypeTopic, topic, kmsg.ConfigSourceDynamicTopicConfig)
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
