package api

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
)

// deadLetterTopics implements deadletter.Broker. The broker acts with its own rights.
type deadLetterTopics struct{ a *API }

// Create implements deadletter.Broker.
func (d deadLetterTopics) Create(name string, configs map[string]string) error {
	topic := controller.NewTopic{Name: name, Partitions: -1, ReplicationFactor: -1}
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		topic.Configs = append(topic.Configs, controller.ConfigEntry{Key: key, Value: new(configs[key])})
	}
	result, err := d.a.submitAutomatic(controller.CreateTopics{Topics: []controller.NewTopic{topic}}, creator{})
	if err != nil { // the controller has not decided
		return fmt.Errorf("%s (%w)", err.Error(), kerr.NotController)
	}
	for _, t := range result.Topics {
		if t.Err != nil && code(t.Err) != kerr.TopicAlreadyExists.Code {
			d.a.noteNotCreated(name, t.Err)
			return withCode(t.Err)
		}
	}
	return nil
}

// Append implements deadletter.Broker.
func (d deadLetterTopics) Append(ctx context.Context, to kafka.TopicIDPartition, batch []byte, timeout time.Duration,
) error {
	partition, err := d.a.Replicas.PartitionByID(to.TopicID, to.Partition)
	if err != nil {
		return withCode(err)
	}
	info, err := partition.Append(batch, replica.AppendOptions{Origin: commitlog.OriginClient, AllInSync: true,
		LeaderEpoch: replica.NoEpoch})
	d.a.countProduce(partition, batch, len(batch), err)
	if err != nil {
		return withCode(err)
	}
	settled := func(int) bool {
		replicated, err := partition.Replicated(info.LeaderEpoch, info.LastOffset)
		return replicated || err != nil
	}
	if !settled(0) {
		over := make(chan struct{})
		d.a.Replicas.Park(ctx, []*replica.Partition{partition}, timeout, settled, func(bool) { close(over) })
		select {
		case <-over:
		case <-ctx.Done():
		}
	}
	replicated, err := partition.Replicated(info.LeaderEpoch, info.LastOffset)
	if err == nil && !replicated {
		return kerr.RequestTimedOut
	}
	return withCode(err)
}

// withCode adds Kafka's code to an error, so that it counts like the answer of another broker.
func withCode(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w (%w)", err, kerr.ErrorForCode(code(err)))
}
