package placement

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/base/lists"
	"tidemark/test/harness/trial"
)

func eachSeed(t *testing.T, test func(*testing.T, *rand.Rand)) {
	for seed := range trial.Seeds(t, 200) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) { test(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

func equalSize(*rand.Rand) int64    { return gib }
func skewedSize(r *rand.Rand) int64 { return int64(gib * math.Exp(1.5*r.NormFloat64())) }

// randomCluster returns a healthy cluster without racks, in which the last brokers may be empty.
func randomCluster(r *rand.Rand) Cluster {
	used := 2 + r.IntN(6)
	c := parse(strings.Repeat("-", used+r.IntN(3)), "")
	for topic := range 1 + r.IntN(8) {
		factor, empty := 1+r.IntN(min(used, 4)), r.IntN(4) == 0
		for i := range 1 + r.IntN(16) {
			var ids []int32
			for _, n := range r.Perm(used)[:factor] {
				ids = append(ids, int32(n+1))
			}
			p := healthy(fmt.Sprint("t", topic), i, ids, skewedSize(r))
			if empty {
				p.Size = 0
			}
			c.Partitions = append(c.Partitions, p)
		}
	}
	return c
}

// troubledCluster adds uneven racks and every kind of obstacle.
func troubledCluster(r *rand.Rand) Cluster {
	c, racks := randomCluster(r), 1+r.IntN(4)
	for i := range c.Brokers {
		b := &c.Brokers[i]
		b.Rack, b.Alive, b.Cordoned = []string{"a", "b", "c", ""}[r.IntN(racks)], r.IntN(15) > 0, r.IntN(15) == 0
		if r.IntN(10) == 0 {
			b.Volumes[0].UsableBytes, b.Volumes[0].TotalBytes = r.Int64N(50*gib), 100*gib
		}
	}
	for i := range c.Partitions {
		p := &c.Partitions[i]
		p.ISR = filter(p.Replicas, func(id int32) bool { return c.Brokers[id-1].Alive && r.IntN(60) > 0 })
		p.Leader, p.Pinned = -1, r.IntN(200) == 0
		if p.ISR != nil {
			p.Leader = p.ISR[r.IntN(len(p.ISR))]
		}
	}
	return c
}

// loads returns the load of each broker, from one topic or from all.
func loads(c Cluster, topic string) []Load {
	all := make([]Load, len(c.Brokers))
	for _, p := range c.Partitions {
		if topic == "" || p.Topic == topic {
			all[p.Replicas[0]-1].Leaders++
			for _, id := range p.Replicas {
				all[id-1].Replicas++
				all[id-1].Bytes += p.Size
			}
		}
	}
	return all
}

func countRacks(c Cluster, ids []int32) int {
	racks := map[string]bool{}
	for _, id := range ids {
		racks[c.Brokers[id-1].Rack] = true
	}
	return len(racks)
}

// checkPlan checks what holds for every request, and returns the resulting cluster.
func checkPlan(t *testing.T, r *rand.Rand, c Cluster, request request, plan Plan) Cluster {
	t.Helper()
	received, total := map[int32]int64{}, int64(0)
	for _, m := range plan.Moves {
		p := find(c, m)
		if p.Pinned || p.Leader < 0 || !slices.Equal(m.From, p.Replicas) || slices.Equal(m.From, m.To) ||
			len(lists.Distinct(m.To)) != len(m.To) {
			t.Fatalf("invalid move %v of %+v", m, p)
		}
		for _, id := range lists.Without(m.To, m.From) {
			received[id], total = received[id]+p.Size, total+p.Size
			if b := c.Brokers[id-1]; !b.Alive || b.Cordoned ||
				b.Volumes[0].UsableBytes-received[id] < b.Volumes[0].TotalBytes/20 {
				t.Fatalf("move %v to %+v", m, b)
			}
		}
	}
	result := apply(c, plan.Moves)
	before, after := loads(c, ""), loads(result, "")
	for i, b := range plan.Brokers {
		if b.Before != before[i] || b.After != after[i] || plan.Bytes != total {
			t.Fatalf("%+v and %d bytes, want %v, %v and %d", b, plan.Bytes, before[i], after[i], total)
		}
	}
	shuffled := apply(c, nil)
	slices.Reverse(shuffled.Brokers)
	r.Shuffle(len(c.Partitions), reflect.Swapper(shuffled.Partitions))
	if !reflect.DeepEqual(plan, request.must(t, shuffled)) {
		t.Fatal("the plan depends on the order of the input")
	}
	if limitedBySpace(plan) {
		return result
	}
	if again := request.must(t, result); again.Moves != nil {
		t.Fatalf("a second plan moves %v", again.Moves)
	}
	if plan.Bytes > 0 &&
		!slices.ContainsFunc(c.Brokers, func(b Broker) bool { return b.Volumes[0].TotalBytes <= 100*gib }) {
		drifted := apply(result, nil)
		for i, p := range drifted.Partitions {
			drifted.Partitions[i].Size += p.Size/1000*(r.Int64N(41)-20) + r.Int64N(1000)
		}
		if again := request.must(t, drifted); again.Moves != nil {
			t.Fatalf("after sizes changed by 2%%, a second plan moves %v", again.Moves)
		}
	}
	return result
}

func limitedBySpace(plan Plan) bool {
	return strings.Contains(fmt.Sprint(plan.Warnings), "low disk space")
}

func TestRebalanceEvensOutCounts(t *testing.T) {
	eachSeed(t, func(t *testing.T, r *rand.Rand) {
		c := randomCluster(r)
		c = checkPlan(t, r, c, rebalance(), rebalance().must(t, c))
		for _, topic := range []string{"", "t0", "t1", "t2"} {
			all := slices.SortedFunc(slices.Values(loads(c, topic)), func(a, b Load) int { return a.Replicas - b.Replicas })
			if all[len(all)-1].Replicas-all[0].Replicas > 1 {
				t.Fatalf("topic %q: %v", topic, all)
			}
		}
		all := loads(c, "")
		for _, p := range c.Partitions {
			for _, id := range p.Replicas {
				if all[p.Replicas[0]-1].Leaders-all[id-1].Leaders > 1 {
					t.Fatalf("broker %d should lead %v: %v", id, p, all)
				}
			}
		}
	})
}

func TestRebalanceWithObstacles(t *testing.T) {
	eachSeed(t, func(t *testing.T, r *rand.Rand) {
		c, topics := troubledCluster(r), []string{"t0"}[:r.IntN(2)]
		plan := rebalance(topics...).must(t, c)
		for i, p := range checkPlan(t, r, c, rebalance(topics...), plan).Partitions {
			old, racks := c.Partitions[i].Replicas, countRacks(c, p.Replicas)
			fixed := p.Pinned || p.Leader < 0 || len(topics) > 0 && p.Topic != "t0" ||
				slices.ContainsFunc(old, func(id int32) bool { return !c.Brokers[id-1].Alive })
			if len(p.Replicas) != len(old) || racks < countRacks(c, old) || fixed && !slices.Equal(old, p.Replicas) {
				t.Fatalf("%v was on %v", p, old)
			}
			for _, b := range c.Brokers {
				if !fixed && !limitedBySpace(plan) && b.Alive && !b.Cordoned && racks < len(old) &&
					countRacks(c, append([]int32{b.ID}, p.Replicas...)) > racks {
					t.Fatalf("%v does not use rack %q", p, b.Rack)
				}
			}
		}
	})
}

func TestOnlyRequiredReplicasMove(t *testing.T) {
	eachSeed(t, func(t *testing.T, r *rand.Rand) {
		c, factor, leaving := troubledCluster(r), 1+r.IntN(4), []int32{1, 2}[:1+r.IntN(2)]
		c.Partitions = filter(c.Partitions, func(p Partition) bool { return !p.Pinned && p.Leader >= 0 })
		roomy := filter(c.Brokers,
			func(b Broker) bool { return b.Alive && !b.Cordoned && b.Volumes[0].TotalBytes > 100*gib })
		feasible := len(roomy) == len(c.Brokers) && len(roomy) >= 6
		if plan, err := Decommission(c, leaving); err == nil {
			for i, p := range checkPlan(t, r, c, decommission(leaving...), plan).Partitions {
				old := c.Partitions[i].Replicas
				kept := lists.Without(old, leaving)
				if len(lists.Without(p.Replicas, leaving)) != len(old) || len(lists.Without(kept, p.Replicas)) > 0 ||
					slices.Contains(kept, old[0]) && p.Replicas[0] != old[0] {
					t.Fatalf("%v was on %v", p, old)
				}
			}
		} else if feasible {
			t.Fatal(err)
		}
		if plan, err := SetReplicationFactor(c, nil, factor); err == nil {
			for i, p := range checkPlan(t, r, c, setFactor(factor), plan).Partitions {
				old := c.Partitions[i]
				if len(p.Replicas) != factor || p.Leader != old.Leader || len(p.ISR) < min(factor, len(old.ISR)) ||
					len(lists.Without(p.Replicas, old.Replicas)) != max(0, factor-len(old.Replicas)) ||
					countRacks(c, p.Replicas) < min(factor, countRacks(c, old.ISR)) {
					t.Fatalf("%v was %v", p, old)
				}
			}
		} else if feasible {
			t.Fatal(err)
		}
	})
}

// interrupt completes a random part of a plan and plans again. It returns the bytes copied in the first part, and how
// many of them the second plan discards.
func interrupt(t testing.TB, r *rand.Rand, c Cluster, request request) (copied, discarded int64) {
	share := r.Float64()
	done := filter(request.must(t, c).Moves, func(Move) bool { return r.Float64() < share })
	c = apply(c, done)
	c = apply(c, request.must(t, c).Moves)
	for _, m := range done {
		p := find(c, m)
		copied += m.Bytes
		discarded += p.Size * int64(len(lists.Without(lists.Without(m.To, m.From), p.Replicas)))
	}
	return copied, discarded
}

func TestReplanningKeepsCompletedMoves(t *testing.T) {
	var copied, discarded int64
	eachSeed(t, func(t *testing.T, r *rand.Rand) {
		topics, partitions, factor := 1+r.IntN(12), 1+r.IntN(12), 1+r.IntN(3)
		for _, request := range []request{decommission(4, 5), setFactor(4)} {
			if _, n := interrupt(t, r, striped(r, "-----", 5, topics, partitions, factor, skewedSize), request); n > 0 {
				t.Errorf("the second plan discards %d bytes", n)
			}
		}
		for _, size := range []func(*rand.Rand) int64{equalSize, skewedSize} {
			c, d := interrupt(t, r, striped(r, "-----", 3, topics, partitions, factor, size), rebalance())
			copied, discarded = copied+c, discarded+d
		}
	})
	// A rebalance cannot tell which replicas are new, and may swap a small one to balance bytes.
	if discarded > copied/50 {
		t.Errorf("rebalancing again discards %d of %d bytes", discarded, copied)
	}
}

func TestGrowthMovesReplicasOnlyToNewBrokers(t *testing.T) {
	for _, racks := range []string{"-----", "abcabc"} {
		c := striped(nil, racks, 3, 10, 12, 3, equalSize)
		plan := rebalance().must(t, c)
		if want := int64(360 / len(racks) * (len(racks) - 3)); plan.Bytes != want*gib {
			t.Errorf("%s: %d replicas move, want %d", racks, plan.Bytes/gib, want)
		}
		for _, b := range plan.Brokers {
			if b.After != plan.Brokers[0].After {
				t.Errorf("%s: uneven loads: %v", racks, plan.Brokers)
			}
		}
	}
}
