package txnrecovery

import (
	"context"
	"slices"
	"time"

	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

const (
	askStates  noderpc.Kind[[]int64, []coordinatorStates] = "txn-states"
	askHistory noderpc.Kind[[]historyRequest, []history]  = "txn-history"
)

// searchTime limits the search of all logs on one broker.
const searchTime = 10 * time.Second

// coordinatorStates is the response of one loaded partition of __transaction_state.
type coordinatorStates struct {
	Partition, LeaderEpoch int32
	Producers              []producerState
}

type historyRequest struct {
	Producer  txn.Producer
	Partition kafka.TopicPartition
	// Coordinator is the partition of __transaction_state that has the producer id, or -1 if none has it anymore.
	Coordinator int32
}

// coordinatorView combines the responses of all coordinators.
type coordinatorView struct {
	states       map[int64]*producerState
	partitions   map[int64]int32
	brokers      []int32 // those that have responded
	allResponded bool
	unsupported  bool // a coordinator runs Kafka or an older release
	unreachable  bool // an unfenced broker has not responded
}

// combineStates accepts a response only from a partition's leader, in its current leader epoch.
func combineStates(topic *metadata.Topic, replies map[int32]noderpc.Reply[[]coordinatorStates]) coordinatorView {
	v := coordinatorView{states: map[int64]*producerState{}, partitions: map[int64]int32{}, allResponded: true}
	for id, reply := range replies {
		if reply.Err == nil {
			v.brokers = append(v.brokers, id)
		}
		v.unreachable = v.unreachable || reply.Err != nil && !unsupported(reply.Err)
	}
	for id, p := range topic.Partitions() {
		reply := replies[p.Leader]
		i := slices.IndexFunc(reply.Response, func(c coordinatorStates) bool {
			return c.Partition == id && c.LeaderEpoch == p.LeaderEpoch
		})
		if i < 0 {
			v.allResponded = false
			v.unsupported = v.unsupported || unsupported(reply.Err) || noderpc.MayBeOlderRelease(reply.Err)
			continue
		}
		for _, s := range reply.Response[i].Producers {
			v.states[s.ProducerID], v.partitions[s.ProducerID] = &s, id
		}
	}
	return v
}

// serveStates leaves out the partitions that are loading, or that wait for their followers.
func (r *Resolver) serveStates(ctx context.Context, producerIDs []int64) (all []coordinatorStates, _ error) {
	topic := r.node.Image().Topic(kafka.TransactionsTopic)
	if topic == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout/2)
	defer cancel()
	producerIDs = slices.Sorted(slices.Values(producerIDs))
	results := make(chan []coordinatorStates, topic.NumPartitions())
	for id := range topic.Partitions() {
		r.transactions.StatesOf(id, producerIDs, func(states []txn.Value, leaderEpoch int32, err error) {
			if err != nil {
				results <- nil
				return
			}
			c := coordinatorStates{Partition: id, LeaderEpoch: leaderEpoch}
			for _, v := range states {
				c.Producers = append(c.Producers, producerState{ProducerID: v.ID, Epoch: v.Epoch, State: v.State,
					Version: v.ClientVersion, UpdatedMs: v.LastUpdateMs, Partitions: v.Partitions})
			}
			results <- []coordinatorStates{c}
		})
	}
	for range topic.NumPartitions() {
		select {
		case one := <-results:
			all = append(all, one...)
		case <-ctx.Done():
			return all, nil
		}
	}
	return all, nil
}

// addHistory has the reachable brokers search for the outcomes of transactions, and reports whether all have done so.
func (r *Resolver) addHistory(checks []*check, view coordinatorView) (complete bool) {
	requests := make([]historyRequest, len(checks))
	for i, c := range checks {
		requests[i] = historyRequest{Producer: c.producer(), Partition: c.partition, Coordinator: -1}
		if id, known := view.partitions[c.open.ProducerID]; known {
			requests[i].Coordinator = id
		}
	}
	ctx, cancel := context.WithTimeout(r.node.Lifetime, searchTime+lookupTimeout)
	defer cancel()
	byBroker := map[int32][]historyRequest{}
	for _, id := range view.brokers {
		byBroker[id] = requests
	}
	complete = true
	for _, reply := range askHistory.CallEach(ctx, r.node.Mux, byBroker) {
		if len(reply.Response) != len(checks) {
			complete = false
			continue
		}
		for i, h := range reply.Response {
			checks[i].history.merge(h)
		}
	}
	r.addPositions(checks)
	return complete
}

func (r *Resolver) addPositions(checks []*check) {
	byReplica := map[*replica.Partition][]*check{}
	for _, c := range checks {
		if len(c.history.Outcomes) > 0 {
			byReplica[c.replica] = append(byReplica[c.replica], c)
		}
	}
	ctx, cancel := context.WithTimeout(r.node.Lifetime, searchTime)
	defer cancel()
	for p, own := range byReplica {
		epochs := map[int64]int16{}
		for _, c := range own {
			epochs[c.open.ProducerID] = c.open.ProducerEpoch
		}
		found := searchBatches(ctx, p, epochs)
		for _, c := range own {
			if id := c.open.ProducerID; found.covered[id] {
				c.position = positionOf(found.items[id], c.open.ProducerEpoch)
			}
		}
	}
}

func (h *history) merge(other history) {
	h.Committed = h.Committed || other.Committed
	if len(other.Outcomes) > len(h.Outcomes) {
		h.Outcomes = other.Outcomes
	}
}

// serveHistory searches the coordinators' logs first, and then the replicas in which a producer has a later epoch.
func (r *Resolver) serveHistory(ctx context.Context, requests []historyRequest) ([]history, error) {
	limited, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()
	all, partitions := make([]history, len(requests)), r.node.Replicas().Partitions()
	earliestEpochs := func(wanted func(historyRequest) bool) map[int64]int16 {
		epochs := map[int64]int16{}
		for i, q := range requests {
			if epoch, seen := epochs[q.Producer.ID]; !all[i].Committed && (!seen || q.Producer.Epoch < epoch) && wanted(q) {
				epochs[q.Producer.ID] = q.Producer.Epoch
			}
		}
		return epochs
	}
	for _, p := range partitions {
		if p.Topic != kafka.TransactionsTopic || p.State().Leader != r.node.Mux.Self() {
			continue
		}
		found := searchStates(limited, p, earliestEpochs(func(q historyRequest) bool {
			return q.Coordinator < 0 || q.Coordinator == p.ID
		}))
		for i, q := range requests {
			all[i].merge(historyOf(found[q.Producer.ID], q.Producer.Epoch, q.Partition))
		}
	}
	for _, p := range partitions {
		log, err := p.Log()
		if err != nil || log == nil {
			continue
		}
		found := searchBatches(limited, p, earliestEpochs(func(q historyRequest) bool {
			entry, known := log.Producer(q.Producer.ID)
			return known && entry.ProducerEpoch > q.Producer.Epoch
		}))
		for i, q := range requests {
			all[i].merge(history{Committed: showsCommit(found.items[q.Producer.ID], q.Producer.Epoch)})
		}
	}
	return all, ctx.Err()
}
