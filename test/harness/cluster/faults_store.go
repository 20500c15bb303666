//go:build oracle

package cluster

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"tidemark/internal/storage/tier/bucket"
	"tidemark/test/harness/s3test"
	"tidemark/test/harness/trial"
)

// storeFault is what the store does during a fault of a node, and while that node comes back.
type storeFault struct {
	name string
	s3test.Fault
}

var storeFaults = []storeFault{
	{"hangs", s3test.Fault{Hang: true}},
	{"throttles", s3test.Fault{Fail: true}},
	{"cuts bodies", s3test.Fault{Cut: true}},
	{"stalls in bodies", s3test.Fault{Stall: true}},
	{"loses answers", s3test.Fault{LoseAnswer: true}},
	{"is slow", s3test.Fault{Delay: 600 * time.Millisecond}},
	{"holds manifests", s3test.Fault{Ops: []bucket.Op{bucket.OpPut}, Key: ".rsm-manifest", Hang: true}},
	{name: "works"},
}

// drawStoreFaults returns one for each round, or nil if the store cannot fail. Static and dynamic quorums begin with
// different ones.
func (c *Cluster) drawStoreFaults(t *testing.T, rounds int) (drawn []storeFault) {
	if c.store == nil || c.hasJavaBrokers() {
		return nil
	}
	rng, skipped := rand.New(rand.NewPCG(trial.Seed(t), 1)), 0
	if c.options.Dynamic {
		skipped = rounds
	}
	for len(drawn) < skipped+rounds {
		for _, i := range rng.Perm(len(storeFaults)) {
			drawn = append(drawn, storeFaults[i])
		}
	}
	return drawn[skipped:]
}

func (s *strike) setStore(f storeFault) {
	if s.store = f; s.remote != nil {
		s.cluster.store.Set(f.Fault)
	}
}

// healStore first gives a replica that has just come back the time to meet the fault.
func (s *strike) healStore() {
	if s.store.name != "" {
		time.Sleep(500 * time.Millisecond)
		s.setStore(storeFault{})
	}
}

// startTieredLoad starts a load whose records stay local for about two seconds.
func (c *Cluster) startTieredLoad(t *testing.T, topic string) *Load {
	c.CreateTopic(t, topic, map[string]string{"min.insync.replicas": "2", "segment.ms": "1000",
		"remote.storage.enable": "true", "local.retention.ms": "2000"}, loadReplicas...)
	w := c.StartLoad(t, topic)
	w.tiered = true
	tellers := w.tellers(t)
	if c.hasJavaBrokers() {
		// A follower of Kafka 4.3.1 that starts from the tier forgets the open transactions, and later shows their aborted
		// records. So all transactions end before the faults begin.
		for e := tellers[0]; e.number < 8; {
			e.finish(t)
		}
	} else {
		w.startTellers(t, tellers[:2])
	}
	for partition := range w.partitions {
		w.startRereader(partition, rand.New(rand.NewPCG(trial.Seed(t), uint64(partition))))
	}
	w.Progress(t)
	return w
}

// flowsWithoutTheStore demands that the tiered topic takes records while the store fails. That needs two other
// replicas in sync, because one that is behind may need the store.
func (s *strike) flowsWithoutTheStore() {
	if s.remote == nil {
		return
	}
	lacking := func(p Partition) bool {
		return len(slices.DeleteFunc(p.ISR, func(id int32) bool { return id == s.node.ID })) < 2
	}
	if s.cluster.canFailOver(s.t, s.remote.topic, s.node) &&
		!slices.ContainsFunc(s.cluster.WaitFor(s.t, s.remote.topic, "partitions", anyState), lacking) {
		s.remote.Flow(s.t)
	}
}

func anyState(Partition) bool { return true }

// judgeTiers lets each broker lead, and reads the whole topic from it.
func (w *Load) judgeTiers(t testing.TB, e *evidence) {
	c, logs := w.cluster, e.logs()
	for _, n := range c.Brokers {
		c.lead(t, w.topic, n)
		for partition, l := range logs {
			end := l.records[len(l.records)-1].Offset + 1
			must(t, n.readThrough(t, w.topic, int32(partition), 0, end).agreeWith(logs))
		}
	}
	var segments int
	for partition := range w.partitions {
		awaitEviction(t, w.topic, partition, c.Brokers...)
		copies, err := c.store.copies(w.topic, partition)
		must(t, err)
		segments += len(copies)
	}
	c.verifyBucket(t, w.topic)
	t.Logf("%d remote segments; %d fetches and %d look-ups of old records during the faults", segments,
		len(e.excerpts), len(e.lookUps))
}
