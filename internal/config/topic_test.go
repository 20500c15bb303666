package config

import (
	"fmt"
	"testing"
)

func TestTopicDefaultsMatchADefaultBroker(t *testing.T) {
	static := map[string]string{"node.id": "1"}
	FillStandalone(static)
	node, err := NewNode(static)
	if err != nil {
		t.Fatal(err)
	}
	for _, overrides := range []map[string]string{
		nil,
		{"retention.ms": "5", "cleanup.policy": "compact,delete", "compression.type": "zstd"},
		{"internal.segment.bytes": "100", "no.such.key": "1"},
		{"retention.ms": "soon"},
		{"segment.bytes": "1"},
	} {
		got, gotErr := TopicDefaults(overrides)
		want, wantErr := node.Topic(overrides)
		if got != want || fmt.Sprint(gotErr) != fmt.Sprint(wantErr) {
			t.Errorf("%v: got %+v, %v; want %+v, %v", overrides, got, gotErr, want, wantErr)
		}
	}
}
