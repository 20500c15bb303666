package settings

import (
	"errors"
	"log/slog"
	"strings"
	"testing"

	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// Kafka 3 accepted segments of less than 1 MiB.
func TestInvalidStoredConfigCostsNoRecords(t *testing.T) {
	node, err := config.NewNode(map[string]string{"process.roles": "broker", "node.id": "2", "log.dirs": "/data",
		"controller.quorum.bootstrap.servers": "c:1", "controller.listener.names": "CONTROLLER",
		"listeners": "PLAINTEXT://127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	live := New(node, slog.New(slog.DiscardHandler))
	for _, stored := range []map[string]string{
		{"min.insync.replicas": "2", "segment.bytes": "1000", "retention.ms": "-1"},
		{"min.insync.replicas": "2", "retention.ms": "-2"},
		{"min.insync.replicas": "2", "cleanup.policy": "keep"},
	} {
		d := metadata.NewDelta(metadata.NewImage())
		err := d.Replay(metadata.Record{Body: &metadata.TopicRecord{Name: "a", TopicID: kafka.UUID{1}}})
		for key, value := range stored {
			err = errors.Join(err, d.Replay(metadata.Record{Body: &metadata.ConfigRecord{
				ResourceType: metadata.ResourceTopic, ResourceName: "a", Name: key, Value: &value}}))
		}
		if err != nil {
			t.Fatal(err)
		}
		c := live.Topic(d.Image(), "a")
		if c.MinInSyncReplicas != 2 || c.Log.CleanupPolicy.Delete() && c.Log.RetentionMs >= 0 {
			t.Errorf("%v: min.insync.replicas=%d, retention.ms=%d", stored, c.MinInSyncReplicas, c.Log.RetentionMs)
		}
	}
}

func TestStartupWarnsOfAnIgnoredCordon(t *testing.T) {
	for _, c := range []struct {
		level  int16
		cordon string
		warns  bool
	}{{29, "*", true}, {29, "/b,/a", true}, {29, "/a", false}, {29, "", false}, {30, "*", false}} {
		node, err := config.NewNode(map[string]string{"log.dirs": "/a,/b", "cordoned.log.dirs": c.cordon,
			"process.roles": "broker", "node.id": "2", "controller.quorum.bootstrap.servers": "c:1",
			"controller.listener.names": "CONTROLLER", "listeners": "PLAINTEXT://127.0.0.1:0"})
		d := metadata.NewDelta(metadata.NewImage())
		level := &metadata.FeatureLevelRecord{Name: "metadata.version", FeatureLevel: c.level}
		if err := errors.Join(err, d.Replay(metadata.Record{Body: level})); err != nil {
			t.Fatal(err)
		}
		var log strings.Builder
		New(node, slog.New(slog.NewTextHandler(&log, nil))).SummarizeDifferences(d.Image())
		if strings.Contains(log.String(), "are cordoned") != c.warns {
			t.Errorf("%+v: the log has:\n%s", c, &log)
		}
	}
}
