package segment

import (
	"bytes"
	"errors"
	"math"
	"strings"
	"sync"
	"syscall"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index/summary"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
	"tidemark/vfs/faultfs"
)

// testConfig gives every third batch of 200 bytes an index entry.
var testConfig = Config{IndexIntervalBytes: 500, MaxIndexBytes: 1 << 17}

// nth returns batch i of the standard segment: 200 bytes, the offsets 100+2i and 101+2i, and the timestamp 1000+i.
func nth(t testing.TB, i int64) record.Batch { return sized(t, 100+2*i, 200, 1000+i, 1000+i) }

// written returns an active standard segment of n batches.
func written(t testing.TB, n int64) *Segment {
	t.Helper()
	s, err := segmentOf(Create(testEnv(t), 100, testConfig))
	must.Succeed(t, err)
	for i := range n {
		add(t, s, nth(t, i))
	}
	return s
}

// unsealed returns an inactive standard segment of n batches, as after a restart.
func unsealed(t testing.TB, n int64) *Segment { return restart(t, written(t, n)) }

// restart opens the segment again as after a clean shutdown.
func restart(t testing.TB, s *Segment) *Segment {
	t.Helper()
	must.Succeed(t, writerOf(s).Finish())
	return reopen(s)
}

// reopen opens the files as they are, as after a crash of the process. It ignores the summary.
func reopen(s *Segment) *Segment {
	writers.Delete(s)
	s.Release()
	return Open(s.env, s.base, s.cfg, presentFiles(s.env, s.base)&^HasSummary)
}

func presentFiles(env *Env, base int64) (present PresentFiles) {
	for p, name := range map[PresentFiles]string{
		HasIndex: layout.FileName(base, layout.OffsetIndex), HasTime: layout.FileName(base, layout.TimeIndex),
		HasTxn: layout.FileName(base, layout.TxnIndex), HasSummary: layout.SummaryName(base),
	} {
		if _, err := env.Files.FS().Stat(env.join(name)); err == nil {
			present |= p
		}
	}
	return present
}

// sealed scrubs the segment, stores its seal, and opens it again.
func sealed(t testing.TB, s *Segment) *Segment {
	t.Helper()
	must.Succeed(t, writerOf(s).Finish())
	must.Succeed(t, scrub(s))
	seal, ok, err := s.Seal()
	if !ok || err != nil {
		t.Fatalf("no seal after a scrub: %v", err)
	}
	s.env.Seal = func(int64) (Seal, bool) { return seal, true }
	return reopen(s)
}

func sizeOf(t testing.TB, s *Segment) int64 {
	t.Helper()
	size, err := s.Size()
	must.Succeed(t, err)
	return size
}

func content(t testing.TB, s *Segment, kind string) []byte {
	t.Helper()
	data, err := vfs.ReadFile(s.env.Files.FS(), s.path(kind))
	must.Succeed(t, err)
	return data
}

// A fault changes the bytes of a file. If it returns nil, the file is removed.
type fault func([]byte) []byte

func flip(pos int) fault    { return func(b []byte) []byte { b[pos] ^= 4; return b } }
func shorten(n int) fault   { return func(b []byte) []byte { return b[:len(b)-n] } }
func addZeros(n int) fault  { return func(b []byte) []byte { return append(b, make([]byte, n)...) } }
func emptied([]byte) []byte { return []byte{} }
func removed([]byte) []byte { return nil }

// corrupt changes a file without the segment's knowledge.
func corrupt(t testing.TB, s *Segment, kind string, change fault) {
	t.Helper()
	fsys, data := s.env.Files.FS(), change(content(t, s, kind))
	if data == nil {
		must.Succeed(t, fsys.Remove(s.path(kind)))
		return
	}
	must.Succeed(t, writeSynced(fsys, s.path(kind), func(f vfs.File) error { _, err := f.WriteAt(data, 0); return err }))
}

// wantSameFiles finishes both segments and compares their files.
func wantSameFiles(t testing.TB, got, want *Segment) {
	t.Helper()
	must.Succeed(t, errors.Join(writerOf(got).Finish(), writerOf(want).Finish()))
	for _, kind := range []string{layout.Log, layout.OffsetIndex, layout.TimeIndex} {
		if a, b := content(t, got, kind), content(t, want, kind); !bytes.Equal(a, b) {
			t.Errorf("%s differs: %d bytes, want %d", kind, len(a), len(b))
		}
	}
}

func wantLargest(t testing.TB, s *Segment, want int64) {
	t.Helper()
	if got, err := s.LargestTimestamp(); got != want || err != nil {
		t.Errorf("largest timestamp %d, %v, want %d", got, err, want)
	}
}

// wantTrust checks the level, and the number of rebuilds since the Env was made.
func wantTrust(t testing.TB, s *Segment, want trustLevel, rebuilds int64) {
	t.Helper()
	if got, n := s.current.load().level, s.env.Metrics.IndexesRebuilt.Load(); got != want || n != rebuilds {
		t.Errorf("level %d after %d rebuilds, want %d after %d", got, n, want, rebuilds)
	}
}

func noAction(record.Header, func() ([]byte, error)) error { return nil }

func recheck(s *Segment) error {
	for r := s.Recheck(); ; {
		if _, done, err := r.Step(1000); done || err != nil {
			return err
		}
	}
}

func testEnv(t testing.TB) *Env {
	return newDisk(t).env()
}

// sized returns a batch of exactly size bytes, with one record for each timestamp.
func sized(t testing.TB, base int64, size int, timestamps ...int64) record.Batch {
	t.Helper()
	o := record.DefaultBuilderOptions()
	o.BaseOffset, o.LeaderEpoch = base, 0
	for pad := 0; ; pad++ {
		b := record.NewBuilder(o)
		for i, ts := range timestamps {
			value := ""
			if i == 0 {
				value = strings.Repeat("v", pad+max(size-len(timestamps)*20-record.HeaderSize, 0))
			}
			if err := b.Append(ts, nil, []byte(value), nil); err != nil {
				t.Fatal(err)
			}
		}
		batch := b.Bytes()
		if len(batch) == size {
			return bytes.Clone(batch)
		}
		if len(batch) > size {
			t.Fatalf("no batch of %d bytes", size)
		}
	}
}

// add appends a batch as the log does.
func add(t testing.TB, s *Segment, b record.Batch) {
	t.Helper()
	must.Succeed(t, appendBatch(s, b))
}

func appendBatch(s *Segment, batches ...record.Batch) error {
	var data []byte
	var described []Batch
	for _, b := range batches {
		described = append(described, BatchOf(b.Header(), s.size.Load()+int64(len(data))))
		data = append(data, b...)
	}
	return writerOf(s).Append(data, described...)
}

// appendOnFullDisk makes an append fail at the file of one kind.
func (d *disk) appendOnFullDisk(s *Segment, kind string, batches ...record.Batch) error {
	other, full := d.inject, failing(faultfs.WriteAt, kind, syscall.ENOSPC)
	defer func() { d.inject = other }()
	d.inject = full
	if err := appendBatch(s, batches...); !vfs.IsFull(err) {
		return errors.Join(errors.New("the append has not met the full disk"), err)
	}
	return nil
}

// writers holds the current writer of each segment, as a log would.
var writers sync.Map

func segmentOf(w *Writer, err error) (*Segment, error) {
	if err != nil {
		return nil, err
	}
	writers.Store(w.Segment, w)
	return w.Segment, nil
}

func keepWriter(w *Writer, err error) error {
	_, err = segmentOf(w, err)
	return err
}

// writerOf returns a finished writer for a segment that was never active.
func writerOf(s *Segment) *Writer {
	if w, ok := writers.Load(s); ok {
		return w.(*Writer)
	}
	return &Writer{Segment: s}
}

// scrub checks an inactive segment, if it needs that.
func scrub(s *Segment) error {
	if needed, err := s.NeedsCheck(); !needed || err != nil {
		return err
	}
	return recheck(s)
}

// wantFound looks up a time and expects the offset want, or no record if want is negative.
func wantFound(t testing.TB, s *Segment, ts, want int64) {
	t.Helper()
	size, err := s.Size()
	if err != nil {
		t.Fatal(err)
	}
	f, ok, err := s.OffsetForTime(ts, 0, size, nil)
	if err != nil || ok != (want >= 0) || ok && f.Offset != want {
		t.Errorf("time %d: %+v %v %v, want offset %d", ts, f, ok, err, want)
	}
}

// OffsetForTime runs a timestamp lookup in s alone. trace may be nil.
func (s *Segment) OffsetForTime(ts, from, end int64, trace *Trace) (TimestampOffset, bool, error) {
	if trace == nil {
		trace = new(Trace)
	}
	m, err := searchSegment(s, summary.Query{Earliest: ts, Latest: math.MaxInt64, From: from}, end, trace)
	return m.TimestampOffset, m.ok, err
}
