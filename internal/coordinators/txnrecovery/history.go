package txnrecovery

import (
	"context"
	"slices"

	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka"
)

const (
	askHistory noderpc.Kind[historyRequest, []history] = "txn-history"
	// askCommits returns the producer epochs for which one of a broker's replicas has a commit marker.
	askCommits noderpc.Kind[[]txn.Producer, []txn.Producer] = "txn-commits"
)

// historyRequest names one partition of __transaction_state. Partitions has an element for each of Producers.
type historyRequest struct {
	Coordinator int32
	Producers   []txn.Producer
	Partitions  []kafka.TopicPartition
}

func producersOf(checks []*check) (all []txn.Producer) {
	for _, c := range checks {
		all = append(all, c.producer())
	}
	return all
}

// addHistory searches the log of each producer's coordinator, or of all coordinators if none has the producer id
// anymore. It returns the checks for which that has failed.
func (r *Resolver) addHistory(checks []*check, view coordinatorView) map[*check]bool {
	failed := map[*check]bool{}
	for coordinator, leader := range view.leaders {
		var own []*check
		q := historyRequest{Coordinator: coordinator}
		for _, c := range checks {
			if id, known := view.partitions[c.open.ProducerID]; !failed[c] && (!known || id == coordinator) {
				own, q.Partitions = append(own, c), append(q.Partitions, c.partition)
			}
		}
		if q.Producers = producersOf(own); len(own) == 0 {
			continue
		}
		found, err := askHistory.Call(r.node.Lifetime, r.node.Mux, leader, q)
		if err != nil && r.node.Lifetime.Err() == nil {
			r.node.Logger.Info("cannot search a transaction coordinator's log; retrying", "partition", coordinator,
				"broker", leader, "error", err)
		}
		for i, c := range own {
			if failed[c] = err != nil || len(found) != len(own); !failed[c] {
				c.history.merge(found[i])
			}
		}
	}
	return failed
}

func (h *history) merge(other history) {
	h.Committed = h.Committed || other.Committed
	if len(other.Outcomes) > len(h.Outcomes) {
		h.Outcomes = other.Outcomes
	}
}

// serveHistory also responds if the broker has just lost the leadership, because its log still has the records.
func (r *Resolver) serveHistory(ctx context.Context, q historyRequest) (all []history, _ error) {
	p, err := r.node.Replicas().Partition(kafka.TransactionsTopic, q.Coordinator)
	if err != nil {
		return nil, err
	}
	found, err := searchStates(ctx, p, q.Producers)
	if err != nil {
		return nil, err
	}
	for i := range min(len(q.Producers), len(q.Partitions)) {
		all = append(all, historyOf(found[q.Producers[i].ID], q.Producers[i].Epoch, q.Partitions[i]))
	}
	return all, nil
}

// addCommits has brokers search their replicas for commit markers, and reports whether all have done so.
func (r *Resolver) addCommits(checks []*check, brokers []int32) (complete bool) {
	checks = slices.DeleteFunc(slices.Clone(checks), func(c *check) bool { return c.history.Committed })
	if len(checks) == 0 {
		return true
	}
	requests := map[int32][]txn.Producer{}
	for _, id := range brokers {
		requests[id] = producersOf(checks)
	}
	complete = true
	for _, reply := range askCommits.CallEach(r.node.Lifetime, r.node.Mux, requests) {
		complete = complete && reply.Err == nil
		for _, c := range checks {
			c.history.Committed = c.history.Committed || slices.Contains(reply.Response, c.producer())
		}
	}
	return complete
}

// serveCommits searches the replicas in which a producer has a later epoch.
func (r *Resolver) serveCommits(ctx context.Context, producers []txn.Producer) (committed []txn.Producer, _ error) {
	remaining := map[txn.Producer]bool{}
	for _, producer := range producers {
		remaining[producer] = true
	}
	for _, p := range r.node.Replicas().Partitions() {
		log, err := p.Log()
		if err != nil || log == nil {
			continue
		}
		var ended []txn.Producer
		for producer := range remaining {
			if entry, known := log.Producer(producer.ID); known && entry.ProducerEpoch > producer.Epoch {
				ended = append(ended, producer)
			}
		}
		found := searchBatches(ctx, p, ended)
		for _, producer := range ended {
			if showsCommit(found.items[producer.ID], producer.Epoch) {
				committed = append(committed, producer)
				delete(remaining, producer)
			}
		}
	}
	return committed, ctx.Err()
}

func (r *Resolver) addPositions(checks []*check) {
	byReplica := map[*replica.Partition][]*check{}
	for _, c := range checks {
		if len(c.history.Outcomes) > 0 {
			byReplica[c.replica] = append(byReplica[c.replica], c)
		}
	}
	for p, own := range byReplica {
		found := searchBatches(r.node.Lifetime, p, producersOf(own))
		for _, c := range own {
			if id := c.open.ProducerID; found.covered[id] {
				c.position = positionOf(found.items[id], c.open.ProducerEpoch)
			}
		}
	}
}
