package commitlog

import (
	"bytes"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// checkContinues checks that a recovered log is a prefix of the model, and that a consumer reaches a new record.
func (w *testLog) checkContinues() error {
	w.truncated(w.log.EndOffset())
	if _, err := w.append(record.None, -1, []row{{ts: w.nowMs, value: "new"}}); err != nil {
		return err
	}
	return w.check()
}

// newThreeSegments has the segments 0, 3 and 6, with three batches each, whose values repeat one character.
func newThreeSegments(t *testing.T, flushMessages int64, character string) *commitModel {
	m := newCommitModel(t, 0, flushMessages)
	for range 9 {
		_, err := m.append(record.None, 7, []row{{ts: m.nowMs, value: strings.Repeat(character, 1200)}})
		must.Succeed(t, err)
	}
	return m
}

func (m *commitModel) content(base int64) []byte {
	data, err := vfs.ReadFile(m.mem, segmentPath(base, layout.Log))
	must.Succeed(m.t, err)
	return data
}

func (m *commitModel) edit(base int64, change func([]byte) []byte) {
	must.Succeed(m.t, vfs.WriteFileAtomic(m.mem, segmentPath(base, layout.Log), change(m.content(base))))
}

func zeroSector(log []byte) []byte    { clear(log[1536:2048]); return log }
func dropLastBatch(log []byte) []byte { return log[:len(log)/3*2] }

func TestOnlyReplicaEndsAtATornWrite(t *testing.T) {
	for name, c := range map[string]struct {
		tear func([]byte) []byte
		end  int64
	}{
		"ends in a batch":      {func(log []byte) []byte { return log[:2048] }, 4},
		"ends in a header":     {func(log []byte) []byte { return log[:len(log)/3+5] }, 4},
		"ends after a batch":   {dropLastBatch, 5},
		"empty":                {func([]byte) []byte { return nil }, 3},
		"unwritten sector":     {zeroSector, 4},
		"outdated sector":      {func(log []byte) []byte { clear(log[len(log)/3 : 1536]); return log }, 4},
		"unwritten last bytes": {func(log []byte) []byte { clear(log[3584:]); return log }, 5},
	} {
		t.Run(name, func(t *testing.T) {
			m := newThreeSegments(t, math.MaxInt64, "x")
			m.kill()
			m.highWatermark = 9
			m.edit(3, c.tear)
			rest, random := m.content(6), rand.New(rand.NewPCG(1, 1))
			m.mem.SyncAll()
			for n, failed := int64(1), true; failed; n++ { // a second power loss interrupts the recovery
				first := m.crash(random, 0)
				fault := &faultfs.Nth{N: n, Sticky: true, Match: isSync}
				first.fs = faultfs.Wrap(first.mem, fault)
				_ = first.open()
				failed = fault.Fired()
				second := first.crash(random, 0.5)
				must.Succeed(t, second.open())
				kept, _ := vfs.ReadFile(second.mem, second.log.path(segment.CutName(6, 0)))
				if end := second.log.EndOffset(); end != c.end || !bytes.Equal(kept, rest) {
					t.Fatalf("sync %d: the log ends at %d, want %d; files:\n%v", n, end, c.end, second.mem)
				}
				must.Succeed(t, second.checkContinues())
			}
		})
	}
}

func isSync(op faultfs.Op, _ string) bool { return op == faultfs.Sync || op == faultfs.SyncDir }

// The values are zeros, so each batch has a sector that looks unwritten. No checkpoint shows that they were synced.
func TestFlippedBitTruncatesNothing(t *testing.T) {
	m := newThreeSegments(t, math.MaxInt64, "\x00")
	must.Succeed(t, m.log.Flush())
	size := int64(len(m.content(3)) / 3)
	for _, batch := range []int64{1, 2} {
		for pos := range int64(80) {
			after := m.crash(m.rng, 0)
			must.Succeed(t, after.mem.FlipBit(segmentPath(3, layout.Log), batch*size+pos, int(pos%8)))
			must.Succeed(t, after.open())
			if after.log.EndOffset() != 9 {
				t.Errorf("byte %d of batch %d: the log ends at %d", pos, batch, after.log.EndOffset())
			}
		}
	}
}

func TestOnlyReplicaKeepsWhatACrashCannotExplain(t *testing.T) {
	for name, change := range map[string]func(*commitModel){
		"below the recovery point": func(m *commitModel) { m.edit(3, zeroSector); m.point = 5 },
		"synced before a roll":     func(m *commitModel) { m.edit(3, zeroSector); m.cfg.FlushMessages = 1 },
		"below the high watermark": func(m *commitModel) {
			m.edit(6, zeroSector)
			m.cfg.FlushMessages, m.highWatermark = 1, 9
		},
		"compacted": func(m *commitModel) { m.edit(3, dropLastBatch); m.cfg.CleanupPolicy = CleanupCompact },
		"compacted under another config": func(m *commitModel) {
			m.edit(0, dropLastBatch)
			m.edit(3, func(log []byte) []byte { return log[len(log)/3:] })
		},
		"repaired": func(m *commitModel) {
			m.edit(3, dropLastBatch)
			m.nowMs++
			must.Succeed(t, vfs.WriteFileAtomic(m.mem, m.log.path(segment.CutName(3, int64(len(m.content(3))))), nil))
		},
	} {
		m := newThreeSegments(t, math.MaxInt64, "x")
		m.kill()
		change(m)
		m.launch()
		if m.log.EndOffset() != 9 {
			t.Errorf("%s: the log ends at %d", name, m.log.EndOffset())
		}
	}
}

// kafkaFiles returns the contents of the segments, their indexes and the producer snapshots.
func kafkaFiles(t *testing.T, fsys vfs.FS) map[string]string {
	entries, err := fsys.ReadDir(testDir)
	must.Succeed(t, err)
	files := map[string]string{}
	for _, e := range entries {
		if _, _, ok := layout.ParseFile(e.Name()); ok {
			data, err := vfs.ReadFile(fsys, testDir+"/"+e.Name())
			must.Succeed(t, err)
			files[e.Name()] = string(data)
		}
	}
	return files
}

func TestRestartAfterAFailedSyncMakesTheLogDurable(t *testing.T) {
	for _, flushMessages := range []int64{1, math.MaxInt64} {
		for n, failed := int64(1), true; failed; n++ { // a sync of the first restart fails too
			m := newThreeSegments(t, flushMessages, "x")
			if flushMessages == 1 { // a group commit leaves out the indexes and the snapshot
				m.tick()
				must.Succeed(t, m.log.Roll())
			}
			must.Succeed(t, m.mem.FailWriteBack(testDir, syscall.EIO))
			for name := range kafkaFiles(t, m.mem) { // the process sees each error
				f, err := m.mem.Open(testDir + "/" + name)
				must.Succeed(t, err)
				_, _ = f.Sync(), f.Close()
			}
			m.point = m.log.RecoveryPoint()
			m.kill()
			fault := &faultfs.Nth{N: n, Match: isSync}
			m.fs = faultfs.Wrap(m.mem, fault)
			if m.open() == nil {
				_ = m.log.Flush()
				m.kill()
			}
			failed, m.fs = fault.Fired(), m.mem
			m.launch()
			must.Succeed(t, m.close())
			cached, durable := kafkaFiles(t, m.mem), kafkaFiles(t, m.mem.CrashClone(m.rng, 0))
			maps.DeleteFunc(cached, func(name, data string) bool { return durable[name] == data })
			if len(cached) > 0 || m.point != 9 {
				t.Fatalf("flush.messages=%d, sync %d: end %d, not durable: %v", flushMessages, n, m.point,
					slices.Collect(maps.Keys(cached)))
			}
		}
	}
}

func TestRecoveryRewritesOnlyCachedBatchesAboveTheRecoveryPoint(t *testing.T) {
	for _, c := range []struct {
		keep          float64
		point, writes int64
	}{{1, 0, 3}, {1, 7, 1}, {1, 9, 0}, {0, 0, 0}} {
		m := newThreeSegments(t, math.MaxInt64, "x")
		must.Succeed(t, m.log.Flush())
		after, writes := m.crash(m.rng, c.keep), int64(0)
		after.point, after.nowMs = c.point, m.nowMs+1000
		after.fs = faultfs.Wrap(after.mem, faultfs.Func(func(op faultfs.Op, name string) error {
			if op == faultfs.WriteAt && strings.HasSuffix(name, layout.Log) {
				writes++
			}
			return nil
		}))
		must.Succeed(t, after.open())
		info, err := after.mem.Stat(segmentPath(0, layout.Log))
		must.Succeed(t, err)
		if writes != c.writes || !info.ModTime().Equal(m.clock()) {
			t.Errorf("%+v: %d writes; modified at %v", c, writes, info.ModTime())
		}
	}
}

func TestReplicaKeepsAPrefixAfterACrash(t *testing.T) {
	for name, c := range map[string]struct {
		change     func(*commitModel)
		end        int64
		wantsHoles bool
	}{
		"torn write":               {func(m *commitModel) { m.edit(3, zeroSector) }, 4, false},
		"shortened segment":        {func(m *commitModel) { m.edit(3, dropLastBatch) }, 5, false},
		"synced by config":         {func(m *commitModel) { m.edit(3, zeroSector); m.cfg.FlushMessages = 1 }, 9, false},
		"below the recovery point": {func(m *commitModel) { m.edit(3, zeroSector); m.point = 6 }, 9, false},
		"hole that 0.6.0 has recorded": {func(m *commitModel) {
			m.edit(3, dropLastBatch)
			marker := m.log.path(layout.HoleMarkerName(5))
			must.Succeed(t, vfs.WriteFileAtomic(m.mem, marker, []byte(layout.DiscardedHole)))
		}, 9, true},
	} {
		m := newThreeSegments(t, math.MaxInt64, "x")
		m.kill()
		m.replicated = true
		m.highWatermark = 9
		c.change(m)
		m.launch()
		if end, holes := m.log.EndOffset(), m.log.Holes(); end != c.end || len(holes) > 0 != c.wantsHoles {
			t.Errorf("%s: the log ends at %d, with the holes %v", name, end, holes)
		}
	}
}
