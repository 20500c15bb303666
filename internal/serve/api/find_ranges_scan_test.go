package api

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/quota"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/faketier"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

func scanRequest(key string, from int64, topics ...string) *protocol.FindRangesRequest {
	r := rangesRequest(key, from, topics...)
	r.Scan = true
	return r
}

// addBatches appends a batch for each word to partition 0 of topic t. Each letter is the key of a record.
func (w *testBroker) addBatches(codec record.Codec, valueBytes int, words string) {
	p, o := must.Value(w.Replicas.Partition("t", 0)), record.DefaultBuilderOptions()
	o.Codec = codec
	for word := range strings.FieldsSeq(words) {
		b := record.NewBuilder(o)
		for _, key := range []byte(word) {
			w.must(b.Append(baseTime, []byte{key}, make([]byte, valueBytes), nil))
		}
		must.Value(p.Append(b.Bytes(), replica.AppendOptions{LeaderEpoch: replica.NoEpoch}))
	}
}

func TestFindRangesScansUnindexedSegments(t *testing.T) {
	w := newIndexedBroker(t)
	w.topic("t", 1, self)
	w.addSegment("t", "k")
	w.addBatches(record.None, 20_000, "a a k a k a a aka a")
	got := w.expectRanges(scanRequest("k", 0, "t"), "0-1 3-6 8-11 next 12")[0]
	if got.Remote || got.KeyIndexes != 1 || got.WithoutKeyIndex != 1 || got.ScannedBytes/20_000 != 11 ||
		got.Ranges[1].SizeBytes/20_000 != 3 {
		t.Errorf("got %+v", got)
	}
	w.expectRanges(rangesRequest("k", 0, "t"), "0-1 1-12 next 12") // without a scan
	w.expectRanges(scanRequest("k", 10, "t"), "next 12")
	for to, want := range map[int64]string{8: "next 8", 9: "next 9", 10: "8-10 next 10"} {
		r := scanRequest("k", 7, "t")
		r.Partitions[0].ToOffset = to
		if got := w.expectRanges(r, want)[0]; got.ScannedBytes/20_000 > 4 {
			t.Errorf("the offsets 7 to %d cost %d bytes", to, got.ScannedBytes)
		}
	}
}

func TestScanHidesUncommittedRecords(t *testing.T) {
	search := func(uncommitted string) []protocol.FindRangesResult {
		w := newTestBroker(t)
		w.topic("t", 1, self, other)
		w.addBatches(record.None, 10, "a k "+uncommitted)
		ask[*kmsg.FetchResponse](w, fetchRequest("t", other, 2, 0))
		return w.expectRanges(scanRequest("k", 0, "t"), "1-2 next 2")
	}
	if with, without := search("k k"), search("z"); !reflect.DeepEqual(with, without) {
		t.Errorf("the results depend on uncommitted records:\n%+v\n%+v", with, without)
	}
}

func TestScanLimitsDecompressionAndTime(t *testing.T) {
	w := newMeteredBroker(t)
	w.addBatches(record.LZ4, searchScanWork/4, "a a a a a k aaaaaaaaa a")
	w.expectRanges(scanRequest("k", 0, "t", "t"), "next 4, next 0")
	w.expectRanges(scanRequest("k", 4, "t"), "5-15 next 15") // the large batch is left to the client
	w.addBatches(record.None, 200_000, "a a a")
	w.tick = time.Minute
	w.expectRanges(scanRequest("k", 16, "t", "t"), "next 17, next 16")
}

func TestScanCountsAgainstTheFetchQuota(t *testing.T) {
	w := newMeteredBroker(t)
	w.addBatches(record.None, 10_000, strings.Repeat("a ", 100))
	w.limit(quota.Fetch, 10_000)
	w.expectRanges(scanRequest("k", 0, "t"), "next 10")
	if got := w.throttleOf(scanRequest("k", 10, "t")); got.Round(time.Second) != 10*time.Second {
		t.Errorf("throttled for %v", got)
	}
}

func TestScanOnlySamplesACommonKey(t *testing.T) {
	const size = 16 << 10
	w := newTestBroker(t)
	w.topic("t", 1, self)
	w.addBatches(record.None, size/2, strings.Repeat("kb ", 40)+strings.Repeat("ka ", 1000))
	if got := w.expectRanges(scanRequest("k", 0, "t"), "0-2080 next 2080")[0]; got.ScannedBytes > 200*size {
		t.Errorf("scanned %d bytes", got.ScannedBytes)
	}
	got := ask[*protocol.FindRangesResponse](w, scanRequest("b", 0, "t")).Partitions[0].Ranges
	if len(got) != 1 || got[0].From != 0 || got[0].To < 80 || got[0].To > 160 {
		t.Errorf("the ranges for a run of 80 offsets are %v", got)
	}
}

func TestScanKeepsCorruptBatches(t *testing.T) {
	const baseOffset, length, body = 6, 10, 70
	for _, age := range []time.Duration{0, time.Hour} { // the log does not verify batches that were just appended
		for _, pos := range []int64{baseOffset, length, body} {
			fsys, now := vfs.NewMem(), time.UnixMilli(baseTime)
			w := newTestBrokerOn(t, fsys, func() time.Time { return now }, nil, func(*replica.Options) {})
			w.topic("t", 1, self)
			w.addBatches(record.None, 100, "a a a a")
			log := must.Value(must.Value(w.Replicas.Partition("t", 0)).Log())
			f := must.Value(fsys.OpenFile(filepath.Join(log.Dir(), layout.FileName(0, layout.Log)), os.O_RDWR, 0))
			must.Value(f.WriteAt([]byte{0x55}, must.Value(log.SizeBytes())/2+pos))
			w.must(f.Close())
			now = now.Add(age)
			got := ask[*protocol.FindRangesResponse](w, scanRequest("k", 0, "t")).Partitions[0]
			if !slices.ContainsFunc(got.Ranges, func(r protocol.OffsetRange) bool { return r.From <= 2 && r.To > 2 }) {
				t.Errorf("byte %d after %v: got %+v", pos, age, got)
			}
		}
	}
}

func TestScanOfRemoteSegments(t *testing.T) {
	inTiers(t, 1, func(t *testing.T, w *tiered) {
		w.tier.Set(faketier.Faults{Fail: errors.New("unavailable"), Only: "remote-0/10"})
		w.expectRanges(scanRequest("absent", 0, "remote"), "next 10")
		w.expectRanges(scanRequest("absent", 10, "remote"), "KAFKA_STORAGE_ERROR")
		w.tier.Set(faketier.Faults{})
		if got := w.expectRanges(scanRequest("absent", 0, "remote"), "next 30")[0]; got.WithoutKeyIndex != 3 ||
			!got.Remote {
			t.Errorf("got %+v", got)
		}
	})
}
