package commitlog_test

import (
	"math/rand/v2"
	"testing"

	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/test/harness/must"
)

const (
	gib    = 1 << 30
	minute = 60_000
	hour   = 60 * minute
)

// clock gives batch i of n its timestamp and its number of offsets.
type clock func(i, n int64) (ts, offsets int64)

// skewed is an hour of steady traffic whose clock is off by skew.
func skewed(skew func(i, n int64, rng *rand.Rand) int64) func(*rand.Rand) clock {
	return func(rng *rand.Rand) clock {
		return func(i, n int64) (int64, int64) { return virtualStart + i*hour/n + skew(i, n, rng), 10 }
	}
}

var steady = skewed(func(_, _ int64, _ *rand.Rand) int64 { return 0 })

// bursts has about that many bursts, each with its own rate and number of records in a batch, and pauses between them.
func bursts(count int64) func(*rand.Rand) clock {
	return func(rng *rand.Rand) clock {
		now, stepMs, offsets := float64(virtualStart), 1.0, int64(10)
		return func(_, n int64) (int64, int64) {
			if rng.Int64N(n/count) == 0 {
				now += rng.ExpFloat64() * 10 * minute
				stepMs, offsets = 0.2+10*rng.Float64(), 1+rng.Int64N(40)
			}
			now += stepMs
			return int64(now), offsets
		}
	}
}

func late(_, _ int64, rng *rand.Rand) int64 { return -rng.Int64N(5 * minute) }

func firstAhead(i, _ int64, _ *rand.Rand) int64 { return max(1-i, 0) * 59 * minute }

// A few long pauses defeat any guess from the ends of an index, so those logs have wider limits. The disordered logs
// are those of the benchmarks of lookups.
var virtualShapes = []struct {
	name                 string
	batchBytes, interval int
	clock                func(*rand.Rand) clock
	requests, bytes      int64
}{
	{"steady", 16 << 10, 4096, steady, 5, 550_000},
	{"bursts and pauses", 4 << 10, 4096, bursts(1000), 6, 1_000_000},
	{"fewer bursts", 4<<10 + 64, 4096, bursts(100), 8, 1_500_000},
	{"ten bursts", 4<<10 + 64, 4096, bursts(10), 10, 2_500_000},
	{"rising", 1 << 10, 4096, steady, 5, 550_000},
	{"late", 1 << 10, 4096, skewed(late), 6, 1_000_000},
	{"fast clock", 1 << 10, 4096, skewed(func(i, n int64, _ *rand.Rand) int64 {
		if i == 0 || i*60/n != (i-1)*60/n {
			return 10 * minute
		}
		return 0
	}), 6, 1_000_000},
	{"replay", 1 << 10, 4096, skewed(func(i, n int64, _ *rand.Rand) int64 {
		if i < n/1000 || i >= n-n/1000 {
			return 0
		}
		return -24 * hour
	}), 6, 1_000_000},
	{"first batch ahead", 1 << 10, 4096, skewed(firstAhead), 6, 1_000_000},
	{"batches of 110 KB", 110_000, 4096, steady, 6, 1_000_000},
	{"interval of 1 MiB", 1 << 10, 1 << 20, steady, 6, 1_500_000},
}

func wantResult(t *testing.T, tiers commitlog.TieredLog, ts, want int64) {
	t.Helper()
	if f, ok, err := tiers.OffsetForTime(ts, 1<<62, nil); err != nil || !ok || f.Offset != want {
		t.Fatalf("look up %d: %+v, %v, %v; want offset %d", ts, f, ok, err, want)
	}
}

// If the newest batch was deleted, no index says anything about the others.
func TestLookupInAnIndexGapReadsAhead(t *testing.T) {
	const logBytes = 64 << 20
	v := newVirtualSegment(t, logBytes, 1<<10, 4096, skewed(firstAhead)(nil))
	l, ts := openVirtual(t, v, v.offsets[1]), int64(virtualStart+hour/2)
	requests, bytes := l.cost(t, func(tiers commitlog.TieredLog) { wantResult(t, tiers, ts, v.answer(ts, 1)) })
	t.Logf("%d requests, %d bytes", requests, bytes)
	if requests > 40 || bytes > logBytes*4/5 {
		t.Errorf("%d requests and %d bytes to scan half of %d bytes", requests, bytes, logBytes)
	}
}

func TestLargestTimestampCostsFewRequests(t *testing.T) {
	v := newVirtualSegment(t, gib, 16<<10, 4096, steady(nil))
	l := openVirtual(t, v, virtualBase)
	l.earlier = virtualStart
	requests, bytes := l.cost(t, func(tiers commitlog.TieredLog) {
		if f, ok, err := tiers.MaxTimestamp(v.next()); err != nil || !ok || f.Offset != v.offsets[len(v.times)-1] {
			t.Errorf("%+v, %v, %v", f, ok, err)
		}
	})
	if requests > 4 || bytes > 300_000 {
		t.Errorf("%d requests and %d bytes", requests, bytes)
	}
}

// consume fetches from an offset on, and returns the bytes that it got.
func consume(t *testing.T, tiers commitlog.TieredLog, offset int64, fetches, maxBytes int) (got int64) {
	t.Helper()
	for range fetches {
		s, err := tiers.Read(offset, commitlog.ReadOptions{
			MaxBytes: maxBytes, MinOneBatch: true, UpTo: 1 << 62, Isolation: commitlog.ReadCommitted,
		})
		must.Succeed(t, err)
		data, err := s.Bytes()
		must.Succeed(t, err)
		for got += int64(len(data)); len(data) > 0; {
			h, _, rest, err := record.NextEntry(data)
			if err != nil || h.BaseOffset != offset {
				t.Fatalf("batch %d, %v; want %d", h.BaseOffset, err, offset)
			}
			offset, data = h.NextOffset(), rest
		}
	}
	return got
}

func TestFetchesDownloadWhatTheyReturn(t *testing.T) {
	const logBytes = 32 << 20
	for _, batchBytes := range []int{1 << 10, 16 << 10, 300_000} {
		v := newVirtualSegment(t, logBytes, batchBytes, 4096, steady(nil))
		l, got := openVirtual(t, v, virtualBase), int64(0)
		requests, bytes := l.cost(t, func(tiers commitlog.TieredLog) {
			got = consume(t, tiers, v.offsets[len(v.times)/2], 1, 1<<20)
		})
		t.Logf("batches of %d bytes, first fetch: %d requests, %d bytes for %d", batchBytes, requests, bytes, got)
		if requests > 4 || bytes > 1<<20+400_000 {
			t.Error("the first fetch costs too much")
		}
		requests, bytes = l.cost(t, func(tiers commitlog.TieredLog) { got = consume(t, tiers, virtualBase, 40, 1<<20) })
		t.Logf("batches of %d bytes, all in order: %d requests, %d bytes for %d", batchBytes, requests, bytes, got)
		if got != int64(v.described.SizeBytes) || requests > 25 || bytes > got+300_000 {
			t.Error("the consumer costs too much")
		}
	}
}
