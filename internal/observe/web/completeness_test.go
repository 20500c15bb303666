package web

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/test/harness/must"
)

func inTransaction(producer int64) record.BuilderOptions {
	o := record.DefaultBuilderOptions()
	o.Transactional, o.ProducerID, o.ProducerEpoch, o.BaseSequence = true, producer, 0, 0
	return o
}

func endTransaction(t *testing.T, log *commitlog.Log, producer int64, commit bool) {
	o := inTransaction(producer)
	o.BaseOffset, o.BaseSequence = log.EndOffset(), -1
	must.Value(log.AppendAsFollower(must.Value(record.EndTxnMarker(o, began, record.EndTxn{Commit: commit}))))
	log.UpdateHighWatermark(log.EndOffset())
}

// transactionalNode has the committed record #000001, the aborted #000002, and #000003 in an open transaction.
func transactionalNode(t *testing.T) (*node, *commitlog.Log) {
	log := newLog(t, 0)
	for producer := int64(1); producer <= 3; producer++ {
		addAfterGap(t, log, inTransaction(producer), 0, producer, 0)
		if producer < 3 {
			endTransaction(t, log, producer, producer == 1)
		}
	}
	n := nodeOf(&log.Reader)
	n.stable, n.openOffsets = log.LastStableOffset, map[int64]int64{3: 4}
	return n, log
}

func TestSearchListsOnlyCommittedRecords(t *testing.T) {
	n, log := transactionalNode(t)
	s := n.site()
	s.transactionWait = 0
	runSearch(t, s, "topic=t&text=%23&isolation=read_uncommitted", "is complete", "#000001",
		"aborted</span> <bdi>#000002", "uncommitted</span> <bdi>#000003")
	runSearch(t, s, "topic=t&producer=1,2", "is complete", "#000001", "-#000002")
	runSearch(t, s, "topic=t&producer=3&invert=1", "is complete", "#000001", "-#000002")
	page := visit(t, s, "topic=t&text=%23", 200, "is not complete", "holds back the matches from offset 4 on", "#000001",
		"-#000002", "-#000003")
	retry := click(t, page, "Retry the skipped parts")
	runSearch(t, s, retry, "is not complete", "-#00000")
	endTransaction(t, log, 3, true)
	runSearch(t, s, retry, "is complete", "found 2 records", "#000003", "-#000001")
}

func TestSearchWaitsForATransaction(t *testing.T) {
	for _, commit := range []bool{false, true} {
		n, log := transactionalNode(t)
		looks := 0
		n.stable = func(int64) int64 {
			if looks++; looks == 3 {
				endTransaction(t, log, 3, commit)
			}
			return log.LastStableOffset(log.EndOffset())
		}
		s := n.site()
		s.transactionWait = time.Hour
		if got := runSearch(t, s, "topic=t&text=%23", "is complete"); slices.Contains(got, "#000003") != commit {
			t.Errorf("commit %v: %v", commit, got)
		}
	}
}

func TestRangeThatCompactionHasPassedIsNotComplete(t *testing.T) {
	until := func(ms int64) string { return fmt.Sprint("topic=t&to=", began+ms) }
	const note = "The earliest time that can be answered is 2026-09-21 14:14:19.001."
	n := nodeOf(&newLog(t, 200).Reader)
	n.cleanedTo = 60
	runSearch(t, n.site(), until(59_000)+"&text=value", note, "-is complete")
	visit(t, n.site(), until(5000), 200, note)
	runSearch(t, n.site(), until(59_001)+"&text=value", "is complete")
	runSearch(t, n.site(), "topic=t&text=value", "is complete")

	for gap, want := range []string{"is complete", "Compaction has passed"} { // a replica that copies a compacted log
		log := newLog(t, 0)
		cfg := log.Config()
		cfg.CleanupPolicy = commitlog.CleanupCompact
		log.UpdateConfig(cfg)
		for ms := range int64(5) {
			addAfterGap(t, log, record.DefaultBuilderOptions(), int64(gap)*ms, ms, 0)
		}
		runSearch(t, nodeOf(&log.Reader).site(), until(3)+"&text=%23", want)
	}
}

func TestRetryCoversAllSkippedTopics(t *testing.T) {
	many, few := &newLog(t, 2*scriptRecords).Reader, &newLog(t, 1).Reader
	logs := map[string][]*commitlog.Reader{"a": {few, nil}, "b": {nil}, "t": {many}, "z": {nil}}
	s, query := siteWithTopics(t, logs), "view=search&text=value"
	page := visit(t, s, query, 200)
	for strings.Contains(page, ">Continue<") {
		page = visit(t, s, click(t, page, "Continue"), 200)
	}
	logs["a"][1], logs["z"][0] = many, few
	page = visit(t, s, click(t, page, "Retry the skipped parts"), 200)
	for strings.Contains(page, ">Continue<") {
		page = visit(t, s, click(t, page, "Continue"), 200, "-is complete")
	}
	logs["b"][0] = few
	runSearch(t, s, click(t, page, "Retry the skipped parts"), "is complete", "covered 4 topics, and found 403 records")
}

// siteOfReplica is node 1, which has the only partition of the topic t. The metadata comes from the pointer.
func siteOfReplica(t *testing.T, log *commitlog.Reader, partition *metadata.PartitionRecord) *Site {
	o := nodeOf(log).options(1)
	o.Image = func() *metadata.Image {
		delta := metadata.NewDelta(metadata.NewImage())
		must.Succeed(t, delta.Replay(metadata.Record{Body: &metadata.TopicRecord{Name: "t", TopicID: partition.TopicID}}))
		must.Succeed(t, delta.Replay(metadata.Record{Body: partition}))
		return delta.Image()
	}
	return NewSite(o)
}

func TestSearchOfAFollowerIsNotComplete(t *testing.T) {
	partition := &metadata.PartitionRecord{TopicID: kafka.UUID{1}, Replicas: []int32{1}, ISR: []int32{1}, Leader: -1}
	s := siteOfReplica(t, &newLog(t, 3).Reader, partition)
	runSearch(t, s, "topic=t&text=value", "broker 1, which is not the leader", "-is complete")
	partition.Leader = 1
	runSearch(t, s, "topic=t&text=value", "is complete")
}

func TestSearchNoticesThatItsTopicWasCreatedAgain(t *testing.T) {
	partition := &metadata.PartitionRecord{TopicID: kafka.UUID{1}, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}
	s := siteOfReplica(t, &newLog(t, 2*scriptRecords).Reader, partition)
	next := click(t, visit(t, s, "topic=t&text=value", 200), "Continue")
	runSearch(t, s, next, "is complete")
	partition.TopicID[0]++
	runSearch(t, s, next, "was deleted during the search", "-is complete")
}

// otherBroker answers like Kafka, or like a release that knows all requests but the search.
type otherBroker struct {
	*spread
	kafka bool
}

func (b otherBroker) RoundTrip(ctx context.Context, node int32, kind string, req []byte) ([]byte, error) {
	switch {
	case node == 2 && b.kafka:
		return nil, noderpc.ErrKafka
	case node == 2 && kind == string(askSearch):
		return nil, noderpc.ErrUnknown
	}
	return b.spread.RoundTrip(ctx, node, kind, req)
}

func TestSearchNamesBrokersThatCannotApplyIt(t *testing.T) {
	for reason, kafka := range map[string]bool{"it runs Kafka": true, "runs an older release": false} {
		c := newSpread(t)
		runSearch(t, c.sites[0], "topic=t&key=%232&invert=1", "is complete", "#0<", "#1<", "-#2<")
		c.sites[0].o.Mux.Connect(otherBroker{c, kafka})
		runSearch(t, c.sites[0], "topic=t&key=%232&invert=1", "Skipped partition 2", reason, "tidemark log cat", "#0<",
			"-#2<", "-is complete")
	}
}

// poll returns the rows and the id of the first event of a live tail.
func poll(t *testing.T, s *Site, lastID string) (rows, id string) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	w := firstEvent{httptest.NewRecorder(), cancel}
	s.ServeTail(w, httptest.NewRequestWithContext(ctx, http.MethodGet, "/tail?topic=t&next="+url.QueryEscape(lastID), nil))
	id, data, _ := strings.Cut(strings.TrimPrefix(w.Body.String(), "id: "), "\ndata: ")
	must.Succeed(t, json.Unmarshal([]byte(data), &rows))
	return rows, id
}

func TestTailLabelsAbortedRecordsAndResumes(t *testing.T) {
	n, log := transactionalNode(t)
	s := n.site()
	rows, id := poll(t, s, "")
	if strings.Contains(rows, "#000003") || !strings.Contains(rows, "holds back the records from offset 4 on") {
		t.Errorf("during the transaction: %s", rows)
	}
	endTransaction(t, log, 3, false)
	rows, id = poll(t, s, id)
	if !strings.Contains(rows, "aborted</span> <bdi>#000003") || strings.Contains(rows, "#000002") {
		t.Errorf("after the transaction: %s", rows)
	}
	for range pageRecords + 7 {
		add(t, log, "", "")
	}
	if rows, _ = poll(t, s, id); !strings.Contains(rows, ">7 offsets skipped") {
		t.Errorf("after a pause: %s", rows)
	}
}
