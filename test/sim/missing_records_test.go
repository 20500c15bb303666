//go:build synctests

package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/offline/rescue"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
)

var frequentRetention = cluster.Options{Combined: cluster.AllGo, Settings: map[string]string{
	"log.retention.check.interval.ms": "1000", "log.initial.task.delay.ms": "0", "log.cleaner.backoff.ms": "1000"}}

func TestOneWrongClockDeletesNothing(t *testing.T) {
	runAndVerify(t, frequentRetention, func(t *testing.T, c *cluster.Cluster) {
		const topic = "kept"
		c.CreateTopic(t, topic, nil, []int32{1, 2, 3}, []int32{2, 3, 1})
		c.FillTopic(t, topic, 100, 100)
		n := c.Broker(2) // follows one partition and leads the other
		n.SetClockOffset(8 * 24 * time.Hour)
		time.Sleep(5 * time.Second)
		n.Stop(t)
		n.Start(t)
		c.MakeLeader(t, topic, n)
		time.Sleep(5 * time.Second)
		c.CheckTopic(t, topic, 100, 100)
		n.SetClockOffset(0)

		cluster.Retry(t, "a short retention", func(ctx context.Context) error {
			return cluster.RequestConfig(ctx, c, topic, "retention.ms", "1000")
		})
		cluster.Retry(t, "the deletion on all replicas", func(context.Context) error {
			for _, n := range c.Brokers {
				if len(n.PartitionFiles(topic, 0, "00000000000000000000.log")) > 0 {
					return fmt.Errorf("%v still has its first segment", n)
				}
			}
			return nil
		})
	})
}

// fillSegments writes one record per key. Three of them fill a segment of 1 MiB.
func fillSegments(t *testing.T, c *cluster.Cluster, topic string, keys ...byte) {
	client := c.Client(t)
	defer client.Close()
	value := make([]byte, 300<<10)
	must.Value(rand.NewChaCha8([32]byte{}).Read(value))
	for _, key := range keys {
		r := &kgo.Record{Topic: topic, Key: []byte{key}, Value: value}
		must.Succeed(t, client.ProduceSync(t.Context(), r).FirstErr())
	}
}

func TestReplicaRestoresMissingRecords(t *testing.T) {
	const topic, count = "holes", 12
	repair := func(segment int) func(*testing.T, *cluster.Node) error {
		return func(t *testing.T, n *cluster.Node) error {
			for pos := range int64(512) {
				n.FlipBit(t, n.SegmentFiles(topic, 0)[segment], 400<<10+pos, 1)
			}
			_, _, _, err := offlinetest.Repair(t, n.FS, n.Dir(), true)
			return err
		}
	}
	remove := func(segment int) func(*testing.T, *cluster.Node) error {
		return func(_ *testing.T, n *cluster.Node) error {
			return errors.Join(n.RemoveSegments(n.SegmentFiles(topic, 0)[segment:][:1]),
				n.FS.Remove(n.PartitionFiles(topic, 0, verification.File)[0]),
				n.FS.Remove(n.PartitionFiles(topic, 0, checkpoint.LeaderEpochFile)[0]))
		}
	}
	all := scenarios{}
	for name, lose := range map[string]func(*testing.T, *cluster.Node) error{
		"first segment": remove(0), "middle segment": remove(1), "log repair": repair(1), "log repair at the end": repair(3),
	} {
		for _, policy := range []string{"delete", "compact"} {
			all[policy+" "+name] = func(t *testing.T, c *cluster.Cluster) {
				c.CreateTopic(t, topic, map[string]string{"cleanup.policy": policy, "segment.bytes": "1048576",
					"min.cleanable.dirty.ratio": "0"}, []int32{1, 2, 3})
				fillSegments(t, c, topic, []byte("abcdefghijkl")...)
				time.Sleep(3 * time.Second) // for the cleaner
				n := c.Broker(1)
				n.Stop(t)
				must.Succeed(t, lose(t, n))
				n.Start(t)
				c.CheckTopic(t, topic, count)
			}
		}
	}
	runEach(t, frequentRetention, all)
}

// Compaction has removed the last batch of the segment, so only its size could show a loss.
func TestLogCutLeavesNoHole(t *testing.T) {
	runAndVerify(t, frequentRetention, func(t *testing.T, c *cluster.Cluster) {
		const topic = "erased"
		c.CreateTopic(t, topic, map[string]string{"cleanup.policy": "compact", "segment.bytes": "1048576",
			"min.cleanable.dirty.ratio": "0"}, []int32{1, 2, 3})
		fillSegments(t, c, topic, []byte("abccdef")...)
		time.Sleep(3 * time.Second) // for the cleaner
		for _, n := range c.Brokers {
			n.Stop(t)
			o := rescue.Options{FS: n.FS, Apply: true, Clock: time.Now, Settings: must.Value(target.NewSettings(n.FS, nil, nil)),
				Report: func(any) {}, Progress: func(string, int64) (func(int64), func()) { return func(int64) {}, func() {} }}
			must.Value(rescue.Cut(t.Context(), must.Value(target.Resolve(n.FS, []string{n.Dir()})), o,
				rescue.CutOptions{Keys: [][]byte{{'a'}}}))
			n.Start(t)
			c.MakeLeader(t, topic, n)
			if kept := n.PartitionFiles(topic, 0, "cut-*"); len(kept) > 0 {
				t.Fatalf("%v has taken the erasure for a loss, and saved %v", n, kept)
			}
		}
	})
}
