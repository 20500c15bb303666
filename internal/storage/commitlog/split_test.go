package commitlog

import (
	"encoding/hex"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/trial"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// farOffsets span more than one index can hold.
var farOffsets = []int64{0, 1, 2147483646, 2147483647, 2147483648, 3000000000, 3000000001, 9000000000}

// wideLog returns a log with one wide segment and, if more is set, a second segment. Every batch has one record.
func wideLog(t *testing.T, offsets []int64, more bool) *testLog {
	t.Helper()
	cfg := smallConfig()
	cfg.IndexIntervalBytes, cfg.SegmentBytes, cfg.SegmentIndexBytes = 100, 1<<20, 10<<20
	w := newTestLog(t, cfg)
	put := func(base int64, offsets ...int64) {
		var data []byte
		for _, offset := range offsets {
			r := row{offset: offset, ts: t0 + int64(len(w.acked)), value: "v"}
			data = append(data, fetched(offset, r.ts, 0)...)
			w.acked, w.bases = append(w.acked, r), append(w.bases, offset)
		}
		must.Succeed(t, vfs.WriteFileAtomic(w.mem, filepath.Join(testDir, layout.FileName(base, layout.Log)), data))
	}
	put(0, offsets...)
	next := offsets[len(offsets)-1] + 5
	if more {
		put(next, next)
	}
	return w
}

// splitByKafka lists the files that Kafka 4.3.1 makes of farOffsets after a start and a clean shutdown: the sizes of
// the logs and the bytes of the indexes.
const splitByKafka = `00000000000000000000.index 7ffffffe0000008c
00000000000000000000.log 280
00000000000000000000.timeindex 0000018bcfe568027ffffffe0000018bcfe568037fffffff
00000000002147483648.index 32d05e010000008c
00000000002147483648.log 210
00000000002147483648.timeindex 0000018bcfe5680632d05e01
00000000009000000000.index 
00000000009000000000.log 70
00000000009000000000.timeindex 0000018bcfe5680700000000
`

// splitByKafka2 continues the list if a second segment follows.
const splitByKafka2 = `00000000009000000005.index 
00000000009000000005.log 70
00000000009000000005.timeindex 0000018bcfe5680800000000
`

// TestSplitAsKafka splits a segment after a kill, and after a clean shutdown where its offset index is missing. With
// its indexes it is served as it is after a clean shutdown.
func TestSplitAsKafka(t *testing.T) {
	for _, more := range []bool{false, true} {
		want := splitByKafka
		if more {
			want += splitByKafka2
		}
		for _, clean := range []bool{false, true} {
			for _, indexed := range []bool{false, true} {
				t.Run(fmt.Sprintf("more %v, clean %v, indexed %v", more, clean, indexed), func(t *testing.T) {
					w := wideLog(t, farOffsets, more)
					w.clean = clean
					if indexed {
						for _, suffix := range []string{layout.OffsetIndex, layout.TimeIndex} {
							must.Succeed(t, vfs.WriteFileAtomic(w.mem, filepath.Join(testDir, layout.FileName(0, suffix)), nil))
						}
					}
					must.Succeed(t, w.open())
					must.Succeed(t, w.check())
					must.Succeed(t, w.close())
					got := segmentFiles(t, w)
					if clean && indexed {
						if !strings.HasPrefix(got, "00000000000000000000.index") || strings.Contains(got, "2147483648") {
							t.Errorf("files:\n%s", got)
						}
					} else if got != want {
						t.Errorf("files:\n%s\nKafka's:\n%s", got, want)
					}
					must.Succeed(t, w.open())
					appendOne(t, w, "new")
					must.Succeed(t, w.check())
					must.Succeed(t, w.log.Abandon())
				})
			}
		}
	}
}

// segmentFiles lists the files of the segments.
func segmentFiles(t *testing.T, w *testLog) string {
	t.Helper()
	found := files(t, w.mem, testDir)
	var out strings.Builder
	for _, name := range slices.Sorted(maps.Keys(found)) {
		switch _, kind, _ := layout.ParseFile(name); kind {
		case layout.Log:
			fmt.Fprintln(&out, name, len(found[name]))
		case layout.OffsetIndex, layout.TimeIndex:
			fmt.Fprintln(&out, name, hex.EncodeToString([]byte(found[name])))
		}
	}
	return out.String()
}

// TestSplitOfACompactedSegment has a segment whose first record is gone, corruption between far offsets, and, where all
// is far from the base, nothing to split but a name to change. A corrupt segment stays whole and is still served.
func TestSplitOfACompactedSegment(t *testing.T) {
	for name, c := range map[string]struct {
		offsets []int64
		bad     []int64
		bases   []int64
	}{
		"first record gone": {[]int64{57, 58, 5_000_000_000}, nil, []int64{57, 5_000_000_000}},
		"all far away":      {[]int64{1 << 32, 1<<32 + 1}, nil, []int64{1 << 32}},
		"every one":         {[]int64{0, 1 << 31, 1 << 32, 1 << 33}, nil, []int64{0, 1 << 31, 1 << 32, 1 << 33}},
		"damage at a split": {[]int64{0, 1, 1 << 31, 1 << 32, 1<<32 + 7}, []int64{1}, []int64{0}},
		"damaged first":     {[]int64{0, 7, 1 << 32}, []int64{0}, []int64{0}},
		"one far and alone": {[]int64{0, 1 << 31}, nil, []int64{0, 1 << 31}},
	} {
		t.Run(name, func(t *testing.T) {
			w := wideLog(t, c.offsets, true)
			for _, offset := range c.bad {
				corruptBatch(t, w, 0, offset, inRecord)
			}
			w.acked = slices.DeleteFunc(w.acked, func(r row) bool { return slices.Contains(c.bad, r.offset) })
			must.Succeed(t, w.open())
			var bases []int64
			for _, s := range w.log.view.Load().segments {
				bases = append(bases, s.BaseOffset())
			}
			if want := append(c.bases, c.offsets[len(c.offsets)-1]+5); !slices.Equal(bases, want) {
				t.Errorf("segments %v, not %v", bases, want)
			}
			for _, r := range w.acked { // from each one on, for to try all offsets between would take long
				got, err := readFrom(w.log, r.offset)
				if len(got) == 0 || got[0] != r {
					t.Errorf("read at %d: %v, %v", r.offset, got, err)
				}
			}
			must.Succeed(t, w.log.Abandon())
		})
	}
}

// TestSplitKeepsTransactions aborts a transaction whose offsets are copied far away: Kafka's split loses the
// transaction index.
func TestSplitKeepsTransactions(t *testing.T) {
	w := newTestLog(t, smallConfig())
	must.Succeed(t, w.open())
	must.Succeed(t, abortOne(w.log, 5, 0))
	must.Succeed(t, abortOne(w.log, 5, 1))
	must.Succeed(t, w.close())
	name := filepath.Join(testDir, layout.FileName(0, layout.Log))
	data, err := vfs.ReadFile(w.mem, name)
	must.Succeed(t, err)
	const far = 5_000_000_000
	for rest, n := data, 0; len(rest) > 0; n++ {
		_, entry, more, err := record.NextEntry(rest)
		must.Succeed(t, err)
		if n >= 2 {
			b := record.Batch(entry)
			b.SetBaseOffset(b.BaseOffset() + far)
		}
		rest = more
	}
	fresh := newTestLog(t, smallConfig())
	must.Succeed(t, vfs.WriteFileAtomic(fresh.mem, name, data))
	for _, clean := range []bool{true, false} {
		fresh.clean = clean
		must.Succeed(t, fresh.open())
		end := fresh.log.EndOffset()
		s, err := fresh.log.Read(far, ReadOptions{MaxBytes: 1 << 20, UpTo: end, Isolation: ReadCommitted})
		must.Succeed(t, err)
		s.Release()
		if len(s.AbortedTxns) != 1 || s.AbortedTxns[0].FirstOffset != far+2 {
			t.Errorf("clean %v: aborted transactions %+v", clean, s.AbortedTxns)
		}
		must.Succeed(t, fresh.log.Abandon())
	}
}

// TestSplitSurvivesFailures lets every call of the disk fail in turn while a segment is split, and cuts the power
// there: the next startup has every record.
func TestSplitSurvivesFailures(t *testing.T) {
	eachDeployment(t, func(t *testing.T, d deployment) {
		for _, offsets := range trial.Sample(2, [][]int64{{57, 58, 5_000_000_000, 5_000_000_007}, farOffsets}) {
			var w *testLog
			fresh := func() vfs.FS {
				w = d.apply(wideLog(t, offsets, true))
				syncAll(t, w)
				return w.mem
			}
			runs := uint64(0)
			faultfs.EachFailure(t, fresh, func(fsys vfs.FS) error {
				runs++
				w.fs = fsys
				err := w.open()
				if err == nil {
					err = w.log.Abandon()
				}
				for i, keep := range trial.Sample(6, []float64{0, 0.5, 0.5, 0.5, 0.5, 1}) {
					after := w.crash(rand.New(rand.NewPCG(runs, uint64(i))), keep)
					must.Succeed(t, after.open())
					if cerr := after.check(); cerr != nil {
						t.Fatalf("run %d, keep %g, after %v: %v", runs, keep, err, cerr)
					}
					must.Succeed(t, after.close())
					must.Succeed(t, after.open())
					must.Succeed(t, after.check())
					must.Succeed(t, after.log.Abandon())
				}
				return err
			})
			if runs < 30 {
				t.Errorf("only %d runs", runs)
			}
		}
	})
}

// syncAll makes durable what a test has written.
func syncAll(t *testing.T, w *testLog) {
	t.Helper()
	whole, err := vfs.OpenWhole(w.mem, testDir)
	must.Succeed(t, err)
	must.Succeed(t, whole.Sync())
	must.Succeed(t, whole.Close())
}

// The last batch follows a gap, and no checkpoint confirms it. A replica would fetch it again, but a split makes it the
// first of its segment.
func TestReplicaSplitsBeforeItJudgesItsLastBatch(t *testing.T) {
	w := wideLog(t, farOffsets, false)
	w.clean, w.replicated = true, true
	must.Succeed(t, w.open())
	if end := w.log.EndOffset(); end != 9000000001 {
		t.Errorf("the log ends at %d", end)
	}
	must.Succeed(t, w.close())
}

// Only a producer snapshot shows where these logs ended.
func TestSplitKeepsTheEndOfACleanlyClosedLog(t *testing.T) {
	for name, c := range map[string]struct {
		replicated    bool
		lastBase, end int64
		lostBytes     int
	}{
		"a replica with a gap before its last batch": {true, 0, 5_000_000_008, 0},
		"a single node with half of its last batch":  {false, 5_000_000_012, 5_000_000_013, 30},
	} {
		t.Run(name, func(t *testing.T) {
			w := wideLog(t, []int64{57, 58, 5_000_000_000, 5_000_000_007}, c.lastBase > 0)
			w.clean, w.replicated = true, c.replicated
			data := must.Value(vfs.ReadFile(w.mem, segmentPath(c.lastBase, layout.Log)))
			must.Succeed(t, vfs.WriteFileAtomic(w.mem, segmentPath(c.lastBase, layout.Log), data[:len(data)-c.lostBytes]))
			must.Succeed(t, vfs.WriteFileAtomic(w.mem, segmentPath(c.end, layout.Snapshot), producerstate.EncodeSnapshot(nil)))
			for range 2 {
				must.Succeed(t, w.open())
				if end := w.log.EndOffset(); end != c.end {
					t.Errorf("the log ends at %d", end)
				}
				must.Succeed(t, w.close())
			}
		})
	}
}
