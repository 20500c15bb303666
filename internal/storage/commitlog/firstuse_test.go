package commitlog

import (
	"errors"
	"math/rand/v2"
	"strconv"
	"testing"

	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/jobs/scrub"
	"tidemark/record"
	"tidemark/test/golden"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// TestIntactIndexesAreKept opens directories that Kafka closed in good order: what is looked over at the first use,
// offset and time lookups and reads of both isolation levels, finds nothing to rebuild.
func TestIntactIndexesAreKept(t *testing.T) {
	for _, c := range golden.Cases(t, "01-", "02-", "03-", "04-", "05-", "06-", "07-", "08-", "09-", "11-", "12-",
		"10-clean-intact") {
		tree := golden.Final
		if !c.Has(golden.Dir0) {
			tree = golden.After
		}
		t.Run(c.Name, func(t *testing.T) {
			mem := vfs.NewMem()
			c.CopyTo(t, mem, tree, goldenDir(c))
			o := Options{
				FS: mem, Dir: goldenDir(c), Topic: c.Info.Topic, Config: DefaultConfig(), Metrics: new(Metrics),
				LastRun: recovery.LastRun{Clean: true},
			}
			l := openGolden(t, o)
			defer func() { _ = l.Abandon() }()
			for offset := l.StartOffset(); offset < l.EndOffset(); {
				s, err := l.Read(offset, ReadOptions{
					MaxBytes: 1, MinOneBatch: true, UpTo: l.EndOffset(), Isolation: ReadCommitted,
				})
				if err != nil {
					t.Fatal(err)
				}
				data, err := s.Bytes()
				s.Release()
				if err != nil || len(data) == 0 {
					break
				}
				h, err := record.ParseHeader(data)
				if err != nil {
					t.Fatal(err)
				}
				offset = h.NextOffset()
			}
			if _, _, err := l.MaxTimestamp(l.EndOffset()); err != nil {
				t.Fatal(err)
			}
			m := &o.Metrics.Segment
			if n := m.IndexesRebuilt.Load() + m.TxnIndexesRebuilt.Load() + m.Corruptions.Load(); n != 0 {
				t.Errorf("%d indexes and %d transaction indexes rebuilt, %d damages found",
					m.IndexesRebuilt.Load(), m.TxnIndexesRebuilt.Load(), m.Corruptions.Load())
			}
		})
	}
}

// unsealedLog has three segments of three batches, the last one active, as Kafka would have left them: without seals.
func unsealedLog(t *testing.T) *testLog {
	t.Helper()
	w := threeSegments(t)
	must.Succeed(t, w.close())
	must.Succeed(t, w.mem.Remove(testDir+"/"+verification.File))
	must.Succeed(t, w.open())
	return w
}

func scrubAll(t *testing.T, w *testLog) {
	t.Helper()
	for done := false; !done; {
		var err error
		if _, done, err = w.scrub(100); err != nil {
			t.Fatal(err)
		}
	}
}

// TestScrubSeals proves every segment and seals it; the next opening takes the seals, unless they are void.
func TestScrubSeals(t *testing.T) {
	w := unsealedLog(t)
	if n, total := scrub.CountVerified(w.log); n != 0 || total != 3 {
		t.Errorf("%d of %d proven at the start", n, total)
	}
	scrubAll(t, w)
	if n := w.log.o.Metrics.Seals.Load(); n != 2 {
		t.Errorf("%d segments sealed", n)
	}
	must.Succeed(t, w.check())
	must.Succeed(t, w.close())

	for _, c := range []struct {
		name, file string
		at         int64
		invalidate int64
	}{
		{name: "nothing", file: ""},
		{name: "log, first header", file: layout.FileName(0, layout.Log), at: 20, invalidate: 1},
		{name: "log, last header", file: layout.FileName(0, layout.Log), at: 150, invalidate: 1},
		{name: "offset index", file: layout.FileName(3, layout.OffsetIndex), at: 3, invalidate: 1},
		{name: "time index", file: layout.FileName(3, layout.TimeIndex), at: 11, invalidate: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			after := w.crash(rand.New(rand.NewPCG(1, 1)), 1)
			after.clean = true
			if c.file != "" {
				must.Succeed(t, after.corrupt(command{"spoil", map[string]string{
					"file": c.file, "at": strconv.FormatInt(c.at, 10), "xor": "1",
				}}))
			}
			must.Succeed(t, after.open())
			after.rereadAfter, after.nowMs = month, after.nowMs+month.Milliseconds()
			scrubAll(t, after)
			m := after.log.o.Metrics
			if m.Segment.SealsInvalid.Load() != c.invalidate || m.Seals.Load() != c.invalidate {
				t.Errorf("%d seals void, %d made", m.Segment.SealsInvalid.Load(), m.Seals.Load())
			}
			got, err := after.readAround()
			must.Succeed(t, err)
			if lost := m.Segment.Corruptions.Load(); int(lost)+len(got) != 9 {
				t.Errorf("%d records, %d damages", len(got), lost)
			}
			must.Succeed(t, after.checkTimes(got))
			must.Succeed(t, after.log.Abandon())
		})
	}
}

// TestSealsRememberCorruption has a batch with a flipped bit, which a scrub finds: the next opening knows of it by the
// seal.
func TestSealsRememberCorruption(t *testing.T) {
	w := unsealedLog(t)
	must.Succeed(t, w.corrupt(command{"spoil", map[string]string{
		"file": layout.FileName(3, layout.Log), "at": "130", "xor": "4",
	}}))
	scrubAll(t, w)
	must.Succeed(t, w.close())
	must.Succeed(t, w.open())
	if _, err := w.log.Read(4, ReadOptions{MaxBytes: 1, MinOneBatch: true, UpTo: 9}); !errors.Is(err, ErrCorruptMessage) {
		t.Errorf("read of the damaged batch: %v", err)
	}
	if n := w.log.o.Metrics.Segment.Corruptions.Load(); n != 1 {
		t.Errorf("%d damages known", n)
	}
	got, err := w.readAround()
	must.Succeed(t, err)
	if len(got) != 8 {
		t.Errorf("%d records are served", len(got))
	}
	must.Succeed(t, w.checkTimes(got))
	must.Succeed(t, w.log.Abandon())
}

// TestRecoverySealsAnew has an old seal of a segment that recovery finds corrupt: it must not be taken later.
func TestRecoverySealsAnew(t *testing.T) {
	w := threeSegments(t) // sealed at the roll
	w.kill()
	must.Succeed(t, w.corrupt(command{"spoil", map[string]string{
		"file": layout.FileName(3, layout.Log), "at": "130", "xor": "4",
	}}))
	must.Succeed(t, w.open())
	must.Succeed(t, w.close())
	must.Succeed(t, w.open())
	_, err := w.log.Read(4, ReadOptions{MaxBytes: 1, MinOneBatch: true, UpTo: 9})
	if !errors.Is(err, ErrCorruptMessage) {
		t.Errorf("read of the damaged batch: %v", err)
	}
	must.Succeed(t, w.log.Abandon())
}
