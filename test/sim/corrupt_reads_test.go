//go:build synctests

package sim

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"tidemark/internal/cluster/replica"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
)

// Every replica has the same flipped bit, so no repair can hide what the leader does at it.
func TestCorruptBatchIsNeverServed(t *testing.T) {
	run(t, cluster.Options{Brokers: cluster.AllGo}, func(t *testing.T, c *cluster.Cluster) {
		for _, one := range []struct {
			topic         string
			replicas      []int32
			fetch, lookup error
		}{
			{"replicated", []int32{1, 2, 3}, kerr.KafkaStorageError, kerr.KafkaStorageError},
			{"alone", []int32{1}, kerr.CorruptMessage, nil},
		} {
			c.CreateTopic(t, one.topic, nil, one.replicas)
			var times [3]int64
			for i := range times {
				times[i] = time.Now().UnixMilli()
				c.FillTopic(t, one.topic, 1)
				time.Sleep(3 * time.Second)
			}
			reader := c.Broker(1).Reader(one.topic, 0)
			cluster.RetryRead(t, c.Broker(1), reader.Fetch, 0)
			for _, id := range one.replicas {
				n := c.Broker(id)
				name := n.SegmentFiles(one.topic, 0)[0]
				info, err := n.FS.Stat(name)
				must.Succeed(t, err)
				n.FlipBit(t, name, info.Size()/3*2-3, 0)
			}
			for offset, want := range []error{nil, one.fetch, nil} {
				if _, err := reader.Fetch(t.Context(), int64(offset)); !errors.Is(err, want) {
					t.Errorf("%s: fetch at %d: %v, want %v", one.topic, offset, err, want)
				}
			}
			for _, at := range []int64{times[1], time.Now().UnixMilli(), replica.MaxTimestamp} {
				if _, err := reader.Lookup(t.Context(), at); !errors.Is(err, one.lookup) {
					t.Errorf("%s: lookup of %d: %v, want %v", one.topic, at, err, one.lookup)
				}
			}
		}
	})
}

// The consumers use TLS and check no CRCs.
func TestConsumersGetRepairedRecords(t *testing.T) {
	run(t, cluster.Options{Brokers: cluster.AllGo, Secured: true}, func(t *testing.T, c *cluster.Cluster) {
		old := kversion.Stable()
		old.SetMaxKeyVersion(kmsg.Fetch.Int16(), 3)
		alter := kmsg.NewPtrIncrementalAlterConfigsRequest()
		alter.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
				{Name: "share.auto.offset.reset", Value: new("earliest")}},
		}}
		_, err := alter.RequestWith(t.Context(), c.Client(t))
		must.Succeed(t, err)
		for topic, option := range map[string]kgo.Opt{
			"plain": kgo.ClientID("plain"), "converted": kgo.MaxVersions(old), "shared": kgo.ShareGroup("g"),
		} {
			c.CreateTopic(t, topic, nil, []int32{1, 2, 3})
			for range 3 {
				c.FillTopic(t, topic, 1)
			}
			time.Sleep(3 * time.Second)
			leader := c.Broker(1)
			leader.FlipBit(t, leader.SegmentFiles(topic, 0)[0], firstSegmentSize(t, leader, topic)/3*2-3, 0)
			client := c.Client(t, option, kgo.ConsumeTopics(topic), kgo.DisableFetchCRCValidation())
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			for next := int64(0); next < 3; {
				fetches := client.PollFetches(ctx)
				must.Succeed(t, ctx.Err())
				for _, r := range fetches.Records() {
					if r.Offset != next || string(r.Value) != topic {
						t.Errorf("%s: got %q at %d, want offset %d", topic, r.Value, r.Offset, next)
					}
					next++
				}
			}
			cancel()
			client.Close()
		}
	})
}
