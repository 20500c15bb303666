package commitlog

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/segment"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// stoppedSole is like stoppedReplica for a partition's only replica. Its segments were last written an hour apart.
func stoppedSole(t *testing.T, inCluster bool, policy CleanupPolicy) *replicaLog {
	r := stoppedReplica(t)
	r.sole, r.replicated, r.cfg.CleanupPolicy, r.highWatermark = true, inCluster, policy, 15
	for base := int64(0); base < 15; base += 4 {
		must.Succeed(t, r.mem.Chtimes(segmentPath(base, layout.Log), r.clock().Add(time.Duration(base-15)*time.Hour)))
	}
	for _, s := range r.opened().log.currentSegments()[:3] {
		must.Value(s.LargestTimestamp())
		r.log.seals.Add(s)
	}
	must.Succeed(t, r.close())
	return r
}

func (r *replicaLog) removeSegments(bases ...int64) {
	for name := range files(r.t, r.mem, testDir) {
		if base, _, numbered := layout.ParseFile(name); numbered && slices.Contains(bases, base) {
			must.Succeed(r.t, r.mem.Remove(testDir+"/"+name))
		}
	}
}

// missingOffsets returns what a tool finds in the files.
func (r *replicaLog) missingOffsets() string {
	known := dataloss.Log{Clean: r.clean, RecoveryPoint: r.point, HighWatermark: r.highWatermark, StartOffset: r.start}
	return selfheal.FormatSpans(must.Value(MissingRanges(Options{FS: r.mem, Dir: testDir, Config: r.cfg,
		Kind: recovery.OnlyReplica},
		known)))
}

// unreadableOffsets returns the offsets at which a consumer stops.
func (r *replicaLog) unreadableOffsets() string {
	var spans []selfheal.OffsetSpan
	for offset := range int64(15) {
		s, err := r.log.Read(max(offset, r.log.StartOffset()), ReadOptions{MaxBytes: 1000, UpTo: 15})
		s.Release()
		if errors.Is(err, ErrCorruptMessage) {
			spans = append(spans, selfheal.OffsetSpan{First: offset, Last: offset})
		} else {
			must.Succeed(r.t, err)
		}
	}
	return selfheal.FormatSpans(mergeSpans(spans))
}

func eachSole(t *testing.T, test func(t *testing.T, stopped *replicaLog)) {
	for i := range 8 {
		inCluster, policy, clean := i&1 != 0, []CleanupPolicy{CleanupDelete, CleanupCompact}[i>>1&1], i&4 != 0
		t.Run(fmt.Sprintf("cluster %t, %v, clean %t", inCluster, policy, clean), func(t *testing.T) {
			r := stoppedSole(t, inCluster, policy)
			r.clean = clean
			test(t, r)
		})
	}
}

func TestOnlyReplicaDoesNotHideMissingSegments(t *testing.T) {
	eachSole(t, func(t *testing.T, stopped *replicaLog) {
		for want, bases := range map[string][]int64{"0-3": {0}, "0-7": {0, 4}, "4-7": {4}, "4-11": {4, 8}, "12-14": {12},
			"8-14": {8, 12}, "4-7,12-14": {4, 12}, "0-14": {0, 4, 8, 12}} {
			r := stopped.clone(t)
			r.removeSegments(bases...)
			for restarts := range 2 {
				if found, unreadable := r.missingOffsets(), r.opened().unreadableOffsets(); found != want || unreadable != want {
					t.Fatalf("after %d restarts, a tool finds %q, and reads fail at %q; want %q", restarts, found, unreadable, want)
				}
				must.Succeed(t, r.close())
			}
			restored := r.clone(t)
			for _, base := range bases {
				name := segmentPath(base, layout.Log)
				must.Succeed(t, vfs.WriteFileAtomic(restored.mem, name, must.Value(vfs.ReadFile(stopped.mem, name))))
			}
			if rows, err := readAll(restored.opened().log); len(rows) != 15 || err != nil || restored.marks() != nil {
				t.Errorf("%s put back: %d records, %v, marks %v", want, len(rows), err, restored.marks())
			}
			accept := selfheal.LossConsent{Approve: func(*selfheal.LossReport) error { return nil }}
			must.Value(r.opened().log.Restorer().AcceptLoss(t.Context(), nil, accept, nil))
			for range 2 {
				if got := r.unreadableOffsets() + r.missingOffsets(); got != "" || r.log.EndOffset() != 15 || r.marks() != nil {
					t.Errorf("%s accepted: %q is missing, the log ends at %d, marks %v", want, got, r.log.EndOffset(), r.marks())
				}
				must.Succeed(t, r.close())
				r.opened()
			}
		}
	})
}

// Without a sync of each append, a power loss explains the missing records.
func TestHighWatermarkProvesTheEndOfASyncedLogAfterACrash(t *testing.T) {
	for flushMessages, want := range map[int64]int64{1: 15, 1000: 12} {
		r := stoppedSole(t, false, CleanupDelete)
		r.clean, r.point, r.cfg.FlushMessages = false, 8, flushMessages
		r.removeSegments(12)
		if l := r.opened().log; l.EndOffset() != want || l.HasHoles() != (want == 15) {
			t.Errorf("flush.messages=%d: the log ends at %d, with the holes %v", flushMessages, l.EndOffset(), l.Holes())
		}
	}
}

// Truncating such a batch would keep it from being repaired in place, and a crash during that recovery would let the
// log reuse its offsets.
func TestCorruptLastBatchBelowTheHighWatermarkOfASyncedLogStays(t *testing.T) {
	r := stoppedSole(t, false, CleanupDelete)
	r.clean, r.point, r.cfg.FlushMessages = false, 8, 1
	corruptBatch(t, r.testLog, 12, 14, inRecord)
	r.mem.SyncAll()
	size := r.logSize(12)
	interrupted := r.crashesDuring(func() { r.opened() })
	for i, after := range interrupted {
		after.opened()
		if end, unreadable := after.log.EndOffset(), after.unreadableOffsets(); end != 15 || unreadable != "14-14" {
			t.Fatalf("after crash %d, the log ends at %d, and reads fail at %q", i, end, unreadable)
		}
		must.Succeed(t, after.close())
	}
	if len(interrupted) == 0 || r.logSize(12) != size || r.log.HasHoles() {
		t.Errorf("%d crashes; %d of %d bytes are left, with the holes %v", len(interrupted), r.logSize(12), size,
			r.log.Holes())
	}
}

// Kafka writes no verification records, so only the indexes show that the segment existed.
func TestIndexesProveThatASegmentOfTheOnlyReplicaIsMissing(t *testing.T) {
	r := stoppedSole(t, false, CleanupDelete)
	r.remove(layout.Log, 4)
	must.Succeed(t, r.mem.Remove(testDir+"/"+verification.File))
	if got := r.opened().unreadableOffsets(); got != "4-7" {
		t.Errorf("reads fail at %q", got)
	}
}

func TestOnlyReplicaRaisesNoFalseAlarm(t *testing.T) {
	eachSole(t, func(t *testing.T, stopped *replicaLog) {
		cutTail := func(base, last int64) func(*replicaLog) {
			return func(r *replicaLog) {
				r.shorten(segmentPath(base, layout.Log), len(leaderBatch(t, last)))
				size := must.Value(r.mem.Stat(segmentPath(base, layout.Log))).Size()
				must.Succeed(t, vfs.WriteFileAtomic(r.mem, testDir+"/"+segment.CutName(base, size), leaderBatch(t, last)))
				r.remove(layout.OffsetIndex, base) // a repair does not keep the old indexes
				r.remove(layout.TimeIndex, base)
			}
		}
		changes := map[string]func(r *replicaLog){
			"a repair of a segment's end": cutTail(4, 7),
			"a repair of the log's end":   cutTail(12, 14),
			"deleted records":             func(r *replicaLog) { r.start = 9; r.removeSegments(0, 4) },
			"a wrong high watermark":      func(r *replicaLog) { r.highWatermark = 99 },
		}
		if stopped.cfg.CleanupPolicy.Compact() {
			changes["an interrupted compaction by Kafka"] = func(r *replicaLog) {
				merged := must.Value(r.mem.Stat(segmentPath(4, layout.Log)))
				must.Succeed(t, r.mem.Chtimes(segmentPath(0, layout.Log), merged.ModTime()))
				r.removeSegments(4)
			}
		} else if !stopped.clean {
			changes["renames that a power loss has reordered"] = func(r *replicaLog) {
				name := segmentPath(4, layout.Log)
				must.Succeed(t, r.mem.Rename(name, name+segment.DeletedSuffix))
			}
		}
		for name, change := range changes {
			r := stopped.clone(t)
			change(r)
			for restarts := range 2 {
				if got := r.missingOffsets() + r.opened().unreadableOffsets(); got != "" {
					t.Errorf("%s, %d restarts: offsets %s count as missing", name, restarts, got)
				}
				must.Succeed(t, r.close())
			}
		}
	})
}

func TestPowerLossOfTheOnlyReplicaLeavesNoHole(t *testing.T) {
	eachSole(t, func(t *testing.T, stopped *replicaLog) {
		r := stopped.clone(t).opened()
		r.mem.SyncAll()
		r.inject = func(op faultfs.Op, name string) error {
			for seed := uint64(0); (op == faultfs.SyncDir || op == faultfs.Rename) && seed < 4; seed++ {
				if after := r.afterPowerLoss(seed, 0.5).opened(); after.log.HasHoles() {
					t.Errorf("a power loss before %v of %s leaves the holes %v", op, name, after.log.Holes())
				}
			}
			return nil
		}
		r.log.o.ParallelSyncs = 1
		if r.cfg.CleanupPolicy.Compact() {
			must.Succeed(t, r.prepareCompaction()())
		} else {
			must.Succeed(t, r.fetchTo(22))
			r.configure(func(c *Config) { c.RetentionBytes = 300 })
			must.Value(r.log.DeleteOldSegments(r.clock()))
		}
		r.tick()
		r.inject = nil
	})
}

// The indexes of a rolled segment have reached the disk, but its batches have not.
func TestUnsyncedSegmentOfTheOnlyReplicaIsNoHole(t *testing.T) {
	eachSole(t, func(t *testing.T, stopped *replicaLog) {
		r := stopped.clone(t)
		r.clean, r.point = false, 4
		for _, name := range []string{verification.File, layout.ManifestFile} {
			_ = r.mem.Remove(testDir + "/" + name) // a single node has no manifest
		}
		r.shorten(segmentPath(4, layout.Log), int(r.logSize(4)))
		missing := r.missingOffsets()
		if holes := r.opened().log.Holes(); missing != "" || len(holes) > 0 {
			t.Errorf("offsets %q count as missing, and the holes are %v", missing, holes)
		}
	})
}

// The name of an unsynced segment's index has reached the disk, and so has that of the next segment, but not its own.
func TestIndexOfAnUnsyncedSegmentProvesNoHoleAtTheEnd(t *testing.T) {
	const manifest, seals = testDir + "/" + layout.ManifestFile, testDir + "/" + verification.File
	last := segmentPath(12, layout.Log)
	for name, c := range map[string]struct {
		change  func(r, stopped *replicaLog)
		wantEnd int64 // there is a hole unless it is 8
	}{
		"nothing else is left": {func(_, _ *replicaLog) {}, 8},
		"the manifest lists the earlier segments": {func(r, _ *replicaLog) {
			sizes := map[int64]int64{0: r.logSize(0), 4: r.logSize(4)}
			must.Succeed(t, dataloss.Manifest{Sizes: sizes}.Write(r.mem, testDir))
		}, 8},
		"a torn batch follows":       {func(r, stopped *replicaLog) { r.copyFile(stopped, last, 0, 62) }, 8},
		"batches follow":             {func(r, stopped *replicaLog) { r.copyFile(stopped, last, 0, -1) }, 15},
		"they follow a bad header":   {func(r, stopped *replicaLog) { r.copyFile(stopped, last, 20, -1) }, 15},
		"the manifest lists it":      {func(r, stopped *replicaLog) { r.copyFile(stopped, manifest, 0, -1) }, 12},
		"it has a seal":              {func(r, stopped *replicaLog) { r.copyFile(stopped, seals, 0, -1) }, 12},
		"the recovery point is past": {func(r, _ *replicaLog) { r.point = 12 }, 12},
		"each append was synced":     {func(r, _ *replicaLog) { r.cfg.FlushMessages = 1 }, 12},
	} {
		stopped := stoppedSole(t, true, CleanupDelete)
		r := stopped.clone(t)
		r.crashedAt(8)
		r.highWatermark, r.cfg.FlushMessages = 8, 1000
		r.remove(layout.Log, 8)
		must.Succeed(t, vfs.WriteFileAtomic(r.mem, last, make([]byte, 8192)))
		c.change(r, stopped)
		if l := r.opened().log; l.EndOffset() != c.wantEnd || l.HasHoles() != (c.wantEnd != 8) {
			t.Errorf("%s: the log ends at %d, with the holes %v", name, l.EndOffset(), l.Holes())
		}
		if c.wantEnd == 8 {
			must.Succeed(t, r.fetchTo(10), r.close())
			if rows, err := readAll(r.opened().log); len(rows) != 10 || err != nil {
				t.Errorf("%s: after two appends and a restart, the log has %d records: %v", name, len(rows), err)
			}
		}
	}
}

// copyFile copies a file from another log, with zeros before from, and from to on unless that is negative.
func (r *replicaLog) copyFile(source *replicaLog, name string, from, to int) {
	data := must.Value(vfs.ReadFile(source.mem, name))
	clear(data[:from])
	if to >= 0 {
		clear(data[to:])
	}
	must.Succeed(r.t, vfs.WriteFileAtomic(r.mem, name, data))
}

func (r *replicaLog) logSize(base int64) int64 {
	return must.Value(r.mem.Stat(segmentPath(base, layout.Log))).Size()
}

func (r *replicaLog) expectMissing(want string) {
	r.t.Helper()
	for restarts := range 2 {
		if found, unreadable := r.missingOffsets(), r.opened().unreadableOffsets(); found != want || unreadable != want {
			r.t.Errorf("after %d restarts, a tool finds %q, and reads fail at %q; want %q", restarts, found, unreadable, want)
		}
		must.Succeed(r.t, r.close())
	}
}

func TestCutFileDoesNotHideALaterShortening(t *testing.T) {
	for base, want := range map[int64]string{4: "4-7", 12: "12-14"} {
		stopped := stoppedSole(t, false, CleanupDelete)
		for _, pos := range []int64{0, stopped.logSize(base)} { // a copy by "log cut", and a torn tail
			r := stopped.clone(t)
			must.Succeed(t, vfs.WriteFileAtomic(r.mem, testDir+"/"+segment.CutName(base, pos), leaderBatch(t, base)))
			r.shorten(segmentPath(base, layout.Log), int(r.logSize(base)))
			r.remove(layout.OffsetIndex, base)
			r.remove(layout.TimeIndex, base)
			r.expectMissing(want)
		}
	}
}

func TestRepairedEndIsNoLossWithoutItsCutFile(t *testing.T) {
	eachSole(t, func(t *testing.T, r *replicaLog) {
		r.shorten(segmentPath(12, layout.Log), len(leaderBatch(t, 14)))
		must.Succeed(t, vfs.WriteFileAtomic(r.mem, testDir+"/"+layout.HoleMarkerName(14), []byte(layout.DiscardedHole)))
		r.expectMissing("")
	})
}

func TestOnlyReplicaDoesNotHideAShortenedSegment(t *testing.T) {
	eachSole(t, func(t *testing.T, stopped *replicaLog) {
		name := segmentPath(4, layout.Log)
		for want, kept := range map[string]int{"4-7": 0, "5-7": len(leaderBatch(t, 4))} {
			r := stopped.clone(t)
			r.shorten(name, int(r.logSize(4))-kept)
			r.expectMissing(want)
			intact := must.Value(vfs.ReadFile(stopped.mem, name))
			if r.cfg.CleanupPolicy.Compact() { // the gaps of compaction in the file that is put back are no holes
				intact = slices.Concat(leaderBatch(t, 4), leaderBatch(t, 6), leaderBatch(t, 7))
			}
			must.Succeed(t, vfs.WriteFileAtomic(r.mem, name, intact))
			r.expectMissing("")
		}
	})
}

func TestToolFindsTheLastSegmentOfATieredLogMissing(t *testing.T) {
	r := stoppedSole(t, false, CleanupDelete)
	r.removeSegments(0, 4, 8, 12)
	known := dataloss.Log{Clean: true, Tiered: true, RecoveryPoint: 15, HighWatermark: 15}
	o := Options{FS: r.mem, Dir: testDir, Config: r.cfg, Kind: recovery.OnlyReplica}
	missing := must.Value(MissingRanges(o, known))
	if got := selfheal.FormatSpans(missing); got != "12-14" {
		t.Errorf("a tool finds %q", got)
	}
}
