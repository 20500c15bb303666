package commitlog

import (
	"strings"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

// The check of a compacted segment asks for the open transactions if it has an abort marker without an index entry.
func TestOpenTransactionsOfConsecutiveSegmentsNeedOneScan(t *testing.T) {
	const segments = 100
	w := newTestLog(t, smallConfig())
	must.Succeed(t, w.open())
	for i := range int64(segments) { // each segment opens the transaction of another producer
		b := record.NewBuilder(record.BuilderOptions{BaseOffset: i, ProducerID: i, Transactional: true})
		must.Succeed(t, b.Append(1, nil, nil, nil))
		must.Value(w.log.AppendAsFollower(b.Bytes()))
		must.Succeed(t, w.log.Roll())
	}
	must.Succeed(t, w.close())
	reads := 0
	count := func(op faultfs.Op, name string) error {
		if op == faultfs.ReadAt && strings.HasSuffix(name, layout.Log) {
			reads++
		}
		return nil
	}
	r := must.Value(OpenReader(Options{FS: faultfs.Wrap(w.fs, faultfs.Func(count)), Dir: testDir, Config: w.cfg}))
	defer r.Close()
	check := func(s *segment.Segment) {
		if open := must.Value(r.env.OpenTxns(s)); int64(len(open)) != s.BaseOffset() {
			t.Errorf("%d transactions are open before offset %d", len(open), s.BaseOffset())
		}
	}
	for _, s := range r.currentSegments() {
		check(s)
	}
	if reads > 5*segments {
		t.Errorf("%d reads of %d segments", reads, segments)
	}
	check(r.currentSegments()[segments/2])
}

func TestSearchForAbortsOfPlainDataEndsEarly(t *testing.T) {
	w := newTestLog(t, smallConfig())
	must.Succeed(t, w.open())
	for range 20 {
		must.Value(w.log.AppendAsLeader(newBatch(record.None, -1, -1, []row{{ts: w.nowMs}}), AppendOptions{}))
		must.Succeed(t, w.log.Roll())
	}
	a := abortSearch{log: &w.log.Reader, to: 1, peek: true, plain: true}
	must.Succeed(t, a.visitAll(w.log.currentSegments()))
	if a.visited > nearSegments+1 {
		t.Errorf("the search has visited %d segments", a.visited)
	}
}
