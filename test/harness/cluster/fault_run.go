package cluster

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"tidemark/internal/storage/tier"
)

// FaultRun injects faults one after another while workloads run.
type FaultRun struct {
	*Workload
	// ExtraDuration is added to the random duration of each fault, which is at most two session timeouts.
	ExtraDuration time.Duration
	// LeaderAcks reports whether a producer with acks=1 runs during the next fault, if that leaves a leader running.
	// By default it does so at random, because such a producer turns off its leader's fast failover and fencing.
	LeaderAcks func() bool
	// Counts says how often each kind of fault was injected.
	Counts map[string]int

	remote      *Workload          // on a tiered topic; nil if the cluster has no store
	compacted   *compactedWorkload // nil if the cluster has Java nodes
	replays     *replayWorkload    // nil before StartReplays
	t           *testing.T
	rng         *rand.Rand
	storeFaults []storeFault // those that have not had their turn yet
}

// injection is one occurrence of a fault.
type injection struct {
	*FaultRun
	rng    *rand.Rand    // its own, so that later faults do not depend on how many numbers it draws
	store  storeFault    // the current object storage fault
	node   *Node         // the target
	length time.Duration // how long the fault lasts once it has begun
	end    func()        // runs before the nodes that are down start again
	after  func()        // remaining steps and checks, for when all nodes are running again
}

// StartFaultRun starts all workloads that the cluster supports, on topics whose names begin with topic.
func (c *Cluster) StartFaultRun(t *testing.T, topic string, rng *rand.Rand) *FaultRun {
	t.Helper()
	c.AllowApplication(t, topic)
	c.CreateTopic(t, topic, map[string]string{"min.insync.replicas": "2", "segment.ms": c.interval(2 * time.Second)},
		c.spreadAssignment()...)
	r := &FaultRun{Workload: c.StartWorkload(t, topic), t: t, rng: rng, Counts: map[string]int{}}
	r.LeaderAcks = func() bool { return rng.IntN(2) == 0 }
	if !c.hasJava() {
		r.ChangeMetadata()
		r.startRereaders(rng)
		r.compacted = c.startCompactedWorkload(t, topic+"-compacted", replicasFrom(pick(rng, c.Brokers)))
	}
	r.UseCoordinators(t)
	if c.Store != nil {
		r.remote = c.startTieredWorkload(t, topic+"-tiered", rng)
	}
	return r
}

// Inject applies a fault to one of the nodes, and returns when all are running again. If the active controller is a
// possible target, it gets half of the faults. The S3 server, if there is one, fails at the same time.
func (r *FaultRun) Inject(f Fault, among []*Node) {
	c, t := r.Cluster, r.t
	rng := rand.New(rand.NewPCG(r.rng.Uint64(), 0))
	s := &injection{FaultRun: r, rng: rng, end: func() {}, after: func() {},
		length: r.ExtraDuration + time.Duration(rng.Int64N(2*c.SessionTimeout.Milliseconds()))*time.Millisecond}
	targets, active, preferActive := f.Targets(among), c.ActiveController(t), rng.IntN(2) == 0
	if slices.Contains(targets, active) && (preferActive || len(targets) == 1) {
		targets = []*Node{active}
	} else {
		targets = without(targets, active)
	}
	s.node = pick(rng, targets)
	c.Logf(t, "fault: %s, on %v; the active controller is %v", f.Name, s.node, active)
	s.breakStore()
	s.run(f)
	r.Counts[f.Name]++
}

// Check stops the workloads and checks their histories.
func (r *FaultRun) Check() {
	r.t.Helper()
	r.Cluster.Logf(r.t, "checking after the faults %v", r.Counts)
	if r.replays != nil {
		r.replays.verify(r.t)
	}
	if r.compacted != nil {
		r.compacted.verify(r.t)
	}
	if r.remote != nil { // before the main workload, whose check compares the coordinators' logs
		r.remote.Check(r.t)
	}
	r.Workload.Check(r.t)
	if !r.Cluster.hasJava() {
		for _, topic := range r.topics() {
			r.Cluster.compareCommitted(r.t, topic)
		}
	}
}

// topics returns all topics that the workloads depend on.
func (r *FaultRun) topics() []string {
	topics := append(slices.Clone(CoordinatorTopics), r.Topic)
	if r.remote != nil {
		topics = append(topics, r.remote.Topic, tier.MetadataTopic)
	}
	if r.compacted != nil {
		topics = append(topics, r.compacted.Topic)
	}
	if r.replays != nil {
		topics = append(topics, r.replays.Topic)
	}
	return topics
}

func pick[T any](rng *rand.Rand, all []T) T { return all[rng.IntN(len(all))] }

func (s *injection) run(f Fault) {
	c, t := s.Cluster, s.t
	checkLeaderAcks := func() {}
	if f.LeavesLeaderRunning() && s.LeaderAcks() {
		checkLeaderAcks = s.writeWithLeaderAcks(f.runningLeader(s))
	}
	s.startRequests()
	f.begin(s)
	c.Logf(t, "it lasts %v", s.length)
	time.Sleep(s.length)
	failsOver := s.length > c.SessionTimeout && !s.node.isOnlyController()
	if f.survivable && failsOver && c.CanFailOver(t, s.Topic, s.node) {
		s.AwaitWrites(t)
		s.awaitTieredWrites()
	}
	if !f.takesMajority && failsOver {
		s.AwaitProgressOf(t, MetadataClient)
	}
	c.Logf(t, "the fault ends")
	s.end()
	c.EndFaults(t)
	s.healStore()
	checkLeaderAcks()
	s.after()
	for _, w := range s.workloads() {
		c.awaitAgreement(t, w.Topic)
	}
	if s.rng.IntN(3) > 0 { // otherwise the next fault meets replicas that are still catching up
		s.leadAgain()
	}
}

// scaleToMaxLag makes the fault as likely to shrink an ISR as other faults are to end a broker's session.
func (s *injection) scaleToMaxLag() {
	s.length = time.Duration(float64(s.length) * s.Cluster.MaxLag.Seconds() / s.Cluster.SessionTimeout.Seconds())
}

// startRequests returns at a random moment while all clients have requests in flight. Otherwise a fault would nearly
// always meet an idle cluster.
func (s *injection) startRequests() {
	for _, w := range s.workloads() {
		w.wakeClients()
	}
	time.Sleep(time.Duration(s.rng.ExpFloat64() * float64(8*time.Millisecond)))
}

func (s *injection) workloads() []*Workload {
	if s.remote == nil {
		return []*Workload{s.Workload}
	}
	return []*Workload{s.Workload, s.remote}
}

// leadAgain restores the preferred leader of each partition.
func (s *injection) leadAgain() {
	for _, w := range s.workloads() {
		s.Cluster.WaitInSync(s.t, w.Topic)
		s.Cluster.ElectPreferred(s.t, w.Topic)
	}
	for _, w := range s.workloads() {
		w.AwaitProgress(s.t)
	}
}
