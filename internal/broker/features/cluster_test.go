package features

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type answering kmsg.ApiVersionsResponse

func (a answering) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	return (*kmsg.ApiVersionsResponse)(&a), nil
}

func TestCheckController(t *testing.T) {
	for _, tt := range []struct {
		name   string
		keys   []int16
		epoch  int64
		level  int16
		tooOld bool
	}{
		{"Kafka 3.2", []int16{62}, -1, 0, true},
		{"Kafka 3.7 that is starting", []int16{62, 70}, -1, 1, false},
		{"Kafka 3.7 at the level of 3.6", []int16{62, 70}, 5, 14, true},
		{"Kafka 3.7", []int16{62, 70}, 5, 17, false},
		{"Tidemark without a cluster id", []int16{1, 52}, -1, 0, false},
	} {
		node := answering{FinalizedFeaturesEpoch: tt.epoch, FinalizedFeatures: []kmsg.ApiVersionsResponseFinalizedFeature{
			{Name: "metadata.version", MaxVersionLevel: tt.level}}}
		for _, key := range tt.keys {
			node.ApiKeys = append(node.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: key})
		}
		if err := CheckController(t.Context(), node, "kafka1:9093"); errors.Is(err, ErrTooOld) != tt.tooOld {
			t.Errorf("%s: %v", tt.name, err)
		}
	}
}
