package voter

import (
	"flag"
	"fmt"
	"hash"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/cryptotest"
	"time"

	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/test/harness/trial"
)

var tracing = flag.Bool("events", false, "print every event of the simulation")

const (
	electionTicks = 4
	troubledTicks = 90
	// recoveryTicks is the number of ticks in which a healed quorum must recover. Split votes can repeat, so it is
	// generous.
	recoveryTicks = 100 * electionTicks
)

// TestSimulation runs whole quorums in one goroutine, on the real log and on disks in memory.
func TestSimulation(t *testing.T) {
	seeds, events := trial.Count(50, 20), map[string]int{}
	for seed := range trial.Seeds(t, seeds) {
		simulate(t, seed, events)
	}
	for _, name := range slices.Sorted(maps.Keys(events)) {
		t.Logf("%9d × %s", events[name], name)
	}
}

// A fault that no longer happens would leave the simulation green.
func TestSimulationMeetsEverything(t *testing.T) {
	wanted := []string{"leader", "confirmation", "power cut", "kill", "truncation", "divergence", "snapshot installed",
		"behind", "admitted", "wiped", "damaged", "old copy", "memory", "back on disk", "voter added", "voter removed",
		"leader removed", "hand-over", "large batch", "minority down", "states removed", "corrupt at startup",
		"corrupt while running", "repaired"}
	events := map[string]int{}
	for seed := uint64(1); len(wanted) > 0; seed++ {
		if seed > 500 {
			t.Fatalf("no run had these events: %q", wanted)
		}
		simulate(t, seed, events)
		wanted = slices.DeleteFunc(wanted, func(name string) bool { return events[name] > 0 })
	}
}

func TestSameSeedSameRun(t *testing.T) {
	for seed := range trial.Seeds(t, 6) {
		first := simulate(t, seed, map[string]int{})
		if second := simulate(t, seed, map[string]int{}); first != second {
			t.Errorf("two runs of seed %d have sent different messages", seed)
		}
	}
}

// testQuorum is the simulated quorum of one run.
type testQuorum struct {
	t      testing.TB
	seed   uint64
	rng    *rand.Rand
	now    int // in ticks
	events map[string]int
	digest hash.Hash64 // of all messages

	nodes   []*node // by id
	static  []int32 // the voters in the settings
	growing bool    // the quorum begins with one voter, and changes
	// reckless lets a node lose its files in the middle of a change. That can stop the quorum, but must not break it.
	reckless     bool
	faultProfile faultProfile

	flying []parcel
	cut    map[[2]int32]bool // by sender and receiver
	checker
}

// parcel is a message on its way.
type parcel struct {
	from int32
	Message
	due int
}

func newTestQuorum(t testing.TB, seed uint64, nodes, voters int) *testQuorum {
	w := &testQuorum{t: t, seed: seed, rng: rand.New(rand.NewPCG(seed, 0)), events: map[string]int{}, digest: fnv.New64a(),
		growing: voters < nodes, cut: map[[2]int32]bool{}, checker: newChecker()}
	for id := range int32(nodes) {
		w.nodes = append(w.nodes, newNode(w, id))
		if int(id) < voters {
			w.static = append(w.static, id)
		}
	}
	w.voters = w.static
	return w
}

// simulate returns a digest of the run.
func simulate(t *testing.T, seed uint64, events map[string]int) uint64 {
	cryptotest.SetGlobalRandom(t, seed) // from which the library draws its election timeouts
	shape := [][2]int{{3, 3}, {3, 3}, {5, 5}, {4, 1}, {5, 1}}[seed%5]
	w := newTestQuorum(t, seed, shape[0], shape[1])
	w.events, w.reckless = events, shape == [2]int{5, 1}
	w.faultProfile = drawClimate(w.rng)
	for range troubledTicks {
		w.tick()
	}
	w.heal()
	if w.reckless {
		for range 4 * electionTicks {
			w.tick()
		}
	} else {
		w.outliveMinority()
		w.settle()
		w.loseAllStates()
	}
	return w.digest.Sum64()
}

func (w *testQuorum) clock() time.Time {
	return time.UnixMilli(1_700_000_000_000).Add(time.Duration(w.now) * 100 * time.Millisecond)
}

func (w *testQuorum) chance(p float64) bool { return p > 0 && w.rng.Float64() < p }

func (w *testQuorum) anyNode() *node { return w.nodes[w.rng.IntN(len(w.nodes))] }

func (w *testQuorum) note(n *node, event string) {
	w.events[event]++
	if *tracing {
		fmt.Printf("%4d %-20s %s\n", w.now, event, n)
	}
}

func (w *testQuorum) fail(format string, arguments ...any) {
	w.t.Helper()
	for _, n := range w.nodes {
		w.t.Log(n)
	}
	w.t.Fatalf("seed %d, tick %d: %s", w.seed, w.now, fmt.Sprintf(format, arguments...))
}

// tick gives each node a turn, and delivers the messages that are due, in any order. A fault can come between any two.
func (w *testQuorum) tick() {
	w.now++
	for _, i := range w.rng.Perm(len(w.nodes)) {
		w.nodes[i].turn()
	}
	w.work()
	w.disturb(w.faultProfile.faults)
	for budget := 200; budget > 0; budget-- {
		p, found := w.nextParcel()
		if !found {
			return
		}
		w.deliver(p)
		w.disturb(w.faultProfile.faults / 30)
	}
}

func (w *testQuorum) post(from int32, m Message) {
	_, _ = w.digest.Write(m.Bytes)
	for copies := 1; copies > 0; copies-- {
		p := parcel{from, m, w.now}
		if w.chance(w.faultProfile.delays) {
			p.due += 1 + w.rng.IntN(1<<w.rng.IntN(6))
		}
		if w.chance(w.faultProfile.doubles) {
			copies++
		}
		if !w.chance(w.faultProfile.losses) {
			w.flying = append(w.flying, p)
		}
	}
}

func (w *testQuorum) nextParcel() (parcel, bool) {
	if len(w.flying) == 0 {
		return parcel{}, false
	}
	first := w.rng.IntN(len(w.flying))
	for k := range w.flying {
		i := (first + k) % len(w.flying)
		if p := w.flying[i]; p.due <= w.now {
			w.flying = slices.Delete(w.flying, i, i+1)
			return p, true
		}
	}
	return parcel{}, false
}

func (w *testQuorum) deliver(p parcel) {
	from, to := w.nodes[p.from], w.nodes[p.To]
	switch {
	case to.voter == nil || w.cut[[2]int32{p.from, p.To}]:
		if from.voter != nil && w.chance(0.3) {
			from.act(func() error { from.voter.Unreachable(p.To); return nil })
		}
	case to.frozenUntil > w.now:
		p.due = to.frozenUntil
		w.flying = append(w.flying, p)
	case !w.restoreOldCopy(to, p.Bytes):
		before := to.voter.ballot
		to.receive(p.Bytes)
		if to.voter != nil && to.voter.ballot.vote != metalog.None && to.voter.ballot != before &&
			to.voter.ballot.leader == metalog.None && w.chance(w.faultProfile.forgetfulness) {
			w.bounce(to)
		}
	}
}

// talks reports whether a request of one node gets a response from another.
func (w *testQuorum) talks(a, b *node) bool {
	return a != b && b.log != nil && b.frozenUntil <= w.now && !w.cut[[2]int32{a.id, b.id}] &&
		!w.cut[[2]int32{b.id, a.id}] && !w.chance(w.faultProfile.losses)
}

// work is what the users of a quorum do. Every node that takes itself for the leader gets its share.
func (w *testQuorum) work() {
	for _, n := range w.nodes {
		if n.awake() && n.leads() && w.chance(w.faultProfile.proposals) {
			n.propose(w.batchSize())
		}
		if n.awake() && n.leads() && w.growing && w.chance(w.faultProfile.changes) {
			n.changeVoters()
		}
		if n.awake() && n.voter != nil && w.chance(w.faultProfile.confirmations) {
			n.confirm()
		}
	}
}

func (w *testQuorum) batchSize() int {
	if w.chance(w.faultProfile.largeBatches) {
		w.events["large batch"]++
		return []int{1000, 10_000}[w.rng.IntN(2)]
	}
	return 1 + w.rng.IntN(1<<w.rng.IntN(5))
}

// heal ends all faults. The messages that are on their way still arrive.
func (w *testQuorum) heal() {
	w.faultProfile = faultProfile{}
	clear(w.cut)
	for _, n := range w.nodes {
		n.frozenUntil, n.downUntil, n.disk.fullUntil, n.disk.fuse, n.copiesUntil = 0, 0, 0, 0, 0
	}
}

func (w *testQuorum) await(what string, done func() bool) {
	for deadline := w.now + recoveryTicks; !done(); w.tick() {
		if w.now > deadline {
			w.fail("stuck: %s", what)
		}
	}
}

// commitOnce waits until a new batch is committed.
func (w *testQuorum) commitOnce(what string) {
	var proposed int64
	w.await(what, func() bool {
		for _, n := range w.nodes {
			if n.leads() && n.log.Committed() == n.log.EndOffset() {
				if proposed > 0 && w.end() >= proposed {
					return true
				}
				if w.growing && w.changed == 0 {
					n.changeVoters() // the other nodes learn the voters only from the log
				} else if n.propose(1) {
					proposed = n.log.EndOffset()
				}
			}
		}
		return false
	})
}

// outliveMinority checks that any majority of voters that have their vote gets on alone, however far one is behind.
func (w *testQuorum) outliveMinority() {
	if w.growing || w.withoutVote() > 0 {
		return
	}
	for _, i := range w.rng.Perm(len(w.nodes))[:len(w.nodes)/2] {
		w.note(w.nodes[i], "minority down")
		w.nodes[i].stop(w.nodes[i].disk.files, 2*recoveryTicks)
	}
	w.commitOnce("a majority commits nothing")
	w.heal()
}

// settle waits until all nodes have a vote and the same log.
func (w *testQuorum) settle() {
	w.commitOnce("the healed quorum commits nothing")
	w.await("the logs do not become equal", func() bool {
		return !slices.ContainsFunc(w.nodes, func(n *node) bool {
			return n.log == nil || n.log.InMemory() || !n.hasVote || n.log.EndOffset() != w.end() || n.checked != w.end()
		})
	})
	for _, n := range w.nodes {
		w.checkLog(n, n.log.Start().EndOffset)
	}
}

// loseAllStates follows a common piece of advice for Kafka: delete quorum-state everywhere.
func (w *testQuorum) loseAllStates() {
	if w.growing || !w.chance(0.1) {
		return
	}
	for _, n := range w.nodes {
		n.stop(n.disk.files, 0)
		w.must(n.disk.files.Remove(stateFile))
		n.hasVote = false
		w.note(n, "states removed")
	}
	w.settle()
}

func (w *testQuorum) must(err error) {
	if err != nil {
		w.t.Helper()
		w.fail("%v", err)
	}
}
