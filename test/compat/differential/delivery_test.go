package differential

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/coordinators/share"
	"tidemark/internal/coordinators/share/sharestate"
	"tidemark/record"
	"tidemark/test/harness/pair"
	"tidemark/vfs"
)

// TestShareDelivery compares ShareFetch and ShareAcknowledge, and the records that they leave in __share_group_state.
// Then it kills both servers, and the groups go on with each server in the other's directory.
func TestShareDelivery(t *testing.T) { pair.Run(t, runShareDelivery) }

func runShareDelivery(t *testing.T, p *pair.Pair) {
	w := newWireTest(t, p, "transaction.partition.verification.enable", "false", "log.cleaner.backoff.ms", "100",
		"group.share.min.record.lock.duration.ms", "1000", "group.share.record.lock.duration.ms", "3600000",
		"group.share.max.record.lock.duration.ms", "3600000", "share.coordinator.state.topic.num.partitions", "2",
		"share.coordinator.cold.partition.snapshot.interval.ms", "3600000",
		"log.index.size.max.bytes", "65536") // a replay holds the preallocated indexes of the killed Kafka in memory
	w.setTimeout(waitTimeout)
	w.run(t, "sessions", w.testShareSessions)
	w.run(t, "bad acknowledgements", w.testBadAcks)
	w.run(t, "first offset", w.testFirstShareOffset)
	w.run(t, "locks", w.testRecordLocks)
	w.run(t, "compaction", w.testCompactedQueue)
	w.run(t, "aborted records", w.testAbortedQueue)
	w.run(t, "fenced state", w.testFencedQueue)
	var histories []*deliveryHistory
	for seed := range w.Seeds(t, 9) {
		histories = append(histories, runDeliveryHistory(t, w, seed))
	}
	w.kill(t)
	w.startSwapped(t)
	continueDeliveryHistories(t, histories)
	checkQueueVariety(t, histories)
}

// queue is a topic and a share group of the same name on both sides.
type queue struct {
	*wireTest
	t       *testing.T
	name    string
	epochs  map[string]int32 // of the next request of each member
	lines   []string         // what has happened
	differs bool

	readCommitted bool
}

// newQueue sets the group's configs, given as keys and values, and creates the topic. Kafka applies the metadata in
// order, so it has the configs when it leads the topic.
func (w *wireTest) newQueue(t *testing.T, name string, partitions int32, group []string, topic ...string) *queue {
	t.Helper()
	q := &queue{wireTest: w, t: t, name: name, epochs: map[string]int32{},
		readCommitted: slices.Contains(group, "read_committed")}
	c := alterCase{kind: kmsg.ConfigResourceTypeGroupConfig, name: name}
	for pair := range slices.Chunk(group, 2) {
		c.ops = append(c.ops, configOp{key: pair[0], value: pair[1]})
	}
	answer := w.same(t, "group configs", c.incremental(1)).(*kmsg.IncrementalAlterConfigsResponse)
	if answer.Resources[0].ErrorCode != 0 {
		t.Fatalf("group configs: %+v", answer)
	}
	w.create(t, name, partitions, append(topic, "retention.ms", "-1")...)
	return q
}

// initialize does for a partition what the group coordinator does when a member subscribes.
func (q *queue) initialize(partition, stateEpoch int32, start int64) {
	for _, s := range q.sides {
		s.waitFor(q.t, "share state initialized", func() bool {
			s.ask(q.t, &kmsg.FindCoordinatorRequest{Version: 6, CoordinatorType: 2,
				CoordinatorKeys: []string{sharestate.Key{Group: q.name, TopicID: s.topicID(q.name)}.String()}})
			answer, ok := s.ask(q.t, &kmsg.InitializeShareGroupStateRequest{GroupID: q.name,
				Topics: []kmsg.InitializeShareGroupStateRequestTopic{{TopicID: s.topicID(q.name),
					Partitions: []kmsg.InitializeShareGroupStateRequestTopicPartition{
						{Partition: partition, StateEpoch: stateEpoch, StartOffset: start}}}},
			}).(*kmsg.InitializeShareGroupStateResponse)
			return ok && answer.Topics[0].Partitions[0].ErrorCode == 0
		})
	}
}

func (q *queue) append(partition int32, b batch) {
	q.t.Helper()
	for _, s := range q.sides {
		req := produce(11, q.name, partition, -1, b.encode())(s).(*kmsg.ProduceRequest)
		if b.attributes != 0 {
			req.TransactionID = &q.name
		}
		if code := produceCode(s.ask(q.t, req)); code != 0 {
			q.t.Fatalf("%s: produce: error %d", s.Name, code)
		}
	}
}

// shareAsk is a ShareFetch or, with onlyAcks, a ShareAcknowledge.
type shareAsk struct {
	member     string
	partitions []int32 // of the queue's topic; the first one gets the acks
	acks       []share.Ack
	onlyAcks   bool
	renews     bool
	epoch      *int32 // nil: the next one
	edit       func(*kmsg.ShareFetchRequest)
}

// The waits of a fetch. With MinBytes 0 it waits only while no share partition can hand out records: during the
// loading, while too many are in flight, and in Kafka for a moment after each response.
const shortShareWait, longShareWait = 30, 30_000

func (q *queue) request(s *side, a shareAsk, waitMs int32) kmsg.Request {
	r := &kmsg.ShareFetchRequest{Version: 2, GroupID: &q.name, MemberID: &a.member, IsRenewAck: a.renews,
		ShareSessionEpoch: or(a.epoch, q.epochs[a.member])}
	if len(a.acks) == 0 {
		r.MaxWaitMillis, r.MaxBytes, r.MaxRecords, r.BatchSize = waitMs, 1<<20, 500, 500
	}
	for i, p := range a.partitions {
		if i == 0 {
			r.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: s.topicID(q.name)}}
		}
		r.Topics[0].Partitions = append(r.Topics[0].Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p})
	}
	for _, ack := range a.acks {
		p := &r.Topics[0].Partitions[0]
		p.AcknowledgementBatches = append(p.AcknowledgementBatches,
			kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: ack.First, LastOffset: ack.Last,
				AcknowledgeTypes: ack.Types})
	}
	if a.edit != nil {
		a.edit(r)
	}
	if a.onlyAcks {
		return acksOf(r)
	}
	return r
}

func acksOf(f *kmsg.ShareFetchRequest) kmsg.Request {
	r := &kmsg.ShareAcknowledgeRequest{Version: f.Version, GroupID: f.GroupID, MemberID: f.MemberID,
		ShareSessionEpoch: f.ShareSessionEpoch, IsRenewAck: f.IsRenewAck}
	for _, t := range f.Topics {
		topic := kmsg.ShareAcknowledgeRequestTopic{TopicID: t.TopicID}
		for _, p := range t.Partitions {
			one := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: p.Partition}
			for _, b := range p.AcknowledgementBatches {
				one.AcknowledgementBatches = append(one.AcknowledgementBatches,
					kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(b))
			}
			topic.Partitions = append(topic.Partitions, one)
		}
		r.Topics = append(r.Topics, topic)
	}
	return r
}

// shareAnswer is a response of either kind.
type shareAnswer struct {
	text     string // every field; Kafka lists the partitions in the order of a hash table
	code     int16
	failed   bool // the request or a partition
	acquired []share.Range
}

func readShareAnswer(t *testing.T, answer kmsg.Response) (a shareAnswer) {
	t.Helper()
	var lines []string
	switch r := answer.(type) {
	case *kmsg.ShareFetchResponse:
		a.code, a.text = r.ErrorCode, fmt.Sprint(or(r.ErrorMessage, "-"), " lock ", r.AcquisitionLockTimeoutMillis,
			" nodes ", len(r.NodeEndpoints))
		for _, topic := range r.Topics {
			for _, p := range topic.Partitions {
				var ranges []share.Range
				for _, one := range p.AcquiredRecords {
					ranges = append(ranges, share.Range{First: one.FirstOffset, Last: one.LastOffset, Count: one.DeliveryCount})
				}
				a.acquired, a.failed = append(a.acquired, ranges...), a.failed || p.ErrorCode|p.AcknowledgeErrorCode != 0
				lines = append(lines, fmt.Sprintf("%d: error %d %s, acks %d %s, leader %d %d, acquired %v in %v", p.Partition,
					p.ErrorCode, or(p.ErrorMessage, "-"), p.AcknowledgeErrorCode, or(p.AcknowledgeErrorMessage, "-"),
					p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch, ranges, batchesIn(t, p.Records)))
			}
		}
	case *kmsg.ShareAcknowledgeResponse:
		a.code, a.text = r.ErrorCode, fmt.Sprint(or(r.ErrorMessage, "-"), " lock ", r.AcquisitionLockTimeoutMillis,
			" nodes ", len(r.NodeEndpoints))
		for _, topic := range r.Topics {
			for _, p := range topic.Partitions {
				a.failed = a.failed || p.ErrorCode != 0
				lines = append(lines, fmt.Sprintf("%d: acks %d %s, leader %d %d", p.Partition, p.ErrorCode,
					or(p.ErrorMessage, "-"), p.CurrentLeader.LeaderID, p.CurrentLeader.LeaderEpoch))
			}
		}
	default:
		t.Fatal("no answer")
	}
	slices.Sort(lines)
	a.text, a.failed = fmt.Sprintf("error %d %s; %s", a.code, a.text, strings.Join(lines, "; ")), a.failed || a.code != 0
	return a
}

// batchesIn lists the offsets and sizes of the whole batches. Kafka may add the beginning of another one.
func batchesIn(t *testing.T, data []byte) (list []string) {
	for {
		h, entry, rest, err := record.NextEntry(data)
		if err != nil || len(entry) == 0 {
			return list
		}
		if !record.ValidCRC(entry) {
			t.Errorf("batch at offset %d has a wrong checksum", h.BaseOffset)
		}
		list, data = append(list, fmt.Sprintf("%d-%d/%d", h.BaseOffset, h.LastOffset, h.SizeBytes)), rest
	}
}

// do sends a request to both sides and compares the responses. Tidemark goes first: if it has read the log, Kafka gets
// all the time that it needs for that.
func (q *queue) do(what string, a shareAsk) shareAnswer {
	q.t.Helper()
	wait := int32(shortShareWait)
	if len(q.epochs) == 0 {
		wait = longShareWait
	}
	ours := readShareAnswer(q.t, q.sides[1].ask(q.t, q.request(q.sides[1], a, wait)))
	if len(ours.acquired) > 0 || strings.Contains(ours.text, "error 0 -, acks") {
		wait = longShareWait
	}
	theirs := readShareAnswer(q.t, q.sides[0].ask(q.t, q.request(q.sides[0], a, wait)))
	epoch := or(a.epoch, q.epochs[a.member])
	if ours.code == 0 {
		q.epochs[a.member] = epoch + 1
	}
	q.lines = append(q.lines, fmt.Sprintf("%s %s %v: %s", a.member, what, a.acks, theirs.text))
	q.compare(what, theirs.text, ours.text)
	return ours
}

// perOffsetWording describes a known difference. With read_committed, Kafka tracks an acquired batch per offset as soon
// as it has read an aborted batch anywhere after it, which changes two error messages. Tidemark reads no further than
// it acquires.
var perOffsetWording = strings.NewReplacer(
	"not the owner of batch record", "not the owner of offset",
	"The batch cannot be acknowledged. The batch is not in the acquired state.",
	"The offset cannot be acknowledged. The offset is not acquired.")

func (q *queue) compare(what, kafka, tidemark string) {
	q.t.Helper()
	if kafka != tidemark && !(q.readCommitted && kafka == perOffsetWording.Replace(tidemark)) {
		q.differs = true
		q.t.Errorf("%s, %s:\nKafka    %s\nTidemark %s\nafter\n%s", q.name, what, kafka, tidemark,
			strings.Join(q.lines[max(0, len(q.lines)-20):], "\n"))
	}
}

// stored lists the group's records in __share_group_state, without their times.
func (q *queue) stored(s *side) []string {
	return pair.Observe(s.Broker, "share state of "+q.name, func() []string { return q.readStored(s) })
}

func (q *queue) readStored(s *side) (list []string) {
	var files []string
	for _, folder := range s.glob(q.t, s.Dir, stateTopic+"-*") {
		files = append(files, s.glob(q.t, folder, "*.log")...)
	}
	var it record.Iterator
	for _, name := range files {
		data, err := vfs.ReadFile(s.Node.FS, name)
		for err == nil && len(data) > 0 {
			var entry []byte
			if _, entry, data, err = record.NextEntry(data); err != nil || it.Reset(entry, record.IterOptions{}) != nil {
				break // it is being written
			}
			for it.Next() {
				r, err := sharestate.Decode(it.Record().Key, it.Record().Value)
				if err != nil {
					q.t.Fatal(err)
				}
				if r.Key.Group == q.name && r.Key.Partition == 0 {
					list = append(list, fmt.Sprintf("update %t, snapshot %d: %+v", r.Update, r.SnapshotEpoch, r.State))
				}
			}
		}
	}
	return list
}

// sameOnDisk compares the stored records of partition 0. Kafka answers some requests before it has written.
func (q *queue) sameOnDisk() {
	q.t.Helper()
	// Kafka has Tidemark's records too, once the servers have swapped their directories.
	of := func(side int) []string { return withoutChosenStarts(q.stored(q.sides[side])) }
	q.awaitKafka(func() bool { return q.differs || len(of(0)) >= len(of(1)) })
	kafka, tidemark := append(of(0), "no more"), append(of(1), "no more")
	if q.KafkaBefore("4.4") && !pair.Twin() {
		alignCompleteCounts(kafka)
	}
	for i := range min(len(kafka), len(tidemark)) {
		if kafka[i] != tidemark[i] {
			q.compare(fmt.Sprint("stored record ", i), kafka[i], tidemark[i])
			return
		}
	}
}

// withoutChosenStarts removes the updates with which Tidemark stores a start offset as soon as it has chosen one.
func withoutChosenStarts(records []string) (rest []string) {
	for i, r := range records {
		chosen := i > 0 && strings.Contains(records[i-1], "StartOffset:-1 ") && strings.HasPrefix(r, "update true") &&
			!strings.Contains(r, "StartOffset:-1 ") && strings.HasSuffix(r, "DeliveryCompleteCount:0 Batches:[]}")
		if !chosen {
			rest = append(rest, r)
		}
	}
	return rest
}

var storedCount = regexp.MustCompile(`(StartOffset:\d+ DeliveryCompleteCount:)(\d+)`)

// alignCompleteCounts applies a later fix to Kafka's stored records: an update that keeps the start offset does not
// lower DeliveryCompleteCount. A new leader can send a lower one, because aborted records are archived only in memory.
func alignCompleteCounts(records []string) {
	for i := 1; i < len(records); i++ {
		before, after := storedCount.FindStringSubmatch(records[i-1]), storedCount.FindStringSubmatch(records[i])
		if before == nil || after == nil || before[1] != after[1] || !strings.HasPrefix(records[i], "update true") {
			continue
		}
		previous, _ := strconv.Atoi(before[2])
		if count, _ := strconv.Atoi(after[2]); count < previous {
			records[i] = strings.Replace(records[i], after[0], before[0], 1)
		}
	}
}

var fromEarliest = []string{"share.auto.offset.reset", "earliest"}

// The members fetch partition 0 unless a case says otherwise.
var firstPartition = []int32{0}

func verdictOn(first, last int64, verdicts ...int8) []share.Ack {
	return []share.Ack{{First: first, Last: last, Types: verdicts}}
}

func (q *queue) fetch(what, member string) shareAnswer {
	q.t.Helper()
	return q.do(what, shareAsk{member: member, partitions: firstPartition})
}

func (q *queue) acknowledge(what, member string, acks []share.Ack) shareAnswer {
	q.t.Helper()
	return q.do(what, shareAsk{member: member, partitions: firstPartition, acks: acks, onlyAcks: true})
}

// want checks that a case reaches the state that it is about.
func (q *queue) want(a shareAnswer, acquired string) {
	q.t.Helper()
	if got := fmt.Sprint(a.acquired); got != acquired {
		q.t.Errorf("%s: acquired %s, want %s; %s", q.name, got, acquired, a.text)
	}
}
