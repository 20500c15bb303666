//go:build long

package commitlog_test

import (
	"math/rand/v2"
	"testing"

	"tidemark/internal/storage/commitlog"
	"tidemark/test/harness/trial"
)

// The counts include the manifest. Half of the lookups know the largest timestamp of the segment before.
func TestColdLookupCostsFewRequests(t *testing.T) {
	for _, shape := range virtualShapes {
		t.Run(shape.name, func(t *testing.T) {
			rng := rand.New(rand.NewPCG(trial.Seed(t), 1))
			v := newVirtualSegment(t, gib, shape.batchBytes, shape.interval, shape.clock(rng))
			l := openVirtual(t, v, virtualBase)
			var most, sum [2]int64
			over := 0
			rounds := 40 * trial.Scale(t)
			for round := range rounds {
				l.earlier = int64(round%2) * (virtualStart - 1)
				ts := v.running[rng.IntN(len(v.running))] + rng.Int64N(2) - 1
				if round%4 < 2 {
					ts = virtualStart + rng.Int64N(v.described.MaxTimestamp-virtualStart)
				}
				requests, bytes := l.cost(t, func(tiers commitlog.TieredLog) { wantResult(t, tiers, ts, v.answer(ts, 0)) })
				most, sum = [2]int64{max(most[0], requests), max(most[1], bytes)}, [2]int64{sum[0] + requests, sum[1] + bytes}
				if requests > 6 || bytes > 1_000_000 {
					over++
				}
			}
			t.Logf("%.1f requests and %d bytes on average, at most %d and %d; %d of %d above 6 requests or 1 MB",
				float64(sum[0])/float64(rounds), sum[1]/int64(rounds), most[0], most[1], over, rounds)
			if most[0] > shape.requests || most[1] > shape.bytes {
				t.Errorf("want at most %d requests and %d bytes", shape.requests, shape.bytes)
			}
		})
	}
}
