package differential

import (
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/pair"
)

const (
	stateTopic           = "__share_group_state"
	stateTopicPartitions = 3
	// Consecutive partitions have consecutive hashes, so each group and topic reaches every shard.
	sharedPartitions = stateTopicPartitions
)

// TestShareState sends random histories of the requests 83 to 87 to both sides, and compares every response and every
// record of __share_group_state. Halfway, the sides swap their directories. At the end Tidemark prunes one of them, and
// Kafka must find the same state in what is left.
func TestShareState(t *testing.T) { pair.Run(t, runShareState) }

func runShareState(t *testing.T, p *pair.Pair) {
	steps := min(200*p.Scale(t), 500) // of each history, in each phase
	w := newWireTest(t, p, "share.coordinator.state.topic.num.partitions", fmt.Sprint(stateTopicPartitions),
		"share.coordinator.snapshot.update.records.per.snapshot", "7", "share.coordinator.append.linger.ms", "0",
		"share.coordinator.state.topic.prune.interval.ms", "3600000",
		"share.coordinator.cold.partition.snapshot.interval.ms", "3600000")
	w.run(t, "without the topic", w.testNoStateTopic)
	w.run(t, "FindCoordinator", w.testFindShareCoordinator)
	var histories []*stateHistory
	for seed := range w.Seeds(t, 3) {
		h := &stateHistory{wireTest: w, rng: rand.New(rand.NewPCG(seed, 83)), codes: map[int16]int{},
			topics: []string{fmt.Sprint("kept-", seed), fmt.Sprint("deleted-", seed)}}
		for _, topic := range h.topics {
			w.create(t, topic, sharedPartitions)
		}
		histories = append(histories, h)
	}
	for _, phase := range []string{"at first", "after the swap"} {
		if phase != "at first" {
			w.startSwapped(t)
		}
		for _, h := range histories {
			w.run(t, h.topics[0]+" "+phase, func(t *testing.T) { h.play(t, steps) })
		}
		w.stop(t)
		w.run(t, "records "+phase, w.compareStateRecords)
	}
	w.run(t, "pruned", func(t *testing.T) { w.testPrunedState(t, histories) })
}

func (w *wireTest) testNoStateTopic(t *testing.T) {
	for key := int16(83); key <= 87; key++ {
		w.same(t, "no coordinator", stateRequest(key, 0, "g", []statePart{{topic: "none"}}))
	}
}

func (w *wireTest) testFindShareCoordinator(t *testing.T) {
	const share = 2
	id := base64.RawURLEncoding.EncodeToString([]byte("sixteen bytes..."))
	w.same(t, "creates the topic", findCoordinator(6, share, "g:"+id+":0"))
	for _, s := range w.sides {
		s.waitLed(t, stateTopic, stateTopicPartitions)
	}
	w.sameSoon(t, "keys", findCoordinator(6, share, "g:"+id+":0", "a:b:"+id+":-1", "g:"+id+"==:+07", "g:"+id+":1::",
		"", "g", "g:"+id, ":"+id+":0", " :"+id+":0", "g:short:0", "g:"+id+":x", "g:"+id+":2147483648", "g:"+id+": 1"))
	for _, version := range []int16{3, 5} {
		w.same(t, "too old", findCoordinator(version, share, "g:"+id+":0"))
	}
	w.sameSoon(t, "configs", describeConfigs(4, kmsg.ConfigResourceTypeTopic, stateTopic), byName)
}

// stateHistory draws the requests of one seed, on topics of its own.
type stateHistory struct {
	*wireTest
	rng    *rand.Rand
	topics []string
	steps  int
	codes  map[int16]int // how often Kafka gave each error code
	last   any           // Kafka's responses at the end of the last phase; see look
}

var stateGroups = []string{"g", "with:colon", "grüße"}

// statePart is the part of a request for one share partition.
type statePart struct {
	topic                                string
	partition, stateEpoch, leader, count int32
	start                                int64
	batches                              []kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch
	hollow                               bool // the topic has no partitions
}

func (h *stateHistory) play(t *testing.T, steps int) {
	topics := h.topics
	if h.last != nil {
		topics = topics[:1]
	}
	for _, s := range h.sides {
		s.awaitShareCoordinator(t, topics)
		if d := difference(h.last, h.look(t, s)); h.last != nil && d != "" {
			t.Fatalf("%s has loaded another state:\n%s", s.Name, d)
		}
	}
	for i := range steps {
		if i == steps*3/4 && h.last == nil {
			h.deleteTopic(t, h.topics[1])
		}
		h.steps++
		answer := h.same(t, fmt.Sprint("step ", h.steps), h.draw(), sorted("Topics", "Partitions"))
		if len(h.report.order) > 0 {
			t.FailNow() // what follows a difference differs as well
		}
		for _, code := range stateCodes(h.sides[0].tree(t, answer)) {
			h.codes[code]++
		}
	}
	h.last = h.look(t, h.sides[0])
	if d := difference(h.last, h.look(t, h.sides[1])); d != "" {
		t.Errorf("the final states differ:\n%s", d)
	}
	t.Logf("error codes so far: %v", h.codes)
}

func (h *stateHistory) draw() request {
	key := []int16{83, 83, 83, 84, 84, 84, 85, 85, 85, 85, 85, 85, 85, 85, 85, 85, 85, 87, 87, 86}[h.rng.IntN(20)]
	group := stateGroups[h.rng.IntN(len(stateGroups))]
	if h.rng.IntN(60) == 0 {
		group = ""
	}
	parts := make([]statePart, []int{1, 1, 2, 2, 3, 3, 4, 6}[h.rng.IntN(8)])
	if h.rng.IntN(60) == 0 {
		parts = nil
	}
	for i := range parts {
		parts[i] = h.drawPart()
	}
	version := int16(0)
	if key == 85 || key == 87 {
		version = min(1, int16(h.rng.IntN(4)))
	}
	return stateRequest(key, version, group, parts)
}

// drawPart lets epochs and offsets drift upwards, so that most requests pass and some are fenced.
func (h *stateHistory) drawPart() statePart {
	near := func(n, spread int) int {
		if h.rng.IntN(8) == 0 {
			return -1
		}
		return n + h.rng.IntN(spread)
	}
	p := statePart{topic: h.topics[h.rng.IntN(3)/2], partition: h.rng.Int32N(sharedPartitions),
		stateEpoch: int32(near(h.steps/20, 2)), leader: int32(near(h.steps/20, 2)), count: int32(near(0, 9)),
		start: int64(near(h.steps/10, 4))}
	base := h.steps / 10
	if h.KafkaBefore("4.4") { // it would let a late write undo progress, so every request advances
		base = h.steps
		p.start, p.count = int64(base+3), int32(base%9)
	} else { // it rejects negative epochs
		p.stateEpoch, p.leader = max(p.stateEpoch, 0), max(p.leader, 0)
	}
	switch h.rng.IntN(80) {
	case 0:
		p.topic = "none"
	case 1:
		p.partition = -1
	case 2:
		p.partition = sharedPartitions
	case 3:
		p.hollow = true
	}
	for range h.rng.IntN(7) {
		first := int64(base + h.rng.IntN(40))
		p.batches = append(p.batches, kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch{FirstOffset: first,
			LastOffset: first + h.rng.Int64N(8), DeliveryState: int8(2 * h.rng.IntN(3)), DeliveryCount: int16(h.rng.IntN(3))})
	}
	return p
}

// everyPart returns the share partitions of a group. A read of them changes nothing.
func everyPart(topics []string) (parts []statePart) {
	for _, topic := range topics {
		for partition := range int32(sharedPartitions) {
			parts = append(parts, statePart{topic: topic, partition: partition, leader: -1})
		}
	}
	return parts
}

// look returns the state and the summary of all share partitions.
func (h *stateHistory) look(t *testing.T, s *side) any {
	var trees []any
	parts := everyPart(h.topics)
	if !h.KafkaBefore("4.4") { // a read needs a leader epoch, which is then stored
		for i := range parts {
			parts[i].leader = int32(h.steps/20 + 1)
		}
	}
	for _, group := range stateGroups {
		for _, ask := range []request{stateRequest(84, 0, group, parts), stateRequest(87, 1, group, parts)} {
			trees = append(trees, sorted("Topics", "Partitions")(s, s.tree(t, s.ask(t, ask(s)))))
		}
	}
	return trees
}

// awaitCodes waits until a request for each share partition of the topics gets an error code.
func (s *side) awaitCodes(t *testing.T, key int16, topics []string, want int16) {
	for _, group := range stateGroups {
		s.waitFor(t, fmt.Sprintf("code %d from key %d", want, key), func() bool {
			codes := stateCodes(s.tree(t, s.ask(t, stateRequest(key, 0, group, everyPart(topics))(s))))
			for _, code := range codes {
				if code != want {
					return false
				}
			}
			return len(codes) > 0
		})
	}
}

// awaitShareCoordinator waits until all shards are loaded and know the topics.
func (s *side) awaitShareCoordinator(t *testing.T, topics []string) {
	s.awaitCodes(t, 87, topics, 0)
}

// deleteTopic waits until both coordinators know of the deletion and have dropped the state.
func (h *stateHistory) deleteTopic(t *testing.T, topic string) {
	for _, s := range h.sides {
		req := &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{topic}, TimeoutMillis: 30_000}
		if answer, ok := s.ask(t, req).(*kmsg.DeleteTopicsResponse); !ok || answer.Topics[0].ErrorCode != 0 {
			t.Fatalf("%s: delete %s: %+v", s.Name, topic, answer)
		}
		s.awaitCodes(t, 87, []string{topic}, kerr.UnknownTopicOrPartition.Code)
		s.awaitCodes(t, 84, []string{topic}, kerr.InvalidRequest.Code)
	}
}

func stateCodes(tree any) (codes []int16) {
	switch v := tree.(type) {
	case map[string]any:
		var code int16
		if _, err := fmt.Sscan(fmt.Sprint(v["ErrorCode"]), &code); err == nil {
			return []int16{code}
		}
		return append(stateCodes(v["Topics"]), stateCodes(v["Partitions"])...)
	case []any:
		for _, element := range v {
			codes = append(codes, stateCodes(element)...)
		}
	}
	return codes
}

// stateRequest gives each part a topic entry of its own.
func stateRequest(key, version int16, group string, parts []statePart) request {
	return func(s *side) kmsg.Request {
		initialize := &kmsg.InitializeShareGroupStateRequest{GroupID: group}
		read := &kmsg.ReadShareGroupStateRequest{GroupID: group}
		write := &kmsg.WriteShareGroupStateRequest{GroupID: group, Version: version}
		remove := &kmsg.DeleteShareGroupStateRequest{GroupID: group}
		summary := &kmsg.ReadShareGroupStateSummaryRequest{GroupID: group, Version: version}
		for _, p := range parts {
			id, n := s.topicID(p.topic), 1
			if p.hollow {
				n = 0
			}
			initialize.Topics = append(initialize.Topics, kmsg.InitializeShareGroupStateRequestTopic{TopicID: id,
				Partitions: []kmsg.InitializeShareGroupStateRequestTopicPartition{{Partition: p.partition,
					StateEpoch: p.stateEpoch, StartOffset: p.start}}[:n]})
			read.Topics = append(read.Topics, kmsg.ReadShareGroupStateRequestTopic{TopicID: id,
				Partitions: []kmsg.ReadShareGroupStateRequestTopicPartition{{Partition: p.partition,
					LeaderEpoch: p.leader}}[:n]})
			write.Topics = append(write.Topics, kmsg.WriteShareGroupStateRequestTopic{TopicID: id,
				Partitions: []kmsg.WriteShareGroupStateRequestTopicPartition{{Partition: p.partition,
					StateEpoch: p.stateEpoch, LeaderEpoch: p.leader, StartOffset: p.start, DeliveryCompleteCount: p.count,
					StateBatches: p.batches}}[:n]})
			remove.Topics = append(remove.Topics, kmsg.DeleteShareGroupStateRequestTopic{TopicID: id,
				Partitions: []kmsg.DeleteShareGroupStateRequestTopicPartition{{Partition: p.partition}}[:n]})
			summary.Topics = append(summary.Topics, kmsg.ReadShareGroupStateSummaryRequestTopic{TopicID: id,
				Partitions: []kmsg.ReadShareGroupStateSummaryRequestTopicPartition{{Partition: p.partition,
					LeaderEpoch: p.leader}}[:n]})
		}
		return []kmsg.Request{initialize, read, write, remove, summary}[key-83]
	}
}
