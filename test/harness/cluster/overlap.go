package cluster

import (
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Overlap is something that a run adds to its overlapping crashes, pauses, network partitions, disk faults and damaged
// .log files.
type Overlap struct {
	Name string
	// Configure adapts the options of the cluster. It may be nil.
	Configure func(*Options)
	// plan runs before the first fault, and returns the steps to mix with the others.
	plan func(*overlap) []func()
}

// Overlaps lists all kinds.
var Overlaps = []Overlap{
	{Name: "crashes during repairs", plan: (*overlap).planCrashesDuringRepairs},
	{Name: "other files", Configure: ScrubOften, plan: (*overlap).planOtherFiles},
	{Name: "operator", Configure: addSpareBroker, plan: (*overlap).planOperator},
	{Name: "moved logs", Configure: useTwoLogDirs, plan: (*overlap).planMoves},
	{Name: "long absence", Configure: checkExpiryOften, plan: (*overlap).planAbsence},
	{Name: "stale replica", plan: (*overlap).planStaleReplica},
}

// overlap injects faults that leave one good copy of every record. Only the broker "lossy" loses files or unsynced
// writes. The broker "second" only gets corruption in batches that all three replicas had before the first fault.
type overlap struct {
	*injection
	lossy, second *Node
	known         *knownTopics
	all           []string // the topics that may be damaged anywhere
	assignments   map[string][][]int32
	candidates    map[*Node][]*storedBatch
	corrupted     []*storedBatch
	ends          []timedStep
	trapped       chan *Node
	traps         atomic.Bool
	requests      sync.WaitGroup
}

type timedStep struct {
	at time.Time
	do func()
}

// InjectOverlapping starts several faults without waiting for the earlier ones to end, and then checks that the cluster
// recovers without an operator.
func (r *FaultRun) InjectOverlapping(kind Overlap) {
	s := r.newOverlap()
	r.Cluster.Logf(r.t, "overlap with %s; lossy %v, second %v", kind.Name, s.lossy, s.second)
	steps := append(kind.plan(s), s.outage, s.outage, s.outage, func() { s.corrupt(s.lossy) },
		s.maybe(func() { s.corrupt(s.second) }))
	for _, i := range s.rng.Perm(len(steps)) {
		s.startRequests()
		steps[i]()
		s.sleep(s.upTo(5 * time.Second))
	}
	for len(s.ends) > 0 {
		s.sleep(time.Second)
	}
	s.provoke()
	s.sleep(5 * time.Second)
	s.traps.Store(false)
	s.sleep(time.Second)
	s.checkRecovery()
	s.after()
}

func (r *FaultRun) newOverlap() *overlap {
	c, t, rng := r.Cluster, r.t, rand.New(rand.NewPCG(r.rng.Uint64(), 0))
	s := &overlap{injection: &injection{FaultRun: r, rng: rng, after: func() {}}, trapped: make(chan *Node, 16),
		lossy: pick(rng, c.Brokers), candidates: map[*Node][]*storedBatch{}, assignments: map[string][][]int32{}}
	s.second, c.compactsUnevenly = s.lossy.next(), true
	for range 2 { // several segments and leader epochs
		c.MakeLeader(t, s.Topic, pick(rng, c.Brokers))
		time.Sleep(12 * time.Second)
	}
	s.known = c.writeKnownTopics(t, rng, replicasFrom(s.lossy))
	s.all = append(s.topics(), tableTopic, trimmedTopic)
	s.awaitAll()
	s.chooseBatches()
	return s
}

func (s *overlap) checkRecovery() {
	c, t := s.Cluster, s.t
	c.Logf(t, "the faults end")
	for _, n := range c.Nodes() {
		n.signalled = true // a supervisor restarts a node that has given up
	}
	c.EndFaults(t)
	s.requests.Wait()
	s.awaitAll()
	for _, b := range s.corrupted {
		if slices.Contains(c.Partitions(t, b.topic)[b.partition].Replicas, b.node.ID) {
			b.awaitRepair(t, b.fetchFromReplica)
		}
	}
	for _, n := range []*Node{s.lossy, s.second} {
		c.Logf(t, "%v leads", n)
		for _, topic := range s.all {
			c.MakeLeader(t, topic, n)
		}
		for _, p := range c.Partitions(t, s.Topic) {
			leader := c.Broker(p.Leader)
			end := RetryRead(t, leader, leader.Reader(s.Topic, p.Partition).Fetch, 0).stable
			read := leader.ReadThrough(t, s.Topic, p.Partition, 0, end)
			s.locked(func() {
				s.Fetches, s.Lookups = append(s.Fetches, read.Fetches...), append(s.Lookups, read.Lookups...)
			})
		}
		s.known.check(t)
	}
}

func (s *overlap) awaitAll() {
	for _, topic := range s.all {
		s.Cluster.WaitInSync(s.t, topic)
	}
}

func (s *overlap) upTo(d time.Duration) time.Duration { return time.Duration(s.rng.Int64N(int64(d))) }

// maybe returns the step in half of the runs, and otherwise one that does nothing.
func (s *overlap) maybe(step func()) func() { return pick(s.rng, []func(){step, func() {}}) }

// later schedules the end of a fault.
func (s *overlap) later(what string, n *Node, do func()) {
	d := s.upTo(15 * time.Second)
	s.Cluster.Logf(s.t, "fault: %s on %v for %v", what, n, d.Round(time.Millisecond))
	s.Counts[what]++
	s.ends = append(s.ends, timedStep{time.Now().Add(d), do})
	slices.SortFunc(s.ends, func(a, b timedStep) int { return a.at.Compare(b.at) })
}

// sleep ends the faults that are due, and crashes the nodes that run into a trap.
func (s *overlap) sleep(d time.Duration) {
	for until := time.Now().Add(d); time.Now().Before(until); {
		select {
		case n := <-s.trapped:
			s.takeDown(n, pick(s.rng, []shutdown{byKill, byPowerLoss}), " during a repair")
			if s.rng.IntN(2) == 0 {
				s.trap(n)
			}
		case <-time.After(50 * time.Millisecond):
		}
		for ; len(s.ends) > 0 && s.ends[0].at.Before(time.Now()); s.ends = s.ends[1:] {
			s.ends[0].do()
		}
	}
}

// send does not wait for the response.
func (s *overlap) send(n *Node, req kmsg.Request) {
	conn := s.Cluster.Dial(n.Addr, 5*time.Second)
	s.requests.Go(func() {
		defer conn.Close()
		_, _ = conn.RequestPinned(s.ctx, req)
	})
}
