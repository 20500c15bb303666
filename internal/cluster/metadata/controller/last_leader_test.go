package controller

import (
	"slices"
	"testing"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// Broker 3 was the last leader and has the longer log. Broker 2 is in the ELR, and broker 1 is in neither.
func TestLastLeaderOrEligibleReplica(t *testing.T) {
	type input = recoveryInput
	away := func(in *input) { in.logs = in.logs[:2] }
	silent := func(in *input) { in.logs, in.expectsMore = in.logs[2:], true }
	belowHighWatermark := func(in *input) {
		in.logs[1].HighWatermark = 20
		in.logs[2] = ReplicaLog{Broker: 3, Epochs: []EpochStart{{4, 0}, {5, 10}}, EndOffset: 15, HighWatermark: 15}
	}
	for name, c := range map[string]struct {
		change func(*input)
		leader int32
		waits  bool
	}{
		"longer":                   {func(*input) {}, 3, false},
		"equal":                    {func(in *input) { in.logs[2].EndOffset = 20 }, 2, false},
		"shorter":                  {func(in *input) { in.logs[2].EndOffset = 19 }, 2, false},
		"longer in an older epoch": {func(in *input) { in.logs[2].Epochs = []EpochStart{{3, 0}} }, 2, false},
		"longer with a hole":       {func(in *input) { in.logs[2].Incomplete = true }, 2, false},
		"later epoch":              {func(in *input) { in.logs[2].Epochs = []EpochStart{{4, 0}, {5, 20}} }, 3, false},
		"uncommitted divergence":   {func(in *input) { in.logs[2].Epochs = []EpochStart{{4, 0}, {5, 19}} }, 2, false},
		"below the high watermark": {belowHighWatermark, 2, false},
		"offline":                  {func(in *input) { away(in); in.offline = []int32{3} }, 2, false},
		"away":                     {away, 2, true},
		"away, unclean allowed":    {func(in *input) { away(in); in.uncleanAllowed = true }, 2, false},
		"the other is silent":      {silent, 2, true},
		"silent, unclean allowed":  {func(in *input) { silent(in); in.uncleanAllowed = true }, 2, true},
	} {
		in := input{logs: []ReplicaLog{syncedLog(1, 25), syncedLog(2, 20), syncedLog(3, 30)}}
		c.change(&in)
		before := in.decideAgainst(3, 2)
		in.timedOut = true
		r := in.decideAgainst(3, 2)
		if before.Pending != c.waits || before.Elected == c.waits || !r.Elected || r.Best != c.leader {
			t.Errorf("%s: got %+v and then %+v, want leader %d and waits=%v", name, before, r, c.leader, c.waits)
		}
	}
}

func TestElectionWaitsForTheLastLeader(t *testing.T) {
	const none = metadata.NoLeader
	fence := func(k *cluster, id int32) { k.do(FenceBroker{BrokerID: id, BrokerEpoch: k.image.Broker(id).Epoch}) }
	unfence := func(k *cluster, id int32) {
		k.do(BrokerHeartbeat{BrokerID: id, BrokerEpoch: k.image.Broker(id).Epoch, CurrentOffset: k.image.Offset()})
	}
	compare := func(k *cluster, waited time.Duration) {
		logs := k.reportLogs()
		logs.Waited = map[kafka.TopicPartition]time.Duration{{Topic: "a"}: waited}
		k.do(logs)
	}
	for name, c := range map[string]struct {
		run    func(*cluster)
		leader int32
		elr    []int32
	}{
		"it is away":           {func(k *cluster) { compare(k, 4*time.Second) }, none, []int32{2, 3}},
		"it stays away":        {func(k *cluster) { compare(k, 5*time.Second) }, 2, []int32{3}},
		"it returns":           {func(k *cluster) { unfence(k, 3) }, 3, []int32{2}},
		"it has crashed":       {func(k *cluster) { k.addBroker(3); compare(k, 0) }, 3, []int32{2}},
		"it has not reported":  {func(k *cluster) { k.addBroker(3) }, none, []int32{2}},
		"it now runs Kafka":    {func(k *cluster) { k.tidemark = false; k.addBroker(3) }, 2, nil},
		"a periodic election":  {func(k *cluster) { k.do(ReviewLeaders{}) }, none, []int32{2, 3}},
		"an operator's choice": {func(k *cluster) { k.do(ElectLeaders{Type: 1, All: true}) }, 2, []int32{3}},
		"a new minimum ISR":    {func(k *cluster) { k.setMinISR("1") }, 2, nil},
		"recovery is disabled": {func(k *cluster) { k.c.o.NoUncleanRecovery = true; compare(k, 0) }, 2, []int32{3}},
	} {
		k := newCluster(t)
		k.voters, k.tidemark, k.c.o.RecoveryTimeoutMs = []int32{1}, true, 5000
		for id := range int32(3) {
			k.addBroker(id + 1)
		}
		k.create(NewTopic{Name: "a", Partitions: -1, ReplicationFactor: -1,
			Assignments: []Assignment{{Partition: 0, Brokers: []int32{2, 3}}}})
		k.setMinISR("2")
		fence(k, 2)
		fence(k, 3)
		unfence(k, 2)
		c.run(k)
		p := k.image.Topic("a").Partition(0)
		if p.Leader != c.leader || !slices.Equal(p.ELR, c.elr) || p.LeaderRecoveryState != metadata.LeaderRecovered ||
			c.leader != none && !slices.Equal(p.ISR, []int32{c.leader}) {
			t.Errorf("%s: got %+v, want leader %d and the ELR %v", name, p, c.leader, c.elr)
		}
	}
}
