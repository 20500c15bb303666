package commitlog

import (
	"testing"

	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

func TestLogThatEndsBeforeItsStartOffset(t *testing.T) {
	stopped := stoppedReplica(t)
	for name, c := range map[string]struct {
		replicated, lost bool
		checkpoint       int64
		want             [3]int64 // the first base offset, and the log start and end offset
	}{
		"single node":                  {false, false, 20, [3]int64{20, 20, 20}},
		"single node, at the end":      {false, false, 15, [3]int64{0, 15, 15}},
		"single node without segments": {false, true, 20, [3]int64{20, 20, 20}},
		"replica":                      {true, false, 20, [3]int64{0, 0, 15}},
		"replica, at the end":          {true, false, 15, [3]int64{0, 0, 15}}, // the epochs do not confirm it
		"replica without segments":     {true, true, 20, [3]int64{0, 0, 0}},
	} {
		r := stopped.clone(t)
		r.replicated, r.start = c.replicated, c.checkpoint
		if c.lost {
			r.remove(layout.Log, 0, 4, 8, 12)
		}
		l := r.opened().log
		if got := [3]int64{l.FirstBaseOffset(), l.StartOffset(), l.EndOffset()}; got != c.want {
			t.Errorf("%s: offsets %v, want %v", name, got, c.want)
		}
		if l.StartOffset() == 20 && !c.lost && len(l.Epochs())+len(l.ActiveProducers()) > 0 {
			t.Errorf("%s: epochs %v and producers %v remain", name, l.Epochs(), l.ActiveProducers())
		}
	}
}

// Only a log that cannot fetch a record again, and had made it durable, must not reuse its offset.
func TestLogEndAfterACorruptLastBatch(t *testing.T) {
	stopped := stoppedReplica(t)
	corruptBatch(t, stopped.testLog, 12, 14, inRecord)
	stopped.remove(layout.Snapshot, 15)
	for name, c := range map[string]struct {
		o    Options
		want int64
	}{
		"clean stop":       {Options{LastRun: recovery.LastRun{Clean: true}}, 15},
		"flushed":          {Options{LastRun: recovery.LastRun{RecoveryPoint: 15}}, 15},
		"not flushed":      {Options{LastRun: recovery.LastRun{RecoveryPoint: 14}}, 14},
		"no checkpoint":    {Options{}, 14},
		"replica":          {Options{Kind: recovery.Replica, LastRun: recovery.LastRun{Clean: true, RecoveryPoint: 15}}, 14},
		"the only replica": {Options{Kind: recovery.OnlyReplica, LastRun: recovery.LastRun{RecoveryPoint: 15}}, 15},
		"metadata log":     {Options{Kind: recovery.MetadataLog, LastRun: recovery.LastRun{RecoveryPoint: 15}}, 14},
	} {
		c.o.FS, c.o.Dir, c.o.Topic, c.o.Config = stopped.clone(t).fs, testDir, "t", stopped.cfg
		l, err := Open(c.o)
		must.Succeed(t, err)
		if l.EndOffset() != c.want {
			t.Errorf("%s: log end offset %d, want %d", name, l.EndOffset(), c.want)
		}
	}
}

func TestRecoveryWithAnEmptyLastSegment(t *testing.T) {
	for name, c := range map[string]struct {
		base, recoveryPoint int64
		torn                int
		active, end         int64
	}{
		"after a roll":                  {15, 12, 0, 15, 15},
		"after a failed roll":           {13, 12, 0, 12, 15},
		"after a torn batch":            {15, 14, 5, 12, 14},
		"after a flushed batch is lost": {15, 14, 100, 15, 15},
	} {
		t.Run(name, func(t *testing.T) {
			r := stoppedReplica(t)
			r.replicated = false
			r.crashedAt(c.recoveryPoint)
			r.shorten(segmentPath(12, layout.Log), c.torn)
			must.Succeed(t, vfs.WriteFileAtomic(r.mem, segmentPath(c.base, layout.Log), nil))
			l := r.opened().log
			lost := c.torn > len(leaderBatch(t, 14))
			if _, corrupt := l.FirstCorruption(); l.ActiveBaseOffset() != c.active || l.EndOffset() != c.end || corrupt != lost {
				t.Fatalf("active segment %d, log end offset %d, damaged %v", l.ActiveBaseOffset(), l.EndOffset(), corrupt)
			}
			if !lost {
				must.Succeed(t, r.fetchTo(16))
				r.wantState(newReplica(t, 16).state())
			}
		})
	}
}

// The roll wrote the last entry of the time index, which may not be durable although all records are.
func TestIndexesAreRebuiltIfTheirSegmentEndsAtTheRecoveryPoint(t *testing.T) {
	for recoveryPoint, want := range map[int64]int64{12: 1, 13: 0} {
		r := stoppedReplica(t)
		r.crashedAt(recoveryPoint)
		l := r.opened().log
		_, err := l.view.Load().segments[2].LargestTimestamp()
		if got := l.env.Metrics.IndexesRebuilt.Load(); got != want || err != nil {
			t.Errorf("recovery point %d: %d rebuilds, %v, want %d", recoveryPoint, got, err, want)
		}
	}
}

func TestHighWatermarkBeginsAtTheLogStart(t *testing.T) {
	r := stoppedReplica(t)
	l, err := Open(Options{FS: r.fs, Dir: testDir, Topic: "t", Config: r.cfg,
		LastRun: recovery.LastRun{Clean: true, StartOffset: 5}})
	must.Succeed(t, err)
	if l.highWatermark.Load() != 5 {
		t.Errorf("high watermark %d, want 5", l.highWatermark.Load())
	}
}

func TestTruncateAtAMissingSegmentCountsAsATruncation(t *testing.T) {
	r := stoppedReplica(t)
	r.remove(layout.Log, 4)
	must.Succeed(t, r.opened().log.truncateAtHole())
	if to, _ := r.log.TruncatedTo(); to != 4 {
		t.Errorf("truncated to %d, want 4", to)
	}
}

func TestRecoveredSegmentGrowsPastASuccessorThatWasSetAside(t *testing.T) {
	r := stoppedReplica(t)
	r.crashedAt(12)
	r.shorten(segmentPath(12, layout.Log), 5)
	must.Succeed(t, vfs.WriteFileAtomic(r.mem, segmentPath(15, layout.Log), leaderBatch(t, 15)[:30]))
	must.Succeed(t, r.opened().fetchTo(16))
	r.wantState(newReplica(t, 16).state())
}

func TestRecoveryKeepsBatchesWithoutALeaderEpoch(t *testing.T) {
	r := newReplica(t, 0)
	replicate(t, r.log, legacyMessage(0), fetched(1, 1, -1))
	if l := r.clone(t).opened().log; l.EndOffset() != 2 || len(l.Epochs()) > 0 {
		t.Errorf("log end offset %d, epochs %v", l.EndOffset(), l.Epochs())
	}
}

// The snapshot at offset 15 has outlasted a record that was never flushed.
func TestTieredLogEndsAtItsLastRecordAfterACrash(t *testing.T) {
	r := stoppedReplica(t)
	r.replicated, r.cfg.RemoteStorageEnable = false, true
	r.crashedAt(12)
	r.shorten(segmentPath(12, layout.Log), 5)
	if end := r.opened().log.EndOffset(); end != 14 {
		t.Errorf("log end offset %d, want 14", end)
	}
}

// A truncation to the leader's log end offset would otherwise leave a gap in place of that batch.
func TestRaisedBaseOffsetWithoutARecoveryPoint(t *testing.T) {
	for _, c := range []struct{ clean, roll bool }{{false, true}, {false, false}, {true, false}} {
		r := newReplica(t, 13)
		r.configure(func(c *Config) { c.CleanupPolicy = CleanupCompact })
		if c.roll {
			must.Succeed(t, r.log.Roll())
		}
		must.Succeed(t, r.close())
		r.clean, r.point = c.clean, 0
		must.Succeed(t, r.mem.FlipBit(segmentPath(12, layout.Log), 4, 7))
		must.Succeed(t, r.opened().log.TruncateReplica(13, false))
		if end := r.log.EndOffset(); end != 12 && len(r.log.CorruptRanges()) == 0 {
			t.Errorf("%+v: the log lacks offset 12, but ends at %d and counts as intact", c, end)
		}
	}
}

func TestGapBeforeTheLastBatchStaysIfTheShutdownSnapshotConfirmsIt(t *testing.T) {
	r := newReplica(t, 13)
	r.configure(func(c *Config) { c.CleanupPolicy = CleanupCompact })
	must.Value(r.log.AppendAsFollower(leaderBatch(t, 20)))
	must.Succeed(t, r.close())
	r.point, r.highWatermark = 0, 0
	if end := r.opened().log.EndOffset(); end != 21 {
		t.Errorf("log end offset %d, want 21", end)
	}
}
