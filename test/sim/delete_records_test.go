//go:build synctests

package sim

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
)

func TestDeleteRecordsSurvivesPowerLossOfAll(t *testing.T) {
	o := cluster.Options{Combined: cluster.AllGo, Brokers: []cluster.Program{cluster.Go}}
	runAndVerify(t, o, func(t *testing.T, c *cluster.Cluster) {
		const topic = "trimmed"
		rng := scenario.NewRand(t)
		c.CreateTopic(t, topic, nil, []int32{1, 2, 3}, []int32{2, 3, 4}, []int32{3, 4, 1}, []int32{4, 1, 2})
		for _, start := range []int64{100, 130} { // at the log end, and inside a batch
			c.FillTopic(t, topic, 100, 100, 100, 100)
			c.DeleteRecords(t, topic, start)
			for _, n := range c.Nodes() {
				n.PowerOff(t, rng)
			}
			c.EndFaults(t)
			c.WaitInSync(t, topic)
			client := c.Client(t)
			var listed kadm.ListedOffsets
			cluster.Retry(t, "the log start offsets", func(ctx context.Context) (err error) {
				listed, err = kadm.NewClient(client).ListStartOffsets(ctx, topic)
				return errors.Join(err, listed.Error())
			})
			client.Close()
			for partition := range int32(4) {
				if got := listed[topic][partition].Offset; got != start {
					t.Fatalf("partition %d starts at %d, want %d", partition, got, start)
				}
			}
		}
	})
}
