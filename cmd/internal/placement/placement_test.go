package placement

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/base/lists"
)

const gib = 1 << 30

// parse builds a cluster with a broker for each letter of racks, where "-" is no rack. Each word of replicas is a
// partition of 1 GiB of topic t, with a digit for each replica.
func parse(racks, replicas string) (c Cluster) {
	for i, rack := range racks {
		c.Brokers = append(c.Brokers, Broker{ID: int32(i + 1), Rack: strings.Trim(string(rack), "-"), Alive: true,
			Volumes: []Volume{{1 << 60, 1 << 60}}})
	}
	for i, word := range strings.Fields(replicas) {
		var ids []int32
		for _, digit := range word {
			ids = append(ids, digit-'0')
		}
		c.Partitions = append(c.Partitions, healthy("t", i, ids, gib))
	}
	return c
}

func healthy(topic string, index int, ids []int32, size int64) Partition {
	return Partition{Topic: topic, Index: int32(index), Replicas: ids, ISR: ids, Leader: ids[0], Size: size, MinISR: 1}
}

type request func(Cluster) (Plan, error)

func rebalance(topics ...string) request {
	return func(c Cluster) (Plan, error) { return Rebalance(c, topics) }
}

func decommission(ids ...int32) request {
	return func(c Cluster) (Plan, error) { return Decommission(c, ids) }
}

func setFactor(n int) request {
	return func(c Cluster) (Plan, error) { return SetReplicationFactor(c, nil, n) }
}

func (r request) must(t testing.TB, c Cluster) Plan {
	t.Helper()
	plan, err := r(c)
	if err != nil {
		t.Fatal(err)
	}
	return plan
}

// apply returns the cluster after some moves.
func apply(c Cluster, moves []Move) Cluster {
	c = Cluster{slices.Clone(c.Brokers), slices.Clone(c.Partitions)}
	for i, b := range c.Brokers {
		c.Brokers[i].Volumes = slices.Clone(b.Volumes)
	}
	for _, m := range moves {
		p := find(c, m)
		p.Replicas, p.ISR = m.To, lists.Without(m.To, lists.Without(m.From, p.ISR))
		if !slices.Contains(m.To, p.Leader) {
			p.Leader = m.To[0]
		}
		for i, b := range c.Brokers {
			if slices.Contains(m.From, b.ID) {
				c.Brokers[i].Volumes[0].UsableBytes += p.Size
			}
			if slices.Contains(m.To, b.ID) {
				c.Brokers[i].Volumes[0].UsableBytes -= p.Size
			}
		}
	}
	return c
}

func find(c Cluster, m Move) *Partition {
	i := slices.IndexFunc(c.Partitions, func(p Partition) bool { return p.Index == m.Index && p.Topic == m.Topic })
	return &c.Partitions[i]
}

func TestRules(t *testing.T) {
	// These change broker 3 or the first partition.
	dead := func(c Cluster) { c.Brokers[2].Alive = false }
	cordoned := func(c Cluster) { c.Brokers[2].Cordoned = true }
	nearlyFull := func(c Cluster) { c.Brokers[2].Volumes[0] = Volume{6 * gib, 100 * gib} }
	unknownSpace := func(c Cluster) { c.Brokers[2].Volumes[0].TotalBytes = -1 }
	offline := func(c Cluster) { c.Partitions[0].Leader = -1 }
	pinned := func(c Cluster) { c.Partitions[0].Pinned = true }
	lagging := func(c Cluster) { c.Partitions[0].Leader, c.Partitions[0].ISR = 2, []int32{2, 4} }
	twoVolumes := func(c Cluster) { c.Brokers[2].Volumes = slices.Repeat([]Volume{{6*gib + gib*3/4, 100 * gib}}, 2) }
	minISR := func(c Cluster) { c.Partitions[0].MinISR = 2 }
	for _, tt := range []struct {
		name, racks, before string
		change              func(Cluster)
		request             request
		after, message      string // after is empty if the request fails
	}{
		{"balanced", "---", "12 23 31", nil, rebalance(), "12 23 31", ""},
		{"leaders in a chain", "---", "12 1 23", nil, rebalance(), "21 1 32", ""},
		{"rack repair", "aab", "12", nil, rebalance(), "13", ""},
		{"uneven racks", "aab", "13 23 31 32", nil, rebalance(), "13 23 31 32", ""},
		{"missing rack", "--a", "12", nil, rebalance(), "13", "not set on brokers 1, 2"},
		{"dead", "---", "12 21", dead, rebalance(), "12 21", "broker 3 (down)"},
		{"cordoned", "---", "12 21", cordoned, rebalance(), "12 21", "broker 3 (cordoned)"},
		{"full", "---", "12 21", nearlyFull, rebalance(), "12 21", "low disk space on broker 3"},
		{"skip offline", "--", "1 1", offline, rebalance(), "1 2", "1 partition with no leader (t-0)"},
		{"skip pinned", "--", "1 1", pinned, rebalance(), "1 2", "in progress (t-0)"},
		{"unknown topic", "-", "1", nil, rebalance("u"), "", `"u" does not exist`},
		{"same rack", "abab", "12", nil, decommission(2), "14", ""},
		{"last of a rack", "aba", "12", nil, decommission(2), "13", "several replicas in one rack"},
		{"unregistered", "--", "19", nil, decommission(9), "12", ""},
		{"unknown broker", "--", "12", nil, decommission(9), "", "broker 9 is not in the cluster"},
		{"too few", "---", "12", cordoned, decommission(2), "", "only 1 would be available: add a broker, uncordon broker 3"},
		{"just fits", "---", "12", nearlyFull, decommission(2), "13", ""},
		{"no space in the rack", "abba", "12 12", nearlyFull, decommission(2), "", "not enough disk space"},
		{"one on each volume", "---", "12 12", twoVolumes, decommission(2), "13 13", ""},
		{"fits only in the sum", "---", "12 12 12", twoVolumes, decommission(2), "", "not enough disk space"},
		{"unknown space", "---", "12", unknownSpace, decommission(2), "13", "broker 3 is unknown"},
		{"offline", "--", "1", offline, decommission(1), "", "no leader"},
		{"lost", "--", "1", offline, setFactor(2), "", "empty replacement broker"},
		{"pinned", "--", "1", pinned, setFactor(2), "", "in progress"},
		{"raise", "aab", "1 2", nil, setFactor(2), "13 23", ""},
		{"raise too far", "---", "1", dead, setFactor(3), "", "start broker 3"},
		{"lower keeps racks", "aab", "123", nil, setFactor(2), "13", ""},
		{"lower keeps the ISR", "----", "1234", lagging, setFactor(2), "24", ""},
		{"lower keeps the leader", "----", "421", lagging, setFactor(1), "2", "preferred leader election"},
		{"below min ISR", "--", "12", minISR, setFactor(1), "", "min.insync.replicas=2"},
		{"zero", "-", "1", nil, setFactor(0), "", "at least 1"},
	} {
		c := parse(tt.racks, tt.before)
		if tt.change != nil {
			tt.change(c)
		}
		plan, err := tt.request(c)
		got, message := apply(c, plan.Moves).Partitions, strings.Join(plan.Warnings, "\n")
		if err != nil {
			got, message = nil, fmt.Sprint(err)
		}
		same := func(p, q Partition) bool { return slices.Equal(p.Replicas, q.Replicas) }
		if !slices.EqualFunc(got, parse("", tt.after).Partitions, same) || !strings.Contains(message, tt.message) ||
			tt.message == "" && message != "" {
			t.Errorf("%s: moves %v, message %q", tt.name, plan.Moves, message)
		}
	}
}

func TestBytesAreBalanced(t *testing.T) {
	for replicas, size := range map[string]int64{"1 1 1 1 1 1 1 1": 1000, "1 1 1 1 2 2 2 2": gib} {
		c := parse("--", replicas)
		for i := range 4 {
			c.Partitions[i].Size, c.Partitions[i+4].Size = size, 0
		}
		if plan := rebalance().must(t, c); plan.Bytes != 2*size || plan.Brokers[1].After != (Load{4, 4, 2 * size}) {
			t.Errorf("%s: %+v", replicas, plan)
		}
	}
}

func TestRelievingFullBrokersNeedsNoWarning(t *testing.T) {
	c := parse("--", "1 1 1 2")
	c.Brokers[0].Volumes[0].UsableBytes = 0
	for i, size := range []int64{100, 100, 100, 115} {
		c.Partitions[i].Size = size * gib
	}
	if plan := rebalance().must(t, c); len(plan.Moves) != 1 || plan.Warnings != nil {
		t.Errorf("%+v", plan)
	}
}
