// Package tiers serves a directory and an object store that Kafka wrote, and compares the responses with those that
// Kafka gave. Both are stored in test/golden.
package tiers

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"tidemark/test/harness/node"
	"tidemark/test/harness/tiertest"
	"tidemark/test/harness/tiertest/ask"
)

func TestTakesOverKafkasDirectoryAndBucket(t *testing.T) {
	golden := tiertest.CopyGolden(t)
	n := node.NewStandalone(t, node.InProcess{}, golden.Properties,
		map[string]string{"log.dirs": golden.Dir, "log.retention.ms": "-1"})
	n.Start(t)
	client := n.Client(t)
	for _, want := range ask.Golden(t) {
		// The start has begun a leader epoch. Kafka looks for the largest timestamp in local segments alone.
		want.Offsets = slices.DeleteFunc(want.Offsets, func(o ask.Offset) bool { return o.Query == -1 || o.Query == -3 })
		if diff := cmp.Diff(want, ask.Again(t, client, want), ask.AbortedInAnyOrder); diff != "" {
			t.Errorf("%s-%d (-Kafka +Tidemark):\n%s", want.Topic, want.Partition, diff)
		}
	}
}
