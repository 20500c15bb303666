package group

import (
	"encoding/base64"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// The hash of a group that is subscribed to one topic of three partitions is the one that Kafka wrote down.
func TestMetadataHash(t *testing.T) {
	id, err := base64.RawURLEncoding.DecodeString("jugYz3d3Tni_iLnX3P8aOg")
	if err != nil {
		t.Fatal(err)
	}
	d := metadata.NewDelta(metadata.NewImage())
	topic := &metadata.TopicRecord{Name: "t-a"}
	copy(topic.TopicID[:], id)
	if err := d.Replay(metadata.Record{Body: topic}); err != nil {
		t.Fatal(err)
	}
	for p := range int32(3) {
		body := &metadata.PartitionRecord{PartitionID: p, TopicID: topic.TopicID, Replicas: []int32{1}}
		if err := d.Replay(metadata.Record{Body: body}); err != nil {
			t.Fatal(err)
		}
	}
	if got := (topicHashes{}).group(d.Image(), []string{"no-such", "t-a"}); got != 7753714457459389295 {
		t.Errorf("hash %d", got)
	}
	if got := (topicHashes{}).group(d.Image(), []string{"no-such"}); got != 0 {
		t.Errorf("hash of nothing: %d", got)
	}
}

// The hash of a topic with racks is the one that the implementation Kafka uses gives of the same fields.
func TestHashWithRacks(t *testing.T) {
	rack := "r1"
	id := kafka.UUID{1, 2, 3, 4, 5, 6, 7, 8, 0x11, 0x12, 0x13, 0x14, 0x15, 0x16, 0x17, 0x18}
	records := []metadata.Body{&metadata.RegisterBrokerRecord{BrokerID: 1, Rack: &rack},
		&metadata.TopicRecord{Name: "tópic-a", TopicID: id}}
	for p := range int32(3) {
		records = append(records, &metadata.PartitionRecord{PartitionID: p, TopicID: id, Replicas: []int32{1}})
	}
	d := metadata.NewDelta(metadata.NewImage())
	for _, r := range records {
		if err := d.Replay(metadata.Record{Body: r}); err != nil {
			t.Fatal(err)
		}
	}
	if got := hashTopic(d.Image(), d.Image().Topic("tópic-a")); got != 0xc40f767c7083f72a {
		t.Errorf("hash %x", got)
	}
}
