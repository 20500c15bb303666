//go:build oracle

package cluster

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"tidemark/test/harness/trial"
)

// strike is one fault of the ledger scenario.
type strike struct {
	*Load
	remote *Load      // on a tiered topic; nil if the cluster has no store
	store  storeFault // what the store does at present
	t      *testing.T
	rng    *rand.Rand
	node   *Node         // the broker that the fault hits
	length time.Duration // how long the fault lasts once it has begun
	after  func()        // what the fault has left to do and to check when all nodes run again
}

// ledgerScenario hits random brokers with faults. The clusters share one sequence of faults, in which all kinds are
// equally frequent, and each takes its own part of it. Clusters of combined nodes share another one.
func ledgerScenario(part int) func(*testing.T, *Cluster) {
	return func(t *testing.T, c *Cluster) {
		rng, kinds := newDice(t), slices.Concat(brokerFaults, dataFaults)
		if c.combined() {
			kinds = combinedFaults
		}
		var sequence []fault
		for len(sequence) < (part+1)*faultCount(t) {
			for _, kind := range rng.Perm(len(kinds)) {
				sequence = append(sequence, kinds[kind])
			}
		}
		c.runFaults(t, "ledger", rng, sequence[part*faultCount(t):][:faultCount(t)])
	}
}

func (c *Cluster) combined() bool { return len(c.options.Combined) > 0 }

// repeatedFault runs one kind of fault alone, so that a failure names it.
func repeatedFault(topic string, f fault) func(*testing.T, *Cluster) {
	return func(t *testing.T, c *Cluster) {
		c.runFaults(t, topic, newDice(t), slices.Repeat([]fault{f}, roundCount(t)))
	}
}

func newDice(t *testing.T) *rand.Rand {
	seed := trial.Seed(t)
	t.Logf("seed %d", seed)
	return rand.New(rand.NewPCG(seed, 0))
}

func (c *Cluster) runFaults(t *testing.T, topic string, rng *rand.Rand, sequence []fault) {
	c.allowApplication(t, topic)
	c.CreateTopic(t, topic, map[string]string{"min.insync.replicas": "2", "segment.ms": "2000"}, loadReplicas...)
	w, counts := c.StartLoad(t, topic), map[string]int{}
	w.UseCoordinators(t)
	if c.combined() {
		w.ChangeMetadata()
	}
	var remote *Load
	if c.store != nil {
		remote = c.startTieredLoad(t, topic+"-tiered")
	}
	troubles := c.drawStoreFaults(t, len(sequence))
	for i, f := range sequence {
		victims := slices.DeleteFunc(slices.Clone(c.Brokers), func(n *Node) bool { return f.onlyGo && n.Kind != Go })
		s := &strike{Load: w, remote: remote, t: t, rng: rng, node: victims[rng.IntN(len(victims))], after: func() {},
			length: time.Duration(rng.Int64N(2*sessionTimeout.Milliseconds())) * time.Millisecond}
		if c.combined() {
			f.name += s.aim()
		}
		t.Logf("%s round %d: %s, %v", time.Now().Format(time.TimeOnly), i+1, f.name, s.node)
		if troubles != nil {
			t.Logf("the store %s", troubles[i].name)
			s.setStore(troubles[i])
			counts["store "+troubles[i].name]++
		}
		s.run(f)
		counts[f.name]++
	}
	t.Logf("%d rounds: %v", len(sequence), counts)
	if remote != nil { // first, because the other judge compares the coordinators' logs
		remote.Judge(t)
	}
	w.Judge(t)
}

// aim turns half of the faults against the active controller. It returns a remark if that is the one hit.
func (s *strike) aim() string {
	active := s.cluster.ActiveController(s.t)
	others := s.cluster.Others(active)
	if s.node = others[s.rng.IntN(len(others))]; s.rng.IntN(2) == 0 {
		s.node = active
		return " (active)"
	}
	return ""
}

func (s *strike) run(f fault) {
	c, t := s.cluster, s.t
	f.begin(s)
	t.Logf("it lasts %v", s.length)
	time.Sleep(s.length)
	if f.survivable && s.length > sessionTimeout && c.canFailOver(t, s.topic, s.node) {
		s.Flow(t)
		s.flowsWithoutTheStore()
	}
	if !f.takesMajority && s.length > sessionTimeout {
		s.progressOf(t, changer)
	}
	c.restore(t)
	s.healStore()
	s.after()
	for _, w := range s.loads() {
		c.awaitAgreement(t, w.topic)
	}
	if s.rng.IntN(3) > 0 { // otherwise the next fault meets replicas that are still catching up
		s.leadAgain()
	}
}

func (s *strike) loads() []*Load {
	if s.remote == nil {
		return []*Load{s.Load}
	}
	return []*Load{s.Load, s.remote}
}

// leadAgain gives each partition back to its first replica.
func (s *strike) leadAgain() {
	for _, w := range s.loads() {
		s.cluster.WaitInSync(s.t, w.topic)
		s.cluster.ElectPreferred(s.t, w.topic)
	}
	for _, w := range s.loads() {
		w.Progress(s.t)
	}
}

// awaitAgreement waits until all brokers know the same leader epochs. If the next fault left only a broker with old
// metadata, the client library would return to a deposed leader, and reset its producer there.
func (c *Cluster) awaitAgreement(t testing.TB, topic string) {
	t.Helper()
	newest := map[int32]int32{}
	for range 2 { // the first pass finds the newest epochs
		c.WaitFor(t, topic, "the same leader epochs", func(p Partition) bool {
			newest[p.Partition] = max(newest[p.Partition], p.LeaderEpoch)
			return p.LeaderEpoch == newest[p.Partition]
		})
	}
}
