//go:build long

package inspect_test

import (
	"context"
	"encoding/binary"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"
	"time"

	"tidemark"
	"tidemark/internal/observe/htmlreport"
	"tidemark/internal/offline/export"
	"tidemark/internal/offline/indexstats"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/repair"
	"tidemark/internal/offline/target"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/offlinetest"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/trial"
	"tidemark/vfs"
)

// The log is four times as large as the memory that an operation may use.
const (
	bigLogBytes = 96 << 20
	mostMemory  = 24 << 20
	bigRecord   = 1 << 10
	bigBatch    = 768 // records
)

// TestConstantMemory runs every operation over a log much larger than the memory it may take.
func TestConstantMemory(t *testing.T) {
	if rerunWithoutConcurrentGC(t) {
		return
	}
	dir := bigLog(t)
	seen := 0
	for name, run := range operations(t, dir, func(inspect.Record) error { seen++; return nil }) {
		t.Run(name, func(t *testing.T) {
			peak := peakOf(t, run)
			t.Logf("%d KiB", peak>>10)
			if peak > mostMemory {
				t.Errorf("%d MiB of memory at most, for a log of %d MiB", peak>>20, bigLogBytes>>20)
			}
		})
	}
	if want := bigLogBytes / bigRecord / bigBatch * bigBatch; seen != want {
		t.Errorf("%d records were read, want %d", seen, want)
	}
}

// mostPerSegment limits the memory for each additional segment: its base offset and file names, its results in verify
// and stats, or its state for lookups. Garbage counts too.
const (
	fewSegments    = 500
	manySegments   = 2500
	mostPerSegment = 1 << 10
)

// TestMemoryOfSegments compares the memory of each operation for few and for many segments.
func TestMemoryOfSegments(t *testing.T) {
	if rerunWithoutConcurrentGC(t) {
		return
	}
	few, many := manySegmentsLog(t, fewSegments), manySegmentsLog(t, manySegments)
	visit := func(inspect.Record) error { return nil }
	small, large := operations(t, few, visit), operations(t, many, visit)
	for name := range small {
		t.Run(name, func(t *testing.T) {
			const added = manySegments - fewSegments
			more := leastOf(mostPerSegment, func() int64 {
				return (peakOf(t, large[name]) - peakOf(t, small[name])) / added
			})
			t.Logf("%d bytes a segment", more)
			if more > mostPerSegment {
				t.Errorf("%d bytes of memory a segment", more)
			}
		})
	}
}

// leastOf repeats a measurement that exceeds its limit, and returns the lowest result. The difference of two sampled
// peaks varies with the scheduling, by as much as a pooled buffer, whereas memory that grows with the log shows in
// every attempt.
func leastOf(limit int64, measure func() int64) int64 {
	const attempts = 3
	least := measure()
	for i := 1; i < attempts && least > limit; i++ {
		least = min(least, measure())
	}
	return least
}

// This log has an index entry for each of its small batches, so the indexes are a third of its size.
const (
	entriesLogBytes = 24 << 20
	entriesSegment  = 2 << 20
	mostForEntries  = 5 << 20
)

// TestMemoryOfRebuiltIndexes reads a log without indexes. Rebuilt indexes may stay in memory only while their segment
// is read.
func TestMemoryOfRebuiltIndexes(t *testing.T) {
	if rerunWithoutConcurrentGC(t) {
		return
	}
	segments := trial.Count(entriesLogBytes/entriesSegment, 2) // all take a minute with the race detector
	dir := entriesLog(t, segments)
	cfg := commitlog.DefaultConfig()
	cfg.IndexIntervalBytes = 1
	fsys, at := vfs.OS(), offlinetest.Target(t, vfs.OS(), dir)
	late := int64(1) << 60
	for name, run := range map[string]func() error{
		"list": func() error {
			_, err := inspect.List(fsys, at, cfg, inspect.ListOptions{})
			return err
		},
		"find": func() error {
			_, err := inspect.Find(fsys, at, cfg, inspect.Query{Time: &late}, true)
			return err
		},
		"largest": func() error {
			_, err := inspect.Find(fsys, at, cfg, inspect.Query{Max: true}, false)
			return err
		},
		// Records on their way to the caller would hide the indexes, so none matches. TestConstantMemory has them.
		"cat by key": func() error {
			keys, err := inspect.NewPatternTerm("^x", regexp.Compile, func(string) {})
			if err != nil {
				return err
			}
			byKey := inspect.Conditions{Keys: []*inspect.Term{keys}}
			return inspect.Cat(fsys, at, cfg, inspect.CatOptions{Conditions: byKey}, nil)
		},
		"cat of a span": func() error {
			return inspect.Cat(fsys, at, cfg, inspect.CatOptions{Range: inspect.Range{FromTime: &late}}, nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			peak := peakOf(t, run)
			t.Logf("%d KiB", peak>>10)
			if peak > mostForEntries {
				t.Errorf("%d KiB of memory at most", peak>>10)
			}
		})
	}
}

// entriesLog writes segments of small batches, without indexes.
func entriesLog(t *testing.T, segments int) string {
	t.Helper()
	dir, offset, b := filepath.Join(t.TempDir(), "entries-0"), int64(0), new(record.Builder)
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for range segments {
		base, data := offset, make([]byte, 0, entriesSegment+1<<10)
		for ; len(data) < entriesSegment; offset++ {
			o := record.DefaultBuilderOptions()
			o.BaseOffset = offset
			b.Reset(o)
			if err := b.Append(1_790_000_000_000+offset, nil, nil, nil); err != nil {
				t.Fatal(err)
			}
			data = append(data, b.Bytes()...)
		}
		if err := os.WriteFile(filepath.Join(dir, layout.FileName(base, layout.Log)), data, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// operations returns all reading operations for a directory. each receives the records from Cat.
func operations(t *testing.T, dir string, visit func(inspect.Record) error) map[string]func() error {
	fsys, cfg, now := vfs.OS(), commitlog.DefaultConfig(), time.UnixMilli(1_796_000_000_000)
	set, at := offlinetest.Settings(t, fsys, nil), offlinetest.Target(t, fsys, dir)
	all := []target.Target{at}
	find := func(q inspect.Query) func() error {
		return func() error { _, err := inspect.Find(fsys, at, cfg, q, true); return err }
	}
	late, first := int64(1)<<60, int64(0)
	return map[string]func() error{
		"list": func() error {
			o := inspect.ListOptions{Scan: true, Segment: func(inspect.SegmentInfo) error { return nil }}
			_, err := inspect.List(fsys, at, cfg, o)
			return err
		},
		"find":    find(inspect.Query{Time: &late}),
		"offset":  find(inspect.Query{Offset: &first}),
		"largest": find(inspect.Query{Max: true}),
		"cat":     func() error { return inspect.Cat(fsys, at, cfg, inspect.CatOptions{}, visit) },
		"statistics": func() error {
			_, err := inspect.ComputeStatistics(fsys, at, set, now, nil)
			return err
		},
		"transactions": func() error {
			_, err := inspect.Transactions(fsys, at, nil, func(inspect.Transaction) error { return nil })
			return err
		},
		"cache": func() error {
			_, err := indexstats.CacheResidency(fsys, at, func(indexstats.FileResidency) error { return nil })
			return err
		},
		"verify": func() error {
			_, err := verify.Run(context.Background(), fsys, all, verify.Options{Settings: set})
			return err
		},
		"repair": func() error {
			_, err := repair.Run(context.Background(), fsys, all, repair.Options{Settings: set})
			return err
		},
		"report": func() error {
			return htmlreport.Write(context.Background(), fsys, all,
				htmlreport.Options{Settings: set, Now: now, Zone: time.UTC, MaxPartitions: 1}, io.Discard)
		},
		"export": func() error {
			_, err := export.Segments(fsys, at, cfg, inspect.CatOptions{}, filepath.Join(t.TempDir(), "out"), now)
			return err
		},
	}
}

// manySegmentsLog writes n segments of one record each, as Kafka would, and returns the directory.
func manySegmentsLog(t *testing.T, n int) string {
	t.Helper()
	dir, b := filepath.Join(t.TempDir(), "many-0"), new(record.Builder)
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for i := range n {
		offset, at := int64(i), int64(1_790_000_000_000+i)
		o := record.DefaultBuilderOptions()
		o.BaseOffset, o.LeaderEpoch = offset, 0
		b.Reset(o)
		if err := b.Append(at, nil, []byte("value"), nil); err != nil {
			t.Fatal(err)
		}
		times := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, uint64(at)), 0)
		for suffix, data := range map[string][]byte{
			layout.Log: b.Bytes(), layout.OffsetIndex: nil, layout.TimeIndex: times,
		} {
			if err := os.WriteFile(filepath.Join(dir, layout.FileName(offset, suffix)), data, 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
	return dir
}

// bigLog writes a log and returns its directory.
func bigLog(t *testing.T) string {
	t.Helper()
	data := t.TempDir()
	store, err := tidemark.Open(data, tidemark.Options{Config: map[string]string{"segment.bytes": strconv.Itoa(16 << 20)}})
	if err != nil {
		t.Fatal(err)
	}
	log, err := store.Create("big", 0)
	if err != nil {
		t.Fatal(err)
	}
	records := make([]tidemark.Record, bigBatch)
	value := []byte(strings.Repeat("v", bigRecord))
	for i := range bigLogBytes / bigRecord / bigBatch {
		for j := range records {
			records[j] = tidemark.Record{Value: value, Time: time.UnixMilli(1_790_000_000_000 + int64(i*bigBatch+j))}
		}
		if _, err := log.Append(records...); err != nil {
			t.Fatal(err)
		}
	}
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(data, "big-0")
}

// rerunWithoutConcurrentGC runs the test in a child process that pauses for each garbage collection. It returns false
// in that child. A concurrent collector falls behind on a busy machine, which would make the peaks depend on the load.
func rerunWithoutConcurrentGC(t *testing.T) bool {
	t.Helper()
	const setting = "gcstoptheworld=2" // the runtime reads it only at startup
	if os.Getenv("GODEBUG") == setting {
		return false
	}
	proc.Rerun(t, "env", "GODEBUG="+setting)
	return true
}

// peakOf returns the peak of the additional memory during run, including up to a tenth of garbage.
func peakOf(t *testing.T, run func() error) (bytes int64) {
	t.Helper()
	defer debug.SetGCPercent(debug.SetGCPercent(10))
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2)) // a scan has buffers for each core

	// A sync.Pool keeps its buffers through one collection, so those of the previous run would raise the baseline.
	runtime.GC()
	stop := proc.WatchMemory()
	err := run()
	bytes = stop()
	if err != nil {
		t.Fatal(err)
	}
	return bytes
}
