package protocol

import (
	"math"
	"testing"
)

func TestSeenPartitions(t *testing.T) {
	seen := NewSeenPartitions(0)
	for _, want := range []bool{false, true} {
		for _, topic := range []seenTopic{{name: "a"}, {name: "b"}, {}, {id: [16]byte{1}}} {
			seen.SetTopic(topic.name, topic.id)
			for _, partition := range []int32{64, 0, 1, 32, 63, -1, -64, math.MaxInt32, math.MinInt32} {
				if seen.SeenBefore(partition) != want {
					t.Errorf("partition %d of %v: want %v", partition, topic, want)
				}
			}
		}
	}
}
