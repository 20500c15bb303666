package broker

import (
	"log/slog"
	"testing"

	"tidemark/internal/config"
	"tidemark/internal/kafka/metadata"
)

// Kafka 3 accepted segments of less than 1 MiB.
func TestInvalidStoredConfigCostsNoRecords(t *testing.T) {
	node, err := config.NewNode(memberProperties(t, "c:1"))
	if err != nil {
		t.Fatal(err)
	}
	b := &Broker{log: slog.New(slog.DiscardHandler)}
	b.node.Store(node)
	for _, stored := range []map[string]string{
		{"min.insync.replicas": "2", "segment.bytes": "1000", "retention.ms": "-1"},
		{"min.insync.replicas": "2", "retention.ms": "-2"},
		{"min.insync.replicas": "2", "cleanup.policy": "keep"},
	} {
		records := ownOffsetsTopic(2)
		for key, value := range stored {
			records = append(records, &metadata.ConfigRecord{ResourceType: metadata.ResourceTopic,
				ResourceName: "__consumer_offsets", Name: key, Value: &value})
		}
		d, err := replayAll(metadata.NewImage(), records)
		if err != nil {
			t.Fatal(err)
		}
		c := b.topicConfig(d.Image(), "__consumer_offsets")
		if c.MinInSyncReplicas != 2 || c.Log.CleanupPolicy.Delete() && c.Log.RetentionMs >= 0 {
			t.Errorf("%v: min.insync.replicas=%d, retention.ms=%d", stored, c.MinInSyncReplicas, c.Log.RetentionMs)
		}
	}
}
