package txnrecovery

import (
	"context"
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/must"
	"tidemark/test/harness/release"
)

func TestDecide(t *testing.T) {
	tp := kafka.TopicPartition{Topic: "a"}
	state := func(s txn.State, epoch, version int16, partitions ...kafka.TopicPartition) evidence {
		return evidence{state: &producerState{State: s, Epoch: epoch, Version: version, StartMs: 200,
			Partitions: partitions}}
	}
	counted := func(e evidence, first, last int, outcomes ...outcome) evidence {
		e.position, e.history.Outcomes = &position{first, last}, outcomes
		return e
	}
	committed, aborted, earlier := outcome{true, 200}, outcome{false, 200}, outcome{true, 50}
	for name, c := range map[string]struct {
		evidence
		want decision
	}{
		"a coordinator is silent":       {evidence{}, undecided},
		"unknown producer":              {evidence{allResponded: true}, abort},
		"unknown, but committed":        {evidence{allResponded: true, history: history{Committed: true}}, commitV2},
		"ongoing":                       {state(txn.Ongoing, 5, 2, tp), live},
		"ongoing elsewhere":             {state(txn.Ongoing, 5, 2), unlisted},
		"v1 is ongoing elsewhere":       {state(txn.Ongoing, 5, 0), abort},
		"v1 is committing elsewhere":    {state(txn.PrepareCommit, 5, 0), unlisted},
		"coordinator is behind":         {state(txn.Ongoing, 4, 2, tp), abort},
		"coordinator is ahead":          {state(txn.Ongoing, 7, 2, tp), abort},
		"being fenced":                  {state(txn.PrepareAbort, 6, 0, tp), live},
		"v2 is committing":              {state(txn.PrepareCommit, 6, 2, tp), live},
		"v2 is committing the previous": {state(txn.PrepareCommit, 5, 2, tp), abort},
		"v2 has committed":              {state(txn.CompleteCommit, 6, 2), commitV2},
		"v1 is committing":              {counted(state(txn.PrepareCommit, 5, 0, tp), 0, 0, committed), live},
		"v1 is committing the previous": {counted(state(txn.PrepareCommit, 5, 0, tp), 1, 1, earlier), abort},
		"v1 successor is committing":    {state(txn.PrepareCommit, 6, 0, tp), abort},
		"v1 has committed":              {counted(state(txn.CompleteCommit, 5, 0), 1, 1, aborted, committed), commitV1},
		"v1 has aborted":                {counted(state(txn.Ongoing, 5, 0, tp), 0, 0, aborted, committed), abortV1},
		"v1 has committed the previous": {counted(state(txn.CompleteCommit, 5, 0), 1, 1, committed), abort},
		"v1 is ambiguous":               {counted(state(txn.CompleteCommit, 5, 0), 0, 1, aborted, committed), abort},
		"v1 commits during the search":  {counted(state(txn.Ongoing, 5, 0, tp), 0, 1, aborted, outcome{true, 300}), live},
		"v1 count is too low":           {counted(state(txn.Ongoing, 5, 0, tp), 0, 0, earlier), live},
	} {
		c.partition, c.open = tp, replica.OpenTxn{ProducerEpoch: 5, LastTimestamp: 100}
		if got := decide(c.evidence); got != c.want {
			t.Errorf("%s: got decision %d, want %d", name, got, c.want)
		}
	}
}

func TestPositionNeedsAnUninterruptedHistory(t *testing.T) {
	marker := producerBatch{marker: true}
	if got := positionOf([]producerBatch{{}, marker, marker, {sequence: 1}}, 0); got == nil || *got != (position{1, 2}) {
		t.Errorf("after a repeated marker: %v", got)
	}
	for name, batches := range map[string][]producerBatch{
		"recreated topic": {{sequence: 7}},
		"election":        {{}, {sequence: 1, leaderEpoch: 1}},
	} {
		if got := positionOf(batches, 0); got != nil {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestOnlyTheCurrentCoordinatorProvidesEvidence(t *testing.T) {
	d, id := metadata.NewDelta(metadata.NewImage()), kafka.UUID{1}
	must.Succeed(t, d.Replay(metadata.Record{
		Body: &metadata.TopicRecord{Name: kafka.TransactionsTopic, TopicID: id}}))
	must.Succeed(t, d.Replay(metadata.Record{
		Body: &metadata.PartitionRecord{TopicID: id, Replicas: []int32{1, 2}, Leader: 1, LeaderEpoch: 3}}))
	topic, current := d.Image().Topic(kafka.TransactionsTopic), []coordinatorStates{{LeaderEpoch: 3}}
	for name, replies := range map[string]map[int32]noderpc.Reply[[]coordinatorStates]{
		"current":       {1: {Response: current}},
		"fenced":        {},
		"loading":       {1: {}},
		"earlier epoch": {1: {Response: []coordinatorStates{{LeaderEpoch: 2}}}},
		"other broker":  {2: {Response: current}},
		"unreachable":   {1: {Err: context.DeadlineExceeded}},
		"denied":        {1: {Err: kerr.ClusterAuthorizationFailed}},
		"Kafka":         {1: {Err: noderpc.ErrKafka}},
		"older release": {1: {Err: noderpc.ErrUnknown}},
	} {
		v := combineStates(topic, replies)
		if v.allResponded != (name == "current") || v.unsupported != (name == "Kafka" || name == "older release") {
			t.Errorf("%s: %+v", name, v)
		}
	}
}

func TestAFailedSearchEndsNoTransaction(t *testing.T) {
	for _, c := range []struct {
		historyErr, commitsErr error
		markers                markerCount
	}{{nil, nil, 1}, {context.DeadlineExceeded, nil, 0}, {nil, context.DeadlineExceeded, 0}} {
		mux := noderpc.NewMux(1)
		askHistory.Handle(mux, func(context.Context, historyRequest) ([]history, error) {
			return []history{{}}, c.historyErr
		})
		askCommits.Handle(mux, func(context.Context, []txn.Producer) ([]txn.Producer, error) { return nil, c.commitsErr })
		var markers markerCount
		r := NewResolver(Node{Lifetime: t.Context(), Mux: mux, Logger: slog.New(slog.DiscardHandler)}, nil, &markers)
		view := coordinatorView{leaders: map[int32]int32{0: 1}, brokers: []int32{1}}
		r.resolveFromLogs([]*check{{evidence: evidence{allResponded: true}, waited: 2 * maxDelay}}, view)
		if markers != c.markers {
			t.Errorf("%+v: wrote %d markers", c, markers)
		}
		ongoing := &check{waited: maxDelay,
			evidence: evidence{state: &producerState{State: txn.Ongoing, Partitions: []kafka.TopicPartition{{}}}}}
		if r.resolveFromLogs([]*check{ongoing}, view); r.tracked[txnKey{}].stage != settled {
			t.Errorf("%+v: a live transaction still waits", c)
		}
	}
}

type markerCount int

func (n *markerCount) Write(coordinator.Marker, []kafka.TopicPartition, func([]error)) { *n++ }

func TestReleasedMessages(t *testing.T) {
	release.CheckNewMessages(t, askStates)
	release.CheckNewMessages(t, askHistory)
	release.CheckNewMessages(t, askCommits)
	release.CheckNewMessages(t, askEpochs)
	release.CheckNewMessages(t, askSync)
}
