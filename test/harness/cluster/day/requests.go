package day

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

// valueBytes is the size of the records that fill the logs.
const valueBytes = 16 << 10

func produce(t *testing.T, c *cluster.Cluster, topic string, records []*kgo.Record) {
	client := c.Client(t, kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(16*valueBytes))
	defer client.Close()
	must.Succeed(t, client.ProduceSync(t.Context(), records...).FirstErr())
}

func (r *run) fillEvents() {
	var records []*kgo.Record
	value, partitions := make([]byte, valueBytes), r.Partitions(r.t, eventsTopic)
	for range r.options.PartitionBytes / valueBytes {
		for _, p := range partitions {
			records = append(records, &kgo.Record{Partition: p.Partition, Value: value})
		}
	}
	produce(r.t, r.Cluster, eventsTopic, records)
}

func setTopicConfig(t *testing.T, c *cluster.Cluster, topic, key, value string) {
	cluster.Retry(t, "a change of "+key, func(ctx context.Context) error {
		return cluster.RequestConfig(ctx, c, topic, key, value)
	})
}

// setBrokerConfig sets the cluster's default if no broker is given.
func (r *run) setBrokerConfig(key, value string, broker ...int32) {
	admin := kadm.NewClient(r.Client(r.t))
	defer admin.Close()
	cluster.Retry(r.t, "a change of "+key, func(ctx context.Context) error {
		responses, err := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: key, Value: &value}}, broker...)
		for _, response := range responses {
			err = errors.Join(err, response.Err)
		}
		return err
	})
}
