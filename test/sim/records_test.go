//go:build synctests

package sim

import (
	"bytes"
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// fillBatches writes n batches of 100 records to topic "t", one second apart.
func fillBatches(t *testing.T, c *cluster.Cluster, n int) {
	for range n {
		c.FillTopic(t, "t", 100)
		time.Sleep(time.Second)
	}
}

// offsetOf looks up an offset of topic "t" once all its replicas are in sync.
func offsetOf(t *testing.T, c *cluster.Cluster, which int64) int64 {
	n := c.Broker(c.WaitInSync(t, "t")[0].Leader)
	return cluster.RetryRead(t, n, n.Reader("t", 0).Lookup, which).Offset
}

// flipIn flips one bit in the first byte of a text.
func flipIn(t *testing.T, n *cluster.Node, path, text string, bit int) {
	content, err := vfs.ReadFile(n.FS, path)
	must.Succeed(t, err)
	n.FlipBit(t, path, int64(bytes.Index(content, []byte(text))), bit)
}

// put writes a record to topic "t", or a tombstone if the value is empty, and waits for a second.
func put(t *testing.T, client *kgo.Client, key, value string) {
	r := &kgo.Record{Topic: "t", Key: []byte(key)}
	if value != "" {
		r.Value = []byte(value)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	must.Succeed(t, client.ProduceSync(ctx, r).FirstErr())
	time.Sleep(time.Second)
}
