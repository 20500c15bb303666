package metadata

import (
	"testing"

	"tidemark/internal/kafka"
)

func TestOnlyTidemarkServes(t *testing.T) {
	kafkas, topic := kafka.UUID{0: 1, 6: 0x4f}, kafka.UUID{0: 2}
	d := NewDelta(NewImage())
	for _, r := range []Record{
		{Body: &RegisterBrokerRecord{BrokerID: 1, IncarnationID: TidemarkIncarnation(kafkas)}},
		{Body: &RegisterBrokerRecord{BrokerID: 2, IncarnationID: kafkas}},
		{Body: &TopicRecord{Name: "t", TopicID: topic}},
		{Body: &PartitionRecord{TopicID: topic, PartitionID: 0, Replicas: []int32{1}, Leader: 1}},
		{Body: &PartitionRecord{TopicID: topic, PartitionID: 1, Replicas: []int32{1, 2}, Leader: 1}},
		{Body: &PartitionRecord{TopicID: topic, PartitionID: 2, Replicas: []int32{1, 3}, Leader: 1}},
	} {
		if err := d.Replay(r); err != nil {
			t.Fatal(err)
		}
	}
	image := d.Image()
	for partition, want := range []bool{true, false, false, false} {
		if got := image.OnlyTidemarkServes(kafka.TopicPartition{Topic: "t", Partition: int32(partition)}); got != want {
			t.Errorf("partition %d: %v", partition, got)
		}
	}
	if image.OnlyTidemarkServes(kafka.TopicPartition{Topic: "unknown"}) {
		t.Error("an unknown topic is Tidemark's")
	}
}
