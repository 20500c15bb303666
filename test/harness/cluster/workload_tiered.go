package cluster

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"tidemark/test/harness/must"
)

// startTieredWorkload starts a workload whose records stay local only for seconds.
func (c *Cluster) startTieredWorkload(t *testing.T, topic string, rng *rand.Rand) *Workload {
	c.CreateTopic(t, topic, map[string]string{"min.insync.replicas": "2", "segment.ms": c.interval(time.Second),
		"remote.storage.enable": "true", "local.retention.ms": c.interval(2 * time.Second)}, c.spreadAssignment()...)
	w := c.StartWorkload(t, topic)
	w.tiered = true
	transactors := w.transactors(t)
	if c.hasJavaBrokers() {
		// A follower of Kafka 4.3.1 that starts from the tier forgets the open transactions, and later shows their aborted
		// records. So all transactions end before the faults begin.
		for e := transactors[0]; e.number < 8; {
			e.finish(t)
		}
	} else {
		w.startTransactors(t, transactors[:2])
	}
	w.startRereaders(rng)
	w.AwaitProgress(t)
	return w
}

// checkTiers lets each broker lead, and reads all its partitions from it.
func (w *Workload) checkTiers(t testing.TB, e *Evidence) {
	c, logs := w.Cluster, e.logs()
	assignment := c.assignment(t, w.Topic)
	for _, n := range c.Brokers {
		c.MakeLeader(t, w.Topic, n)
		for partition, l := range logs {
			if !slices.Contains(assignment[partition], n.ID) {
				continue
			}
			end := l.Records[len(l.Records)-1].Offset + 1
			must.Succeed(t, n.ReadThrough(t, w.Topic, int32(partition), 0, end).AgreeWith(logs))
		}
	}
	var segments int
	for partition := range w.partitions {
		for _, id := range assignment[partition] {
			AwaitEviction(t, w.Topic, partition, c.Broker(id))
		}
		copies, err := c.Store.Copies(w.Topic, partition)
		must.Succeed(t, err)
		segments += len(copies)
	}
	c.VerifyBucket(t, w.Topic)
	t.Logf("%d remote segments; %d fetches and %d lookups of old records during the faults", segments,
		len(e.Fetches), len(e.Lookups))
}
