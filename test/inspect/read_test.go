// Package inspect_test tests the offline tools that read logs, including exports and reports. Next to the internal
// tests of package inspect, these tests would make Go compile the packages of those reports a second time.
package inspect_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/internal/offline/export"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/golden"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/test/harness/trial"
	"tidemark/vfs"
)

// TestCatGolden reads every intact partition and compares the records with what Kafka's consumer read.
func TestCatGolden(t *testing.T) {
	for _, c := range trial.Sample(3, golden.Cases(t)) {
		if !c.Has(golden.Dir0) || strings.HasPrefix(c.Name, "10-") || c.Info.Topic == "" || c.Name == "08-delete-records" {
			continue
		}
		t.Run(c.Name, func(t *testing.T) {
			fsys, dir := offlinetest.Load(t, c, golden.Dir0)
			for _, committed := range []bool{false, true} {
				want, stopped := c.Records(t)
				if committed {
					want, stopped = c.CommittedRecords(t)
				}
				var got []inspect.Record
				err := inspect.Cat(fsys, offlinetest.Target(t, fsys, dir), commitlog.DefaultConfig(), inspect.CatOptions{
					Committed: committed, Warn: func(text string) { t.Error(text) },
				}, func(r inspect.Record) error { got = append(got, r); return nil })
				if err != nil {
					t.Fatal(err)
				}
				if stopped == "" && len(got) != len(want) {
					t.Fatalf("committed %v: %d records, Kafka read %d", committed, len(got), len(want))
				}
				for i := range want {
					if got[i].Offset != want[i].Offset || got[i].Timestamp != want[i].Timestamp ||
						digest(got[i].Value) != want[i].ValueHash || len(got[i].Headers) != want[i].Headers {
						t.Fatalf("committed %v: record %d is %+v, Kafka read %+v", committed, i, got[i], want[i])
					}
				}
			}
		})
	}
}

func digest(b []byte) string {
	if b == nil {
		return "null"
	}
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])[:16]
}

// TestCatRange bounds records by offset, time, key and text.
func TestCatRange(t *testing.T) {
	c := golden.Load(t, "01-seed-demo")
	fsys, dir := offlinetest.Load(t, c, golden.Dir0)
	n := func(v int64) *int64 { return &v }
	base := c.Info.BaseTimestamp
	tests := []struct {
		o           inspect.CatOptions
		first, last int64
		count       int
	}{
		{inspect.CatOptions{Range: inspect.Range{FromOffset: n(10), ToOffset: n(20)}}, 10, 19, 10},
		{inspect.CatOptions{Range: inspect.Range{FromTime: n(base + 5000), ToTime: n(base + 7001)}}, 5, 7, 3},
		{inspect.CatOptions{Range: inspect.Range{FromTime: n(base + 1e9)}}, 0, 0, 0},
		{inspect.CatOptions{Range: inspect.Range{FromOffset: n(290), ToTime: n(base + 1e9)}}, 290, 299, 10},
		{inspect.CatOptions{Range: inspect.Range{FromOffset: n(295)}, Limit: 2}, 295, 296, 2},
	}
	for i, tt := range tests {
		var got []int64
		err := inspect.Cat(fsys, offlinetest.Target(t, fsys, dir), commitlog.DefaultConfig(), tt.o,
			func(r inspect.Record) error {
				got = append(got, r.Offset)
				return nil
			})
		if err != nil || len(got) != tt.count || tt.count > 0 && (got[0] != tt.first || got[len(got)-1] != tt.last) {
			t.Errorf("%d: %v, %v", i, got, err)
		}
	}
}

// TestTransactionsGolden compares the aborted transactions with the transaction indexes that Kafka wrote.
func TestTransactionsGolden(t *testing.T) {
	for _, name := range []string{"06-transactions", "06-transactions-all-decided", "10-crash-intact"} {
		c := golden.Load(t, name)
		tree := golden.Dir0
		if !c.Has(tree) {
			tree = golden.After
		}
		fsys, dir := offlinetest.Load(t, c, tree)
		var got []string
		s, err := inspect.Transactions(fsys, offlinetest.Target(t, fsys, dir), nil, func(x inspect.Transaction) error {
			if x.State == "aborted" {
				got = append(got, fmt.Sprintf("%d %d %d", x.ProducerID, x.FirstOffset, x.MarkerOffset))
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if s.Aborted == 0 || s.Committed == 0 || int(s.Aborted) != len(got) {
			t.Errorf("%s: %+v, %d listed", name, s, len(got))
		}
		var want []string
		for line := range strings.SplitSeq(c.ExpectText(t, "dump-txnindex.txt"), "\n") {
			var version, producer, first, last, stable int64
			if n, _ := fmt.Sscanf(line, "version: %d producerId: %d firstOffset: %d lastOffset: %d lastStableOffset: %d",
				&version, &producer, &first, &last, &stable); n == 5 {
				want = append(want, fmt.Sprintf("%d %d %d", producer, first, last))
			}
		}
		if strings.Join(got, "\n") != strings.Join(want, "\n") {
			t.Errorf("%s: %v\nKafka's index has %v", name, got, want)
		}
	}
}

// TestExportGolden exports ranges of every intact partition: the copy is intact, and holds the same records.
func TestExportGolden(t *testing.T) {
	cases := golden.Cases(t, "01-seed", "02-", "03-", "04-", "05-", "06-", "07-", "12-shapes", "12-max")
	for _, c := range trial.Sample(3, cases) {
		t.Run(c.Name, func(t *testing.T) {
			fsys, dir := offlinetest.Load(t, c, golden.Dir0)
			from := offlinetest.Target(t, fsys, dir)
			cfg := commitlog.DefaultConfig()
			first := int64(1)
			s, err := export.Segments(fsys, from, cfg, inspect.CatOptions{Range: inspect.Range{FromOffset: &first}}, "/out",
				time.UnixMilli(1_796_000_000_000))
			if err != nil {
				t.Fatal(err)
			}
			if found := offlinetest.Verify(t, fsys, s.Dir); len(found) > 0 {
				t.Errorf("the copy is not whole:\n%s", offlinetest.Texts(found))
			}
			read := func(at target.Target) string {
				var out strings.Builder
				err := inspect.Cat(fsys, at, cfg, inspect.CatOptions{Range: inspect.Range{FromOffset: &first}, Control: true},
					func(r inspect.Record) error { fmt.Fprintf(&out, "%+v\n", r); return nil })
				if err != nil {
					t.Fatal(err)
				}
				return out.String()
			}
			if a, b := read(from), read(offlinetest.Target(t, fsys, s.Dir)); a != b || a == "" {
				t.Errorf("the copy has other records")
			}
			_, err = export.Segments(fsys, from, cfg, inspect.CatOptions{}, "/out", time.Time{})
			if !errors.Is(err, os.ErrExist) {
				t.Errorf("a second export: %v", err)
			}
		})
	}
}

// TestStatistics compares the statistics with values from real lookups.
func TestStatistics(t *testing.T) {
	for _, name := range []string{"03-out-of-order", "10-crash-intact", "02-segments-monotonic"} {
		c := golden.Load(t, name)
		tree := golden.Dir0
		if !c.Has(tree) {
			tree = golden.After
		}
		fsys, dir := offlinetest.Load(t, c, tree)
		s, err := inspect.ComputeStatistics(fsys, offlinetest.Target(t, fsys, dir), offlinetest.Settings(t, fsys, nil),
			time.UnixMilli(1_796_000_000_000), nil)
		if err != nil {
			t.Fatal(err)
		}
		var times []int64
		var scanned, markers int64
		for _, g := range s.Segments {
			data, err := vfs.ReadFile(fsys, filepath.Join(dir, fmt.Sprintf("%020d.log", g.BaseOffset)))
			if err != nil {
				t.Fatal(err)
			}
			log := openReadOnly(t, fsys, dir)
			for _, b := range offlinetest.Batches(data) {
				for offset := b.Header.BaseOffset; offset <= b.Header.LastOffset; offset++ {
					trace, ok, err := logview.TraceOffset(log.Listing(), offset)
					if err != nil || !ok {
						t.Fatal(ok, err)
					}
					scanned += b.Pos - trace.OffsetEntry.Pos + record.HeaderSize
				}
				if b.Header.IsControl() {
					markers += int64(b.Header.Count)
					continue
				}
				times = append(times, recordTimes(t, data[b.Pos:b.Pos+int64(b.Header.SizeBytes)])...)
			}
		}
		late, moves, maximum := int64(0), int64(0), int64(-1)
		for _, ts := range times {
			if ts > maximum {
				maximum, moves = ts, moves+1
			} else if ts < maximum {
				late++
			}
		}
		if s.Records != int64(len(times))+markers || s.Timestamps.OutOfOrder != late || s.Timestamps.MovesMaximum != moves ||
			s.Timestamps.Largest != maximum {
			t.Errorf("%s: %d records, %+v; counted %d, %d late, %d move", name, s.Records, s.Timestamps, len(times), late, moves)
		}
		if s.ScanByOffset.Count != s.Records || s.ScanByOffset.Mean != scanned/s.Records {
			t.Errorf("%s: scan by offset %+v, counted %d", name, s.ScanByOffset, scanned/s.Records)
		}
	}
}

func openReadOnly(t *testing.T, fsys vfs.FS, dir string) *commitlog.Reader {
	t.Helper()
	log, err := commitlog.OpenReader(commitlog.Options{FS: fsys, Dir: dir, Config: commitlog.DefaultConfig()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = log.Close() })
	return log
}

func recordTimes(t *testing.T, entry []byte) (out []int64) {
	t.Helper()
	it, err := record.NewIterator(entry, record.IterOptions{SkipKV: true})
	if err != nil {
		t.Fatal(err)
	}
	for it.Next() {
		out = append(out, it.Record().Timestamp)
	}
	return out
}

// TestFindExplains follows a lookup in a directory whose files Kafka wrote.
func TestFindExplains(t *testing.T) {
	c := golden.Load(t, "10-crash-intact")
	fsys, dir := offlinetest.Load(t, c, golden.After)
	at := c.Info.BaseTimestamp + 50_000
	f, err := inspect.Find(fsys, offlinetest.Target(t, fsys, dir), commitlog.DefaultConfig(), inspect.Query{Time: &at},
		true)
	if err != nil {
		t.Fatal(err)
	}
	if f.Record == nil || f.Record.Timestamp < at || f.Explain == nil || len(f.Explain.Segments) != 5 ||
		f.Explain.TimeEntry.Timestamp > at || f.Explain.SegmentBase > f.Record.Offset || f.Explain.BytesScanned == 0 {
		t.Errorf("%+v\n%+v", f, f.Explain)
	}
}

// TestTransactionsAfterCorruption zeroes each batch in turn. The later transactions must still be listed and counted.
func TestTransactionsAfterCorruption(t *testing.T) {
	c := golden.Load(t, "06-transactions")
	fsys, dir := vfs.NewMem(), "/data/"+c.PartitionName()
	c.CopyTo(t, fsys, golden.Dir0, dir)
	count := func(at target.Target) (n int) {
		t.Helper()
		s, err := inspect.Transactions(fsys, at, nil, func(inspect.Transaction) error { n++; return nil })
		if err != nil || s.EndOffset == 0 {
			t.Fatalf("%+v, %v", s, err)
		}
		return n
	}
	at := offlinetest.Target(t, fsys, dir)
	all := count(at)
	countBatches := func() int64 {
		s, err := inspect.ComputeStatistics(fsys, at, offlinetest.Settings(t, fsys, nil), time.Time{}, nil)
		must.Succeed(t, err)
		return s.Batches
	}
	allBatches := countBatches()
	wiped := 0
	for _, base := range basesOf(t, fsys, dir) {
		name := filepath.Join(dir, layout.FileName(base, layout.Log))
		whole, err := vfs.ReadFile(fsys, name)
		for pos := 0; pos < len(whole) && err == nil; wiped++ {
			h, _ := record.ParseHeader(whole[pos:])
			end := pos + int(h.SizeBytes)
			err = vfs.WriteFileAtomic(fsys, name, slices.Concat(whole[:pos], make([]byte, h.SizeBytes), whole[end:]))
			if n := count(at); n < all-1 {
				t.Errorf("without the batch at %d of segment %d there are %d transactions of %d", pos, base, n, all)
			}
			if n := countBatches(); n != allBatches-1 {
				t.Errorf("without the batch at %d of segment %d, the statistics count %d of %d batches", pos, base, n, allBatches)
			}
			pos = end
		}
		if err := errors.Join(err, vfs.WriteFileAtomic(fsys, name, whole)); err != nil {
			t.Fatal(err)
		}
	}
	if all < 3 || wiped < 10 {
		t.Errorf("%d transactions, %d batches: too few for this test", all, wiped)
	}
}

// basesOf returns the base offsets of a directory's segments.
func basesOf(t *testing.T, fsys vfs.FS, dir string) (bases []int64) {
	t.Helper()
	at := offlinetest.Target(t, fsys, dir)
	visit := func(s inspect.SegmentInfo) error { bases = append(bases, s.BaseOffset); return nil }
	_, err := inspect.List(fsys, at, commitlog.DefaultConfig(), inspect.ListOptions{Segment: visit})
	if err != nil {
		t.Fatal(err)
	}
	return bases
}

// TestCatContinuesAfterCorruption removes bytes from a batch. All other batches must still be printed and exported.
func TestCatContinuesAfterCorruption(t *testing.T) {
	fsys, dir := offlinetest.Load(t, golden.Load(t, "10-clean-intact"), golden.Before)
	cfg := commitlog.DefaultConfig()
	offsets := func(dir string) (out []int64) {
		err := inspect.Cat(fsys, offlinetest.Target(t, fsys, dir), cfg,
			inspect.CatOptions{Control: true, Warn: func(string) {}},
			func(r inspect.Record) error {
				out = append(out, r.Offset)
				return nil
			})
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	want := offsets(dir)
	file := "00000000000000000000.log"
	old := offlinetest.Read(t, fsys, dir, file)
	at := offlinetest.Batches(old)[5]
	end := int(at.Pos) + int(at.Header.SizeBytes)
	offlinetest.Replace(t, fsys, filepath.Join(dir, file), append(bytes.Clone(old[:end-9]), old[end:]...))
	want = slices.DeleteFunc(want, func(o int64) bool { return o >= at.Header.BaseOffset && o <= at.Header.LastOffset })
	if got := offsets(dir); !slices.Equal(got, want) {
		t.Errorf("%d records, want %d", len(got), len(want))
	}
	copied, err := export.Segments(fsys, offlinetest.Target(t, fsys, dir), cfg, inspect.CatOptions{}, "/out",
		time.UnixMilli(1_796_000_000_000))
	if err != nil {
		t.Fatal(err)
	}
	if got := offsets(copied.Dir); !slices.Equal(got, want) || copied.CorruptParts == 0 {
		t.Errorf("%d records were exported, want %d; %d left out", len(got), len(want), copied.CorruptParts)
	}
}
