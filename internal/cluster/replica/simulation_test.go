package replica

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/test/harness/trial"
)

// simulation drives a cluster at random. Messages are lost, doubled and late, images lag, and brokers crash. In some
// clusters the leaders move their records to remote storage.
type simulation struct {
	*testCluster
	unclean bool // any broker may be elected, so only the final equality is promised

	network  []func()
	timeouts map[any]*func() // ends the wait of a fetcher or a node for its response
	waiting  []unacknowledged

	committed map[int64]string // by last offset: acknowledged, or below some high watermark
	deleted   int64
	seen      [3]seenLog      // by broker id
	leaders   map[int32]*node // by leader epoch
}

// seenLog is a log as the last check found it.
type seenLog struct {
	node           *node
	start, hw, end int64
	batches        map[int64]string
}

type unacknowledged struct {
	node *node
	commitlog.AppendInfo
	batch string
}

func TestSimulation(t *testing.T) {
	count := trial.Count(100, 20)
	for seed := range trial.Seeds(t, count) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			s := &simulation{testCluster: newTestClusterWith(t, seed, seed%3 == 2), unclean: seed%5 == 4,
				timeouts:  map[any]*func(){},
				committed: map[int64]string{}, leaders: map[int32]*node{}}
			s.fromLastTiered = seed%2 == 1
			if seed%4 == 3 {
				s.setFlushMessages(1)
			}
			s.simulate(1500)
		})
	}
}

// simulate weighs the actions differently for each seed, because a rare race needs some part to be slow.
func (s *simulation) simulate(steps int) {
	s.config.MinInSyncReplicas = 1 + s.rand.IntN(2)
	var actions []func(*node)
	for _, a := range []struct {
		weight int
		act    func(*node)
	}{
		{40, s.deliver}, {30, s.startFetch}, {8, s.startProduce}, {6, s.startProposal}, {8, s.learnSome},
		{5, s.tick}, {2, s.timeOut}, {1, s.disturb}, {1, s.maintain},
	} {
		actions = append(actions, slices.Repeat([]func(*node){a.act}, a.weight*(1+s.rand.IntN(4)))...)
	}
	if s.config.Log.FlushMessages == 1 {
		actions = append(actions, slices.Repeat([]func(*node){(*node).flush}, 2+s.rand.IntN(30))...)
	}
	for range steps {
		actions[s.rand.IntN(len(actions))](s.nodes[s.rand.IntN(3)])
		s.check()
	}
	for _, n := range s.nodes {
		s.timeOut(n)
		s.setFenced(n.id, false)
	}
	s.publish()
	// A crash can undo DeleteRecords after the earlier epochs were removed. Nothing else may remove remote epochs.
	p := s.leader().p
	if epochs := p.log.Epochs(); p.log.Tiered() && len(epochs) > 0 && epochs[0].StartOffset <= s.deleted {
		s.must(s.tier.RestoreEpochs(p.TierID(), p.log))
	}
	s.leader().write(1)
	s.expectEqual()
	s.check()
}

func (s *simulation) deliver(*node) {
	if len(s.network) == 0 {
		return
	}
	i := len(s.network) - 1 - s.rand.IntN(1+s.rand.IntN(len(s.network))) // old messages grow older
	message, fate := s.network[i], s.rand.IntN(50)
	if fate > 4 {
		s.network = slices.Delete(s.network, i, i+1)
	}
	if fate != 5 {
		message()
	}
}

// call sends a request. As on a connection, the caller takes one response, and none after its timeout.
func (s *simulation) call(caller any, timeout func(), serve func(awaited bool) (answer func())) {
	s.timeouts[caller] = &timeout
	s.network = append(s.network, func() {
		answer := serve(s.timeouts[caller] == &timeout)
		s.network = append(s.network, func() {
			if s.timeouts[caller] == &timeout {
				delete(s.timeouts, caller)
				answer()
			}
		})
	})
}

func (s *simulation) timeOut(n *node) {
	for _, caller := range []any{n, n.fetcher()} {
		if timeout := s.timeouts[caller]; timeout != nil {
			delete(s.timeouts, caller)
			(*timeout)()
		}
	}
}

func (s *simulation) startFetch(n *node) {
	f := n.fetcher()
	if f == nil || s.timeouts[f] != nil {
		return
	}
	if x, _ := f.plan(); x != nil {
		s.call(f, func() { f.finish(x, nil, os.ErrDeadlineExceeded) }, func(bool) func() {
			response := s.nodes[f.leader].serve(x.request)
			return func() { n.finish(f, x, response) }
		})
	}
}

// startProposal lets the controller see each attempt at most once, and not after the next one. Kafka's protocol assumes
// that too when it lets a leader drop a proposal after INELIGIBLE_REPLICA.
func (s *simulation) startProposal(n *node) {
	if s.timeouts[n] != nil {
		return
	}
	sent := n.cluster.proposals.take()
	if len(sent) == 0 {
		return
	}
	lost := func() { n.cluster.handleResults(sent, controller.AlterPartitionResult{}, os.ErrDeadlineExceeded) }
	command, decided := n.cluster.alterPartitionRequest(sent), false
	s.call(n, lost, func(awaited bool) func() {
		if decided || !awaited {
			return lost
		}
		decided = true
		result, err := s.decide(command)
		return func() { n.cluster.handleResults(sent, result, err) }
	})
}

func (s *simulation) startProduce(n *node) {
	info, stored, err := n.produce(1+s.rand.IntN(4), record.DefaultBuilderOptions())
	if errors.Is(err, ErrNotLeader) {
		return
	}
	s.must(err)
	if known := s.leaders[info.LeaderEpoch]; known != nil && known != n {
		s.t.Fatalf("brokers %d and %d both lead in epoch %d", known.id, n.id, info.LeaderEpoch)
	}
	s.leaders[info.LeaderEpoch] = n
	s.waiting = append(s.waiting, unacknowledged{n, info, string(stored)})
}

func (s *simulation) learnSome(n *node) { n.learn(min(n.applied+1+s.rand.IntN(4), len(s.records))) }

func (s *simulation) tick(n *node) {
	s.pass(lagTime>>s.rand.IntN(6) + time.Millisecond)
	n.p.checkLag()
	if s.brokers[n.id].Fenced {
		s.setFenced(n.id, false)
	}
}

func (s *simulation) disturb(n *node) {
	switch kind := s.rand.IntN(5); {
	case kind == 0:
		s.fence(n.id)
	case kind == 1 && slices.Equal(s.partition.ISR, []int32{n.id}) && s.config.Log.FlushMessages > 1:
		s.crash(n.id, 1) // without a flush, no protocol survives a loss on the only copy
	case kind == 1:
		s.crash(n.id, []float64{0, 0.5, 0.9, 1}[s.rand.IntN(4)])
	case slices.Contains(s.partition.ISR, n.id):
		s.elect(n.id, s.partition.ISR...)
	case s.unclean && !s.brokers[n.id].Fenced && !n.p.log.HasHoles(): // this cluster runs no repair loop
		s.elect(n.id, n.id)
	}
}

func (s *simulation) maintain(n *node) {
	switch s.rand.IntN(4) {
	case 0:
		s.must(n.p.log.Flush())
	case 1:
		n.opts.Dirs.Checkpoint()
		n.CheckpointHighWatermarks()
	case 2:
		_, err := n.p.log.DeleteOldSegments(s.now)
		s.must(err)
	default:
		if s.config.Log.RemoteStorageEnable && s.rand.IntN(4) > 0 {
			s.leader().offload()
			return
		}
		if start, err := n.p.DeleteRecords(n.p.HighWatermark() - s.rand.Int64N(8)); err == nil {
			s.deleted = max(s.deleted, start)
		}
	}
}

func (s *simulation) commit(n *node, offset int64, batch string) {
	if known, ok := s.committed[offset]; ok && known != batch {
		s.t.Fatalf("broker %d has committed another batch at offset %d", n.id, offset)
	}
	if s.config.Log.FlushMessages == 1 && s.committed[offset] == "" {
		for _, id := range s.partition.ISR {
			if !s.nodes[id].survivesPowerLoss(batch) {
				s.t.Fatalf("broker %d has not synced the committed offset %d", id, offset)
			}
		}
	}
	s.committed[offset] = batch
}

func (s *simulation) look(n *node) {
	before := s.seen[n.id]
	now := seenLog{node: n, start: n.p.log.StartOffset(), hw: n.p.HighWatermark(), end: n.p.log.EndOffset()}
	if before.node == n && before.start == now.start && before.hw == now.hw && before.end == now.end {
		return
	}
	// A stalled follower can adopt a log start offset beyond the point where it diverges, which raises its high watermark
	// too. It then has no committed records, and the truncation restarts its log at that point.
	restarted := before.hw == before.start && now.start == now.end && !slices.Contains(s.partition.ISR, n.id)
	if before.node == n && now.hw < before.hw && !restarted || now.hw > now.end || now.hw < now.start {
		s.t.Fatalf("broker %d: the high watermark went from %d to %d, in a log from %d to %d", n.id, before.hw, now.hw,
			now.start, now.end)
	}
	if n.Replication.UncleanTruncations.Load() > 0 {
		s.t.Fatalf("broker %d reports a loss of committed records", n.id)
	}
	now.batches = n.batches(s.deleted)
	for offset, batch := range now.batches {
		if offset < now.hw {
			s.commit(n, offset, batch)
		}
	}
	s.seen[n.id] = now
}

// check holds after every step: committed records never change, and every broker that may be elected has them all.
func (s *simulation) check() {
	if s.unclean {
		return
	}
	s.waiting = slices.DeleteFunc(s.waiting, func(u unacknowledged) bool {
		done, _ := u.node.p.Replicated(u.LeaderEpoch, u.LastOffset) // a slow request may miss the errors
		if done {
			s.commit(u.node, u.LastOffset, u.batch)
		}
		return done
	})
	for _, n := range s.nodes {
		s.look(n)
	}
	for offset, batch := range s.committed {
		for _, id := range s.partition.ISR {
			if offset >= s.deleted && s.seen[id].batches[offset] != batch {
				s.t.Fatalf("broker %d lacks the committed offset %d: %+v", id, offset, s.partition)
			}
		}
	}
}
