package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/human"
	"tidemark/internal/kafka/metadata"
)

// askReplicas requests the replicas of a topic that a node has. The node responds from memory without waiting for other
// requests, which distinguishes an unresponsive broker from one that reads slowly.
const askReplicas noderpc.Kind[string, map[int32]localReplica] = "page.holdings"

const replicasTimeout = 3 * time.Second

type localReplica struct {
	HighWatermark int64
	Offline       string `json:",omitempty"` // why the log cannot be used
}

func (s *Site) handleReplicas(_ context.Context, topic string) (held map[int32]localReplica, err error) {
	err = s.withSource(func() error {
		held = map[int32]localReplica{}
		for _, p := range s.o.Source.Partitions(topic) {
			held[p.ID] = localReplica{HighWatermark: p.HighWatermark}
			if p.Offline != nil {
				held[p.ID] = localReplica{Offline: p.Offline.Error()}
			}
		}
		return nil
	})
	return held, err
}

// replicaRank ranks a broker's replica as a source for the web UI.
type replicaRank int

const (
	noReplica replicaRank = iota
	offline
	outOfSync
	inSync
	leading // has the most recent high watermark
)

// replicaLocator finds the brokers that can serve the partitions of a view. It relies on the metadata until it selects
// a broker, and then confirms the choice with that broker.
type replicaLocator struct {
	mux     *noderpc.Mux
	name    string
	topic   *metadata.Topic // nil if the metadata lacks it
	ids     []int32         // partition ids, ascending
	replies map[int32]noderpc.Reply[map[int32]localReplica]
}

var errNotFound = errors.New("there is no such topic or partition")

// locate finds a partition of a topic, or all of them if partition is unset.
func (s *Site) locate(ctx context.Context, topic string, partition int64) (*replicaLocator, error) {
	w := &replicaLocator{mux: s.o.Mux, name: topic, topic: s.o.Image().Topic(topic)}
	own, err := s.handleReplicas(ctx, topic)
	if errors.Is(err, errStopping) {
		return nil, err
	}
	w.replies = map[int32]noderpc.Reply[map[int32]localReplica]{w.mux.Self(): {Response: own, Err: err}}
	if w.topic == nil && err != nil {
		return nil, fmt.Errorf("this node does not know the topic %s: %w", topic, err)
	}
	w.ids = slices.Collect(maps.Keys(own))
	if w.topic != nil {
		for id := range w.topic.Partitions() {
			w.ids = append(w.ids, id)
		}
	}
	slices.Sort(w.ids)
	w.ids = slices.DeleteFunc(slices.Compact(w.ids), func(id int32) bool {
		return partition != unset && partition != int64(id)
	})
	if len(w.ids) == 0 {
		return nil, fmt.Errorf("%s: %w", nameOf(topic, partition), errNotFound)
	}
	return w, nil
}

// shortID is empty if the metadata lacks the topic.
func (w *replicaLocator) shortID() string {
	if w.topic == nil {
		return ""
	}
	return fmt.Sprintf("%x", w.topic.ID[:4])
}

func (w *replicaLocator) clone() *replicaLocator {
	other := *w
	other.replies = maps.Clone(w.replies)
	return &other
}

// exclude stops using a broker that has failed.
func (w *replicaLocator) exclude(broker int32, err error) {
	w.replies[broker] = noderpc.Reply[map[int32]localReplica]{Err: err}
}

func (w *replicaLocator) partition(id int32) *metadata.Partition {
	if w.topic != nil {
		if p := w.topic.Partition(id); p != nil {
			return p
		}
	}
	self := w.mux.Self()
	return &metadata.Partition{Replicas: []int32{self}, Leader: self}
}

// rank ranks a broker's replica of partition id. If the broker has been queried, its response decides whether it has
// the replica. Otherwise the metadata does.
func (w *replicaLocator) rank(broker, id int32) replicaRank {
	p := w.partition(id)
	reply, asked := w.replies[broker]
	held, holds := reply.Response[id]
	switch {
	case asked && !holds, !asked && !slices.Contains(p.Replicas, broker):
		return noReplica
	case held.Offline != "":
		return offline
	case p.Leader == broker:
		return leading
	case slices.Contains(p.ISR, broker):
		return inSync
	}
	return outOfSync
}

// whyBehind completes a sentence about a broker whose replica does not lead.
func (r replicaRank) whyBehind() string {
	if r == outOfSync {
		return ", which is not in sync"
	}
	return ", which is not the leader"
}

// candidates returns the brokers that may have a partition, this node first.
func (w *replicaLocator) candidates(id int32) []int32 {
	return append([]int32{w.mux.Self()}, w.partition(id).Replicas...)
}

// confirm queries the brokers that have not been queried yet, and reports whether there were none.
func (w *replicaLocator) confirm(ctx context.Context, brokers ...int32) bool {
	requests := map[int32]string{}
	for _, broker := range brokers {
		if _, asked := w.replies[broker]; !asked {
			requests[broker] = w.name
		}
	}
	ctx, cancel := context.WithTimeout(ctx, replicasTimeout)
	defer cancel()
	maps.Copy(w.replies, askReplicas.CallEach(ctx, w.mux, requests))
	return len(requests) == 0
}

// sources returns the best broker for each readable partition. A response can lower the rank of a broker, so it chooses
// again until every chosen broker has been queried.
func (w *replicaLocator) sources(ctx context.Context, ids []int32) map[int32]int32 {
	for {
		sources := map[int32]int32{}
		for _, id := range ids {
			best := slices.MaxFunc(w.candidates(id), func(a, b int32) int {
				return cmp.Compare(w.rank(a, id), w.rank(b, id))
			})
			if w.rank(best, id) > offline {
				sources[id] = best
			}
		}
		if w.confirm(ctx, slices.Collect(maps.Values(sources))...) {
			return sources
		}
	}
}

// bestBroker returns one broker for all partitions: the preferred one if it has any of them, and otherwise the one with
// the most in-sync replicas. Ties go to this node.
func (w *replicaLocator) bestBroker(ctx context.Context, preferred int64) (broker int32, found bool) {
	for {
		counts := map[int32][]int{} // each broker's number of in-sync, readable and present replicas
		for _, id := range w.ids {
			for _, b := range slices.Compact(slices.Sorted(slices.Values(w.candidates(id)))) {
				// An in-sync replica adds to all three counts, an out-of-sync one to the last two, and an offline one to the last.
				// Comparing the slices therefore compares the in-sync replicas first.
				for rank := offline; rank <= min(w.rank(b, id), inSync); rank++ {
					if counts[b] == nil {
						counts[b] = make([]int, inSync)
					}
					counts[b][inSync-rank]++
				}
			}
		}
		if len(counts) == 0 {
			return 0, false
		}
		broker = w.mux.Self()
		for _, b := range slices.Sorted(maps.Keys(counts)) {
			if int64(b) == preferred {
				broker = b
				break
			}
			if slices.Compare(counts[b], counts[broker]) > 0 {
				broker = b
			}
		}
		if w.confirm(ctx, broker) {
			return broker, true
		}
	}
}

// whyMissing explains why no broker can serve a partition.
func (w *replicaLocator) whyMissing(id int32) string {
	var reasons []string
	for _, broker := range slices.Sorted(slices.Values(w.partition(id).Replicas)) {
		switch reply := w.replies[broker]; {
		case reply.Err != nil:
			reasons = append(reasons, noResponse(broker, reply.Err))
		case reply.Response[id].Offline != "":
			reasons = append(reasons, fmt.Sprintf("the log on broker %d is offline (%s)", broker, reply.Response[id].Offline))
		default:
			reasons = append(reasons, fmt.Sprintf("broker %d has no log", broker))
		}
	}
	return cmp.Or(strings.Join(reasons, "; "), "no broker has a replica")
}

func noResponse(broker int32, err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Sprintf("broker %d did not respond in time", broker)
	}
	return fmt.Sprintf("broker %d did not respond (%v)", broker, err)
}

// Formats for [partitionsByReason.sentences].
const (
	noBrokerFormat = "No broker can show %s: %s."
	behindFormat   = "The newest records of %s may be missing: they come from broker %s."
)

// partitionsByReason groups partitions that share a message.
type partitionsByReason map[string][]int32

func (r partitionsByReason) add(id int32, reason string) { r[reason] = append(r[reason], id) }

// sentences fills in a format with the partitions and their reason.
func (r partitionsByReason) sentences(format string) (all []string) {
	for _, reason := range slices.Sorted(maps.Keys(r)) {
		all = append(all, fmt.Sprintf(format, namePartitions(r[reason]), reason))
	}
	return atMost(all, maxRows)
}

func namePartitions(ids []int32) string {
	var names []string
	for _, id := range slices.Sorted(slices.Values(ids)) {
		names = append(names, itoa(int64(id)))
	}
	if len(names) == 1 {
		return "partition " + names[0]
	}
	return "partitions " + human.List(names)
}
