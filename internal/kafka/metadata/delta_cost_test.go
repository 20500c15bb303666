package metadata

import (
	"cmp"
	"testing"

	"tidemark/internal/base/ordered"
	"tidemark/internal/kafka"
)

func TestLocalChangesSkipTheOtherPartitionsOfATopic(t *testing.T) {
	comparisons := 0
	topic := &Topic{Name: "a", ID: kafka.UUID{1}, partitions: ordered.New[int32, *Partition](func(a, b int32) int {
		comparisons++
		return cmp.Compare(a, b)
	})}
	for id := range int32(10_000) {
		topic = topic.with(id, &Partition{Replicas: []int32{1, 2}, Leader: 1})
	}
	first := NewDelta(NewImage())
	first.setTopic(topic)
	d := NewDelta(first.Image())
	d.setTopic(topic.with(77, &Partition{Replicas: []int32{1, 2}, Leader: 2}).with(7777, &Partition{Replicas: []int32{2}}))
	comparisons = 0
	got := d.LocalChanges(1)
	if len(got.Leaders) > 0 || len(got.Followers) != 1 || got.Followers[0].ID != 77 || len(got.Deleted) != 1 ||
		got.Deleted[0].ID != 7777 || comparisons > 200 {
		t.Errorf("got %+v after %d comparisons", got, comparisons)
	}
}
