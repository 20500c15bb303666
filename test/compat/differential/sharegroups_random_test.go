package differential

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The kinds of histories. Which partitions Kafka's assignor gives to which member depends on the hashes of the topics'
// ids. All kinds but the crowd therefore leave it no choice.
const (
	soloHistory  = "solo"  // one member, and topics that grow and are made again
	queueHistory = "queue" // four members and one partition
	slowHistory  = "slow"  // four members, and an assignment interval that allows only the first target
	crowdHistory = "crowd" // three members and many partitions; only the number that each gets is compared
)

// shareHistory sends the requests that a seed draws to one share group, which has its own topics.
type shareHistory struct {
	*shareTest
	rng        *rand.Rand
	kind       string
	group      string
	members    []string
	topics     []string         // the last never exists
	partitions map[string]int32 // of the topics that exist
	epochs     map[string]int32 // of the members in the group
}

func (w *shareTest) newHistory(t *testing.T, seed uint64) *shareHistory {
	kind := []string{soloHistory, queueHistory, slowHistory, crowdHistory}[seed%4]
	h := &shareHistory{shareTest: w, rng: rand.New(rand.NewPCG(seed, 0)), kind: kind,
		group: fmt.Sprint(kind, "-", seed), members: []string{"a", "b", "c", "d"}, partitions: map[string]int32{},
		epochs: map[string]int32{}}
	sizes := []int32{3, 4}
	switch kind {
	case soloHistory:
		h.members = h.members[:1]
	case queueHistory:
		sizes = []int32{1}
	case slowHistory:
		w.configure(t, kmsg.ConfigResourceTypeGroupConfig, h.group, "share.assignment.interval.ms", "3600000")
	case crowdHistory:
		h.members = h.members[:3]
	}
	for i, size := range sizes {
		topic := fmt.Sprint(h.group, "-", i)
		w.create(t, topic, size)
		h.topics, h.partitions[topic] = append(h.topics, topic), size
	}
	h.topics = append(h.topics, "nowhere")
	w.barrier(t)
	return h
}

func (h *shareHistory) run(t *testing.T, steps int) {
	for _, s := range h.sides {
		for topic, partitions := range h.partitions {
			s.waitLed(t, topic, partitions)
		}
	}
	h.look(t)
	for i := 0; i < steps && len(h.report.order) == 0; i++ {
		switch n := h.rng.IntN(20); {
		case n < 14:
			h.heartbeat(t, h.members[h.rng.IntN(len(h.members))])
		case n < 16:
			h.look(t)
		case n < 19:
			h.administer(t)
		case h.kind != queueHistory:
			h.changeTopic(t)
		}
	}
	h.look(t)
}

func (h *shareHistory) someTopics() []string {
	some := slices.Clone(h.topics)
	h.rng.Shuffle(len(some), func(i, j int) { some[i], some[j] = some[j], some[i] })
	return some[:1+h.rng.IntN(len(some))]
}

func (h *shareHistory) heartbeat(t *testing.T, member string) {
	req := shareBeat(h.group, member, h.epochs[member])
	switch h.rng.IntN(14) {
	case 0:
		req.MemberEpoch = -1
	case 1:
		req.MemberEpoch += h.rng.Int32N(5) - 3
	case 2:
		req.MemberEpoch = 0
	case 3:
		req.RackID = ptr(fmt.Sprint("rack-", h.rng.IntN(2)))
	case 4:
		req.SubscribedTopicNames = []string{}
	case 5, 6, 7:
		req.SubscribedTopicNames = h.someTopics()
	}
	if req.MemberEpoch == 0 {
		req.SubscribedTopicNames = h.someTopics()
	}
	h.send(t, req)
}

func (h *shareHistory) send(t *testing.T, req *kmsg.ShareGroupHeartbeatRequest) {
	answer, ok := h.step(t, h.group, req, func(_ *side, tree any) any {
		if response, ok := tree.(map[string]any); ok && h.kind == crowdHistory {
			response["Assignment"] = countAssigned(response["Assignment"])
			if req.SubscribedTopicNames == nil { // it comes only if it has changed
				delete(response, "Assignment")
			}
		}
		return tree
	}).(*kmsg.ShareGroupHeartbeatResponse)
	if ok && answer.ErrorCode == 0 {
		h.epochs[req.MemberID] = answer.MemberEpoch
		if answer.MemberEpoch < 0 {
			delete(h.epochs, req.MemberID)
		}
	}
}

func countAssigned(tree any) (n int) {
	assignment, _ := tree.(map[string]any)
	topics, _ := assignment["TopicPartitions"].([]any)
	for _, topic := range topics {
		partitions, _ := topic.(map[string]any)["Partitions"].([]any)
		n += len(partitions)
	}
	return n
}

func (h *shareHistory) look(t *testing.T) {
	var changes []change
	if h.kind == crowdHistory {
		changes = append(changes, hide("Assignment"))
	}
	h.step(t, h.group, describeShares(h.group), changes...)
	h.step(t, h.group, describeStarts(1, h.group))
	h.step(t, h.group, describeStarts(1, h.group, h.topics...))
}

// administer makes changes that need an empty group, and usually empties it first.
func (h *shareHistory) administer(t *testing.T) {
	if h.rng.IntN(3) > 0 {
		for _, member := range slices.Sorted(maps.Keys(h.epochs)) {
			h.send(t, shareBeat(h.group, member, -1))
		}
	}
	for range 2 {
		h.step(t, h.group, []kmsg.Request{alterStarts(h.group, h.rng.Int64N(3), h.someTopics()...),
			deleteStarts(h.group, h.someTopics()...), deleteGroups(2, h.group)(nil)}[h.rng.IntN(3)])
	}
}

// changeTopic gives a topic another partition, deletes it, or makes it again.
func (h *shareHistory) changeTopic(t *testing.T) {
	topic := h.topics[h.rng.IntN(len(h.topics)-1)]
	switch {
	case h.partitions[topic] == 0:
		h.create(t, topic, 3)
		h.partitions[topic] = 3
		h.recreated = append(h.recreated, topic)
	case h.rng.IntN(2) == 0:
		h.partitions[topic]++
		h.same(t, "more partitions", moreCase{topic: topic, count: h.partitions[topic]}.request(3))
	default:
		h.same(t, "delete "+topic, deleteTopic(topic))
		delete(h.partitions, topic)
		for _, s := range h.sides {
			s.names[asText(s.topicID(topic))] += fmt.Sprint(" until barrier ", h.barriers)
		}
	}
	h.barrier(t)
	for _, s := range h.sides {
		s.waitLed(t, topic, h.partitions[topic])
	}
	// The coordinator runs this request after the news of a deletion, and the next after the write that follows.
	h.same(t, "describe", always(describeStarts(1, h.group)), sorted("Topics", "Partitions"))
	h.look(t)
}
