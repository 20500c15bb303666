package replica

import (
	"maps"
	"testing"
	"time"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/logview"
)

func TestWhichGapsMayHideAnExpiry(t *testing.T) {
	const day = 24 * time.Hour
	type bounds = commitlog.ExpiryBounds
	now, expired := time.UnixMilli(baseTime), bounds{Expired: 11}
	for name, c := range map[string]struct {
		follower catchUp
		leader   bounds
		age      time.Duration
		want     bool
	}{
		"the leader has waited":        {catchUp{}, bounds{Expired: 10, Unknown: 10}, 3 * day, false},
		"expired soon":                 {catchUp{currentAt: now}, expired, 0, true},
		"leader restarted, brief":      {catchUp{}, bounds{Unknown: 11}, time.Hour, false},
		"leader restarted, long":       {catchUp{}, bounds{Unknown: 11}, day, true},
		"Kafka, brief":                 {catchUp{}, unreportedExpiry, time.Hour, false},
		"Kafka, long":                  {catchUp{currentAt: now.Add(-day)}, unreportedExpiry, day, true},
		"Kafka, old timestamps":        {catchUp{currentAt: now.Add(-time.Hour)}, unreportedExpiry, 3 * day, false},
		"copy":                         {catchUp{copying: true, startBounds: expired}, expired, 3 * day, false},
		"expired during a copy":        {catchUp{copying: true, currentAt: now}, expired, 0, true},
		"copy from Kafka":              {catchUp{true, unreportedExpiry, now}, unreportedExpiry, 3 * day, false},
		"copy from Kafka after a stop": {catchUp{true, unreportedExpiry, now.Add(-day)}, unreportedExpiry, day, true},
	} {
		gap := fetchedGap{from: 10, leader: c.leader, now: now, age: c.age, retentionMs: day.Milliseconds()}
		if got := c.follower.mayMissExpiry(gap); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

// absentDuringCompaction returns broker 2 after an absence in which the others have removed their second segment. Like
// Kafka, the leaders of a testCluster report no expiry bounds.
func absentDuringCompaction(t *testing.T, absence time.Duration) (*testCluster, *node) {
	w := newTestCluster(t, 1)
	for _, n := range w.nodes {
		cfg := n.p.log.Config()
		cfg.CleanupPolicy = commitlog.CleanupCompact
		n.p.log.UpdateConfig(cfg)
	}
	for _, followers := range [][]int32{{1, 2}, {1}, {1}} {
		w.leader().write(9, 9, 9, 9)
		w.run(followers...)
		w.must(w.nodes[0].p.log.Roll())
		w.must(w.nodes[1].p.log.Roll())
	}
	for _, n := range w.nodes[:2] {
		held, err := n.p.log.Snapshot(logview.All)
		w.must(err)
		empty := &logview.ReplacementWriter{Log: n.p.log, BufferBytes: 1}
		w.must(empty.Open(held.Segments[1].BaseOffset()))
		w.must(empty.Finish())
		w.must(n.p.log.Commit(logview.Edit{Old: held.Segments[1:2], New: empty.Done}))
		held.Release()
	}
	w.pass(absence)
	return w, w.nodes[2]
}

func TestOnlyALongAbsenceCausesAResync(t *testing.T) {
	for absence, want := range map[time.Duration]bool{time.Hour: false, 48 * time.Hour: true} {
		w, n := absentDuringCompaction(t, absence)
		original := n.p.log
		w.run(1, 2)
		if resynced := n.p.log != original; resynced != want || len(w.partition.ISR) != 3 {
			t.Errorf("after %v: resynced %v, ISR %v", absence, resynced, w.partition.ISR)
		}
	}
}

func TestResyncKeepsTheLogUntilTheCopyIsComplete(t *testing.T) {
	w, n := absentDuringCompaction(t, 48*time.Hour)
	original, before := n.p.log, n.batches(0)
	for round := 0; n.p.log == original; round++ {
		if w.leader().propose(); round == 30 || len(w.partition.ISR) == 3 || !maps.Equal(n.batches(0), before) {
			t.Fatalf("round %d: the log ends at %d, and the ISR is %v", round, n.p.log.EndOffset(), w.partition.ISR)
		}
		if round == 3 {
			w.elect(1, 0, 1)
			w.run(0)
		}
		n.fetch()
	}
	if w.partition.Leader != 1 || n.p.HighWatermark() != w.leader().p.log.EndOffset() {
		t.Errorf("the copy of broker %d ends at %d", w.partition.Leader, n.p.HighWatermark())
	}
}

func TestDeleteRecordsDoesNotWaitForAResync(t *testing.T) {
	for _, before := range []int64{9, 36, 72} { // the follower's log ends at 36
		w, n := absentDuringCompaction(t, 48*time.Hour)
		l, original := w.leader(), n.p.log
		cfg := l.p.log.Config()
		cfg.CleanupPolicy |= commitlog.CleanupDelete
		l.p.log.UpdateConfig(cfg)
		for range 12 { // each segment takes at least one fetch
			l.write(9)
			w.must(l.p.log.Roll())
		}
		w.run(1)
		state := n.fetcher().partitions[n.p]
		for round := 0; state.resync == nil || state.resync.Log().EndOffset() < before; round++ {
			if n.fetch(); round == 30 {
				t.Fatalf("no copy has reached offset %d", before)
			}
		}
		w.must(l.deleteRecords(before))
		for range 8 {
			w.pass(time.Second)
			w.nodes[1].fetch()
			n.fetch()
		}
		if got, err := l.p.LowWatermark(); err != nil || got != before || n.p.log != original {
			t.Errorf("low watermark %d, want %d before the log is replaced: %v", got, before, err)
		}
		if w.run(1, 2); len(w.partition.ISR) != 3 || n.p.log.StartOffset() != before {
			t.Errorf("the ISR is %v, and the follower starts at %d, want %d", w.partition.ISR, n.p.log.StartOffset(), before)
		}
	}
}
