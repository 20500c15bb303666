//go:build linux && (oracle || long)

package bench

import (
	"math/rand/v2"
	"time"
)

// hour is the traffic that a shaped log holds, in ms from base on.
const (
	minute = int64(time.Minute / time.Millisecond)
	hour   = 60 * minute
)

// shape is a row of the tables of lookups: a log, and what is asked of it. The zero value has rising timestamps in one
// segment, in batches of 1 KiB.
type shape struct {
	name string
	// skew is how far the clock of batch i of n is ahead, in ms.
	skew         func(i, n int64, rng *rand.Rand) int64
	records      int  // of a batch, at about 200 bytes each
	zstd         bool // batches of 1 000 records of 1 000 bytes, compressed
	segmentBytes int32
	indexBytes   int32 // index.interval.bytes
	aborts       aborts
	deleteFirst  bool // DeleteRecords removes the first batch
	fetch        bool // a read_committed fetch at the result takes the place of the lookup
}

// aborts says which transactions a log has. All are aborted.
type aborts int

const (
	noAborts     aborts = iota
	shortAborts         // of three batches each
	oneLongAbort        // the same, inside one that lasts from the first batch to the last
)

var shapes = []shape{
	{name: "rising timestamps"},
	{name: "batches up to 5 minutes late", skew: late},
	{name: "fast clock", skew: fastClock},
	{name: "replay", skew: replay},
	{name: "backfill at the end", skew: backfill},
	{name: "first batch 59 minutes ahead", skew: firstAhead},
	{name: "that batch deleted", skew: firstAhead, deleteFirst: true},
	{name: "`index.interval.bytes` of 1 MiB", indexBytes: 1 << 20},
	{name: "zstd batches of 110 KB", zstd: true},
	{name: "segments of 96 KiB", segmentBytes: 96 << 10},
	{name: "aborted transactions", aborts: shortAborts},
	{name: "`read_committed` fetch among them", aborts: shortAborts, fetch: true},
	{name: "that fetch inside a long transaction", aborts: oneLongAbort, fetch: true},
}

func late(_, _ int64, rng *rand.Rand) int64 { return -rng.Int64N(5 * minute) }

// tiedAndLate imitates a busy partition. Of every four batches, the first is the newest, two have the same timestamps,
// and the last is late.
func tiedAndLate(i, n int64, _ *rand.Rand) int64 {
	skew := (i-i%4)*hour/n - i*hour/n
	if i%4 == 3 {
		skew -= 5
	}
	return skew
}

// fastClock puts the first batch of each minute ten minutes ahead.
func fastClock(i, n int64, _ *rand.Rand) int64 {
	if i == 0 || i*60/n != (i-1)*60/n {
		return 10 * minute
	}
	return 0
}

// replay has yesterday's records between a thousandth of live ones at each end.
func replay(i, n int64, _ *rand.Rand) int64 {
	if live := max(1, n/1000); i < live || i >= n-live {
		return 0
	}
	return -24 * hour
}

// backfill has the whole hour in the first tenth of the log, and yesterday's records in the rest.
func backfill(i, n int64, _ *rand.Rand) int64 {
	if live := max(2, n/10); i < live {
		return i*hour/(live-1) - i*hour/n
	}
	return -24 * hour
}

// bursts has about that many bursts, each with its own rate, and pauses of ten minutes on average between them.
func bursts(count int64) func(i, n int64, rng *rand.Rand) int64 {
	var now, stepMs float64
	return func(i, n int64, rng *rand.Rand) int64 {
		if i == 0 {
			now, stepMs = 0, 1
		} else if rng.Int64N(max(n/count, 1)) == 0 {
			now, stepMs = now+rng.ExpFloat64()*float64(10*minute), 0.2+10*rng.Float64()
		}
		now += stepMs
		return int64(now) - i*hour/n
	}
}

func firstAhead(i, _ int64, _ *rand.Rand) int64 {
	if i == 0 {
		return 59 * minute
	}
	return 0
}
