package web

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/test/harness/must"
)

func listedValues(page string) (values []string) {
	for _, m := range listedValue.FindAllStringSubmatch(page, -1) {
		values = append(values, m[1])
	}
	return values
}

// addAfterGap skips offsets as compaction does, and appends a record with the value #ms.
func addAfterGap(t *testing.T, log *commitlog.Log, o record.BuilderOptions, gap, ms int64, padding int) {
	o.BaseOffset = log.EndOffset() + gap
	b := record.NewBuilder(o)
	must.Succeed(t, b.Append(began+ms, nil, fmt.Appendf(nil, "#%06d%s", ms, strings.Repeat(" ", padding)), nil))
	must.Value(log.AppendAsFollower(b.Bytes()))
}

func TestNewestRecordsWithGapsAndLateTimestamps(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 30 {
		var logs []*commitlog.Reader
		var want []string
		for range 1 + rng.IntN(3) {
			log := newLog(t, 0)
			for left := []int{0, 3, 12, 400}[rng.IntN(4)]; left > 0; left-- {
				ms, gap := int64(400-left)*100+rng.Int64N(3000), int64(0)
				if left <= newestRecords {
					want, gap = append(want, fmt.Sprintf("#%06d", ms)), rng.Int64N(2)*rng.Int64N(1_000_000)
				}
				addAfterGap(t, log, record.DefaultBuilderOptions(), gap, ms, 100)
			}
			logs = append(logs, &log.Reader)
		}
		slices.Sort(want)
		slices.Reverse(want)
		got := listedValues(visit(t, nodeOf(logs...).site(), "topic=t", 200, "-incomplete"))
		if want = atMost(want, newestRecords); !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	}
}

func TestNewestRecordsOfTransactions(t *testing.T) {
	log, o := newLog(t, 0), record.DefaultBuilderOptions()
	o.Transactional, o.ProducerEpoch, o.BaseSequence = true, 0, 0
	for o.ProducerID = range 3 {
		addAfterGap(t, log, o, 0, o.ProducerID, 0)
	}
	for producer := range int64(40) {
		o.ProducerID, o.BaseOffset, o.BaseSequence = producer+1, log.EndOffset(), -1
		must.Value(log.AppendAsFollower(must.Value(record.EndTxnMarker(o, began+9, record.EndTxn{Commit: producer > 0}))))
	}
	n := nodeOf(&log.Reader)
	n.openOffsets = map[int64]int64{0: 0}
	visit(t, n.site(), "topic=t", 200, "uncommitted</span> <bdi>#000000", "aborted</span> <bdi>#000001",
		`"data"><bdi>#000002`, "-marker of")
}

func TestNewestRecordsReadFewPartitions(t *testing.T) {
	var logs []*commitlog.Reader
	q := recordsRequest{Topic: "t", Show: showTail, Newest: true, Starts: map[int32]int64{}}
	for id := range int32(500) {
		log := newLog(t, 0)
		addAfterGap(t, log, record.DefaultBuilderOptions(), 0, int64(id), 1000)
		logs, q.Starts[id] = append(logs, &log.Reader), unset
	}
	got := must.Value(nodeOf(logs...).site().handleRecords(t.Context(), q))
	if len(got.Rows) != newestRecords || got.Rows[0].Partition != 499 || got.Bytes > newestRecords*2100 {
		t.Errorf("%d rows cost %d bytes", len(got.Rows), got.Bytes)
	}
}

func TestNewestRecordsReportTheReadLimit(t *testing.T) {
	large, small := newLog(t, 0), newLog(t, 1)
	cfg := large.Config()
	cfg.SegmentBytes = 1 << 30
	large.UpdateConfig(cfg)
	addAfterGap(t, large, record.DefaultBuilderOptions(), 0, 5, stepBytes/2)
	visit(t, nodeOf(&small.Reader, &large.Reader).site(), "topic=t", 200, "#000005", ">incomplete<",
		"Skipped partition 0, because the read limit")
}

func TestNewestRecordsOfOtherBrokers(t *testing.T) {
	c := newSpread(t)
	visit(t, c.sites[0], "topic=t", 200, ">#0<", ">#1<", ">#2<", "AVRO</em> <bdi>42", "-incomplete")
	if audit := c.audit.String(); strings.Count(audit, "offsets") != 3 || strings.Contains(audit, "tail") {
		t.Errorf("audit log:\n%s", audit)
	}
	c.sites[2].o.Protection = func() string { return "an authorizer is on" }
	visit(t, c.sites[0], "topic=t", 200, ">#0<", "->#2<", ">incomplete<", "only to users with an admin token")
	delete(c.sites, 2)
	visit(t, c.sites[0], "topic=t", 200, ">#0<", ">incomplete<", "Skipped partition 2")
}

func TestChoiceOfRecordsUnderTheChart(t *testing.T) {
	s := nodeOf(&newLog(t, 100).Reader, &newLog(t, 0).Reader).site()
	visit(t, s, "topic=t&show=chart", 200, `-id="records"`)
	visit(t, s, "topic=t&partition=1", 200, "There are no records.", `-id="records"`)
	visit(t, s, fmt.Sprint("topic=t&to=", began+5000), 200, "value 4.", "-value 99.")
	visit(t, s, "topic=t&at=0", 200, `<details class="card" id="walk">`, `id="reset">`)
	visit(t, s, "topic=t&at=0&reset=g", 200, `id="reset" open>`)
}
