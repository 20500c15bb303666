package clusterlog

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/test/harness/must"
)

func wantOmissions(t *testing.T, p *Partition, want ...string) {
	t.Helper()
	var got []string
	for _, x := range p.cluster.Omissions() {
		got = append(got, fmt.Sprintf("%s %d %d", x.Reason, x.StartOffset, x.EndOffset))
	}
	if !slices.Equal(got, want) {
		t.Errorf("the omissions are %q, want %q", got, want)
	}
}

func TestConfirmedGapAtTheEnd(t *testing.T) {
	simulate(t, func(t *testing.T, b *fakeBroker) {
		defer within(t, 3*time.Second)()
		b.write(-1, 1, 1)
		b.offer(0)
		b.end = 10
		p := b.open()[0]
		wantBatches(t, p, everything(p), 0)
		wantOmissions(t, p)
	})
}

func TestGapBeforeAnOpenTransaction(t *testing.T) {
	simulate(t, func(t *testing.T, b *fakeBroker) {
		b.write(-1, 1, 1)
		b.end, b.openTxn = 10, new(int64(10))
		b.write(7, 1, 1)
		p := b.open()[0]
		q := everything(p)
		q.To, q.Committed = p.Info().Stable, true
		wantBatches(t, p, q, 0)
		wantOmissions(t, p)
	})
}

func TestUnconfirmedGapAtTheEnd(t *testing.T) {
	cases(t, releases, func(t *testing.T, b *fakeBroker, versions *kversion.Versions) {
		b.write(-1, 1, 1)
		b.versions, b.end = versions, 10
		p := b.open()[0]
		wantBatches(t, p, everything(p), 0)
		wantOmissions(t, p, "gap 1 10")
		if err := p.ReadAll(everything(p), func([]byte) error { return nil }); !errors.Is(err, ErrNoRecords) {
			t.Errorf("got %v", err)
		}
	})
}

func TestBackwardSearchWaitsOnceForAGap(t *testing.T) {
	simulate(t, func(t *testing.T, b *fakeBroker) {
		b.write(-1, 1, 1, 2)
		b.end, b.partitions = 1000, 3
		var tails []*inspect.Tail
		for _, p := range b.open() {
			tails = append(tails, inspect.NewTail(nil, p.target(), commitlog.Config{}, inspect.CatOptions{}, nil, 1))
		}
		defer within(t, 90*time.Second)()
		inspect.FindLast(tails...)
		for _, tail := range tails {
			if w := must.Value(tail.Result()).Window; w.From != 1 || w.To != 2 {
				t.Errorf("got %+v", w)
			}
		}
	})
}

func TestFailedBackwardSearchReportsAllUnreadOffsets(t *testing.T) {
	simulate(t, func(t *testing.T, b *fakeBroker) {
		b.write(-1, 1, sequence(100)...)
		p := b.open()[0]
		b.change(func() {
			b.onFetch = func(r *kmsg.FetchResponse) { r.Topics[0].Partitions[0].ErrorCode = kerr.KafkaStorageError.Code }
		})
		tail := inspect.NewTail(nil, p.target(), commitlog.Config{}, inspect.CatOptions{Omit: p.cluster.omit}, nil, 1)
		inspect.FindLast(tail)
		if _, err := tail.Result(); !strings.Contains(fmt.Sprint(err), "object storage") {
			t.Errorf("got %v", err)
		}
		wantOmissions(t, p, "unreadable 35 100", "unreadable 0 35")
	})
}

func TestEmptyFetchesAfterAnOutageAreNoGap(t *testing.T) {
	simulate(t, func(t *testing.T, b *fakeBroker) {
		b.write(-1, 1, 2, 1)
		p, all := b.open()[0], b.batches
		b.change(func() { b.leader, b.batches = -1, nil })
		time.AfterFunc(50*time.Second, func() { b.change(func() { b.leader = 0 }) })
		time.AfterFunc(80*time.Second, func() { b.change(func() { b.batches = all }) })
		wantBatches(t, p, everything(p), 0, 1)
		wantOmissions(t, p)
	})
}

func TestCompactionDuringSearch(t *testing.T) {
	type test struct {
		removes, indexed bool
		policy           *string
		continueTo       int64
		want             []int64
	}
	cases(t, map[string]test{
		"no gap":                 {false, false, new("compact"), 99, []int64{0, 1, 2}},
		"gap":                    {true, false, nil, 99, []int64{0, 2, 3, 4}},
		"the range ends before":  {true, false, nil, 3, []int64{0, 2}},
		"the range ends after":   {true, false, nil, 4, []int64{0, 2, 3}},
		"index":                  {true, true, new("compact,delete"), 99, []int64{3, 4}},
		"index, unknown policy":  {true, true, nil, 99, []int64{3, 4}},
		"index, never compacted": {false, true, new("delete"), 99, nil},
	}, func(t *testing.T, b *fakeBroker, c test) {
		b.write(-1, 1, 1, 1, 1)
		b.cleanupPolicy = c.policy
		if c.indexed {
			b.ranges = []protocol.OffsetRange{}
		}
		p := b.open()[0]
		b.change(func() {
			b.write(-1, 1, 1, 1)
			if c.removes {
				b.batches = slices.Delete(b.batches, 1, 2)
			}
		})
		q := everything(p)
		q.Keys, q.ContinueTo = [][]byte{{1}}, c.continueTo
		wantBatches(t, p, q, c.want...)
		wantOmissions(t, p)
	})
}

func TestSearchOfAnEndlessLogEnds(t *testing.T) {
	cases(t, map[string]int64{"writes": 0, "writes and compaction": 1}, func(t *testing.T, b *fakeBroker, gap int64) {
		b.end = 1
		b.write(-1, 1, 1)
		b.onFetch = func(*kmsg.FetchResponse) {
			b.end += gap
			b.write(-1, 1, 1)
		}
		p := b.open()[0]
		q := everything(p)
		q.ContinueTo = math.MaxInt64
		got := must.Value(read(p, q))
		end := p.Info().End
		if gap > 0 {
			wantOmissions(t, p, fmt.Sprintf("compacted %d -1", end))
		} else {
			wantOmissions(t, p)
			if !slices.Equal(got, sequence(end)[1:]) || end == 2 {
				t.Errorf("got %v up to %d", got, end)
			}
		}
	})
}

func TestCostOfATimeRangeOnKafka(t *testing.T) {
	type test struct {
		lateness   *time.Duration
		appendTime bool
		future     bool
		stops      bool
	}
	cases(t, map[string]test{
		"default":          {},
		"maximum lateness": {lateness: new(time.Minute), stops: true},
		"LogAppendTime":    {appendTime: true},
		"wrong clock":      {lateness: new(time.Minute), future: true},
	}, func(t *testing.T, b *fakeBroker, c test) {
		b.appendTime = c.appendTime
		if c.future {
			b.write(-1, 40<<10, time.Now().AddDate(1, 0, 0).UnixMilli())
		}
		for i := range int64(1000) {
			b.write(-1, 40<<10, i*10_000)
		}
		p, announced := b.open()[0], int64(0)
		p.cluster.MaxLateness = c.lateness
		p.cluster.OnLargeScan(func(bytes int64) { announced = bytes })
		q := since(p, 100_000)
		q.Latest = 200_000
		got := must.Value(read(p, q))
		if c.stops {
			wantOmissions(t, p, "max-lateness 28 1000")
		} else {
			wantOmissions(t, p)
		}
		if bytes := q.Usage.LogBytes.Load(); !slices.Contains(got, 26) || (bytes < 1<<20) != c.stops ||
			(announced == 0) != c.stops || !c.stops && announced < bytes*9/10 {
			t.Errorf("got %d batches in %d bytes; %d were announced", len(got), bytes, announced)
		}
	})
}

func TestMarkerDoesNotEndATimeRange(t *testing.T) {
	simulate(t, func(t *testing.T, b *fakeBroker) {
		b.write(7, 100<<10, 10)
		b.append(must.Value(record.EndTxnMarker(b.options(7), 99, record.EndTxn{Commit: true})))
		b.write(-1, 100<<10, 20, 99, 99, 99, 99)
		p := b.open()[0]
		q := since(p, 1)
		q.Latest, p.cluster.MaxLateness = 50, new(time.Duration)
		if got := must.Value(read(p, q)); !slices.Contains(got, 2) || slices.Contains(got, 6) {
			t.Errorf("got %v", got)
		}
	})
}

func TestIdleLogIsNotScannedWithOldListOffsets(t *testing.T) {
	simulate(t, func(t *testing.T, b *fakeBroker) {
		b.versions = kversion.V2_1_0()
		b.write(-1, 1, sequence(100)...)
		p := b.open()[0]
		wantBatches(t, p, since(p, 500), 99)
	})
}

func TestLookupsFetchOnlyAsFarAheadAsMemoryAllows(t *testing.T) {
	simulate(t, func(t *testing.T, b *fakeBroker) {
		b.partitions = 300
		b.write(-1, 1000, 1, 1)
		var lookups []*inspect.ClusterLookup
		for _, p := range b.open() {
			lookups = append(lookups, inspect.StartLookup(p.target(), p, inspect.Query{Edge: inspect.Latest}))
		}
		b.change(func() {
			if b.fetchedBytes > 0 {
				t.Errorf("%d bytes were fetched outside the read-ahead", b.fetchedBytes)
			}
		})
		defer within(t, 10*roundTrip)()
		for _, l := range lookups {
			if f := must.Value(l.Finish(func(int64) {})); f.Record.Offset != 1 {
				t.Fatalf("got %+v", f.Record)
			}
		}
	})
}

func TestBackwardSearchesShareTheirRequests(t *testing.T) {
	simulate(t, func(t *testing.T, b *fakeBroker) {
		b.partitions = 200
		b.write(-1, 1, sequence(1000)...)
		var tails []*inspect.Tail
		for _, p := range b.open() {
			o := inspect.CatOptions{Conditions: inspect.Conditions{WholeKey: inspect.NewStoredKeyTerm([]byte("absent"))}}
			tails = append(tails, inspect.NewTail(nil, p.target(), commitlog.Config{}, o, nil, 1))
		}
		defer within(t, 30*roundTrip)()
		inspect.FindNewest(tails...)
	})
}

// recorder is a [Subscriber] that collects the offsets of batches.
type recorder struct {
	offsets []int64
	err     error
}

func (*recorder) Start(kafka.TopicPartition) (int64, bool) { return 0, true }
func (*recorder) Announce(target.Target, int64, int64)     {}
func (*recorder) CaughtUp()                                {}
func (r *recorder) Fail(_ target.Target, err error)        { r.err = err }

func (r *recorder) Read(t target.Target, from, to int64) error {
	return scan.Batches(scan.FromSource(t.Source), scan.Options{Range: scan.Range{FromOffset: &from, ToOffset: &to}},
		func(h *record.Header, _ []byte) error {
			r.offsets = append(r.offsets, h.BaseOffset)
			return nil
		})
}

func TestFollowThroughFaults(t *testing.T) {
	simulate(t, func(t *testing.T, b *fakeBroker) {
		b.write(-1, 40<<10, 1, 1, 1)
		p := b.open()[0]
		b.change(func() { b.onFetch = func(*kmsg.FetchResponse) { b.leader, b.onFetch = -1, nil } })
		for i, step := range []func(){
			func() { b.leader, b.epoch, b.epochEnd = 0, 1, 3; b.write(-1, 1, 1) },
			func() { b.epoch, b.epochEnd, b.end, b.batches = 2, 2, 2, b.batches[:2]; b.write(-1, 1, 1, 1, 1) },
			func() { b.end, b.batches = 4, b.batches[:4] },
			func() { b.write(-1, 1, 1, 1, 1); b.start = 6 },
			func() { b.topicID[0]++ },
		} {
			time.AfterFunc(time.Duration(i+1)*90*time.Second, func() { b.change(step) })
		}
		var r recorder
		p.cluster.Follow([]target.Target{p.target()}, false, &r)
		if !slices.Equal(r.offsets, []int64{0, 1, 2, 3, 2, 3, 4, 6}) || !errors.Is(r.err, ErrRecreated) {
			t.Errorf("got %+v", r)
		}
		wantOmissions(t, p, "gap 2 4", "gap 4 5", "gap 4 6", "unreadable 7 -1")
	})
}

func TestFollowOutlastsTheFailureOfAnotherRead(t *testing.T) {
	simulate(t, func(t *testing.T, b *fakeBroker) {
		b.write(-1, 1, 1)
		p := b.open()[0]
		time.AfterFunc(time.Second, func() {
			b.change(func() { b.leader = -1 })
			if _, err := read(p, everything(p)); !errors.Is(err, ErrTimeout) {
				t.Errorf("got %v", err)
			}
			b.change(func() { b.leader = 0; b.write(-1, 1, 1) })
			time.AfterFunc(10*time.Second, p.cluster.Cancel)
		})
		var r recorder
		p.cluster.Follow([]target.Target{p.target()}, false, &r)
		if !slices.Equal(r.offsets, []int64{0, 1}) {
			t.Errorf("got %+v", r)
		}
		wantOmissions(t, p, "unreadable 0 1")
	})
}
