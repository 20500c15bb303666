//go:build synctests

package sim

import (
	"context"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

func TestKeyIndexIsEnabledAtRuntime(t *testing.T) {
	runAndVerify(t, cluster.Options{Combined: cluster.AllGo}, func(t *testing.T, c *cluster.Cluster) {
		client := c.Client(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer client.Close()
		addSegments := func(topic string) {
			for range 2 {
				r := &kgo.Record{Topic: topic, Key: []byte("key"), Value: make([]byte, 600<<10)}
				must.Succeed(t, client.ProduceSync(t.Context(), r).FirstErr())
			}
		}
		awaitIndexes := func(topic string, want int) {
			cluster.Retry(t, "the key indexes of "+topic, func(context.Context) error {
				for _, n := range c.Nodes() {
					if files := n.PartitionFiles(topic, 0, "*.keyindex"); len(files) != want {
						return fmt.Errorf("%s has %v, want %d", n, files, want)
					}
				}
				return nil
			})
		}
		for _, topic := range []string{"orders", "other"} {
			c.CreateTopic(t, topic, map[string]string{"segment.bytes": "1048576"}, []int32{1, 2, 3})
			addSegments(topic)
		}
		late := c.Broker(3)
		late.Stop(t)
		cluster.Retry(t, "the config change", func(ctx context.Context) error {
			change := []kadm.AlterConfig{{Name: "tidemark.key.index.topics", Value: new("ord*")}}
			results, err := kadm.NewClient(client).AlterBrokerConfigs(ctx, change)
			if err != nil {
				return err
			}
			return results[0].Err
		})
		late.Start(t)
		awaitIndexes("orders", 1)
		addSegments("orders")
		awaitIndexes("orders", 3)
		awaitIndexes("other", 0)
	})
}
