package api

import "tidemark/internal/checkpoint"

// What a request names twice. Where Kafka's handler keeps partitions in a map, each is answered once, with what was
// said of it last, and a topic once with all its partitions. Where it answers from the request, all is answered as it
// was asked.

// topicOnce is a topic with its partitions, none of them twice.
type topicOnce[V any] struct {
	name       string
	partitions []partitionOnce[V]
}

// partitionOnce is a partition with what was said of it.
type partitionOnce[V any] struct {
	id   int32
	said V
}

// once gathers partitions by topic, in the order in which they come first.
type once[V any] struct {
	topics []topicOnce[V]
	places map[checkpoint.TopicPartition][2]int
	byName map[string]int
}

// put takes what is said of a partition, in place of what was said before.
func (o *once[V]) put(topic string, partition int32, said V) {
	if o.places == nil {
		o.places, o.byName = map[checkpoint.TopicPartition][2]int{}, map[string]int{}
	}
	tp := checkpoint.TopicPartition{Topic: topic, Partition: partition}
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
