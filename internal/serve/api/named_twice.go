package api

import "tidemark/internal/kafka"

// Duplicates in a request. If Kafka's handler keeps partitions in a map, each topic and partition is answered once, and
// the last entry for a partition wins. If the handler iterates over the request, the response repeats the duplicates.

// topicOnce is a topic with its partitions, none of them twice.
type topicOnce[V any] struct {
	name       string
	partitions []partitionOnce[V]
}

// partitionOnce is a partition with its last value.
type partitionOnce[V any] struct {
	id   int32
	said V
}

// once gathers partitions by topic, in order of first appearance.
type once[V any] struct {
	topics []topicOnce[V]
	places map[kafka.TopicPartition][2]int
	byName map[string]int
}

// put sets the value of a partition, replacing any earlier one.
func (o *once[V]) put(topic string, partition int32, said V) {
	if o.places == nil {
		o.places, o.byName = map[kafka.TopicPartition][2]int{}, map[string]int{}
	}
	tp := kafka.TopicPartition{Topic: topic, Partition: partition}
	if at, again := o.places[tp]; again {
		o.topics[at[0]].partitions[at[1]].said = said
		return
	}
	i, known := o.byName[topic]
	if !known {
		i = len(o.topics)
		o.byName[topic] = i
		o.topics = append(o.topics, topicOnce[V]{name: topic})
	}
	t := &o.topics[i]
	o.places[tp] = [2]int{i, len(t.partitions)}
	t.partitions = append(t.partitions, partitionOnce[V]{partition, said})
}
