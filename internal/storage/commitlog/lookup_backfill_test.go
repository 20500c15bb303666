package commitlog

import (
	"os"
	"strings"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/record"
	"tidemark/test/harness/must"
)

// backfilledLog is a closed log from Kafka. Its first segment has ten current records and then old ones, with the
// timestamp t0+500 in their middle. The second segment has the timestamp t0+1000.
func backfilledLog(t *testing.T, old int) *testLog {
	w := lateLog(t, 0)
	add := func(timestamp int64) {
		must.Value(w.append(record.None, -1, []row{{ts: timestamp, value: strings.Repeat("v", 5000)}}))
	}
	for i := range int64(10) {
		add(t0 + i)
	}
	for i := range old {
		if i == old/2 {
			add(t0 + 500)
		}
		add(t0 - 1000)
	}
	must.Succeed(t, w.log.Roll())
	add(t0 + 1000)
	w.closeAsKafka(t)
	return w
}

func TestFirstLookupSkipsABackfillAtTheEndOfASegment(t *testing.T) {
	var reads []int64
	for _, old := range []int{200, 1000} {
		w := backfilledLog(t, old)
		disk := &meter{FS: w.mem}
		w.fs = disk
		must.Succeed(t, w.open())
		disk.take()
		if found, _, err := w.log.OffsetForTime(t0+5, w.log.EndOffset(), nil); err != nil || found.Offset != 5 {
			t.Fatalf("found %+v, %v", found, err)
		}
		reads = append(reads, disk.take()[0].log)
	}
	if reads[1] != reads[0] || reads[0] > 100<<10 {
		t.Errorf("the lookups have read %v bytes of the log", reads)
	}
}

// The first lookup leaves the end of the time index unchecked, so a later one must still notice what is missing there.
func TestLookupAfterAShortenedTimeIndex(t *testing.T) {
	for entries := range int64(11) {
		w := backfilledLog(t, 200)
		times := must.Value(w.mem.OpenFile(segmentPath(0, layout.TimeIndex), os.O_RDWR, 0))
		must.Succeed(t, times.Truncate(min(entries*index.TimeEntrySize, must.Value(times.Stat()).Size())))
		must.Succeed(t, times.Close())
		must.Succeed(t, w.open())
		for _, c := range []struct{ timestamp, want int64 }{{1, 1}, {5, 5}, {9, 9}, {10, 110}, {500, 110}, {501, 211}} {
			found, _, err := w.log.OffsetForTime(t0+c.timestamp, w.log.EndOffset(), nil)
			if err != nil || found.Offset != c.want {
				t.Errorf("%d entries, timestamp %d: found %+v, %v; want offset %d", entries, c.timestamp, found, err, c.want)
			}
		}
	}
}
