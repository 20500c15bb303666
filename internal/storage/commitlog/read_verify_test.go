package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// agedLog has two segments of six batches, each with two records and an index entry. All were written a minute ago.
func agedLog(t *testing.T, valueBytes int) (w *testLog, batches [][]byte) {
	cfg := DefaultConfig()
	cfg.IndexIntervalBytes, cfg.SegmentIndexBytes = 1, 240
	w = newTestLog(t, cfg)
	must.Succeed(t, w.open())
	for i := range int64(12) {
		if i == 6 {
			must.Succeed(t, w.log.Roll())
		}
		rows := []row{{ts: w.nowMs + i}, {ts: w.nowMs + i, value: strings.Repeat("v", valueBytes)}}
		_, err := w.append(record.None, -1, rows)
		must.Succeed(t, err)
		batch, err := readBytes(w.log, 2*i, 1)
		must.Succeed(t, err)
		batches = append(batches, batch)
	}
	w.nowMs += 60_000
	return w, batches
}

func readBytes(l *Log, offset int64, maxBytes int) ([]byte, error) {
	s, err := l.Read(offset, ReadOptions{MaxBytes: maxBytes, MinOneBatch: true, UpTo: l.EndOffset()})
	if err != nil {
		return nil, err
	}
	defer s.Release()
	return s.Bytes()
}

// checkReadsAround reads from every offset, beginning at first. Only the batch with the index bad may be missing.
func checkReadsAround(l *Log, batches [][]byte, bad, first int) error {
	for n := range 2 * len(batches) {
		offset := (first + n) % (2 * len(batches))
		i := offset / 2
		end := i/6*6 + 6
		if i <= bad {
			end = min(end, bad)
		}
		got, err := readBytes(l, int64(offset), 1<<20)
		if errors.Is(err, ErrCorruptMessage) != (i == bad) || !bytes.Equal(got, bytes.Join(batches[i:end], nil)) {
			return fmt.Errorf("offset %d: %d bytes, error %w", offset, len(got), err)
		}
	}
	return nil
}

func TestReadsDetectAnyFlippedBit(t *testing.T) {
	for _, bad := range []int{0, 3, 5, 6, 9, 11} {
		for pos := range record.HeaderSize + 2 {
			for i, first := range []int{bad / 6 * 12, 2 * bad, 2*bad + 1, bad / 6 * 12, 2 * bad, 2*bad + 1} {
				w, batches := agedLog(t, 1)
				notified := 0
				w.log.Attach(Role{Leads: true, Corrupted: func() { notified++ }})
				must.Succeed(t, w.mem.FlipBit(segmentPath(int64(bad/6*12), layout.Log), int64(bad%6*len(batches[0])+pos), i/3))
				err := checkReadsAround(w.log, batches, bad, first)
				found := w.log.CorruptRanges()
				if err != nil || notified != 1 || found[0].From != int64(2*bad) || found[0].To != int64(2*bad+2) {
					t.Errorf("batch %d, byte %d, bit %d, first read at %d: %v; found %+v", bad, pos, i/3, first, err, found)
				}
			}
		}
	}
}

func TestRaisedBaseOffsetOfTheLastBatch(t *testing.T) {
	for pos := range 8 {
		w, batches := agedLog(t, 1)
		must.Succeed(t, w.close())
		must.Succeed(t, w.mem.FlipBit(segmentPath(12, layout.Log), int64(5*len(batches[0])+pos), 0))
		must.Succeed(t, w.open())
		if err := checkReadsAround(w.log, batches, 11, 0); err != nil || w.log.EndOffset() != 24 {
			t.Errorf("byte %d: the log ends at %d, %v", pos, w.log.EndOffset(), err)
		}
	}
}

func TestUnreadableSectorIsCorruption(t *testing.T) {
	for _, bad := range []int{2, 11} {
		w, batches := agedLog(t, 20_000)
		name, pos := segmentPath(int64(bad/6*12), layout.Log), int64(bad%6*len(batches[0])+10_000)
		must.Succeed(t, w.mem.FailReads(name, pos, 512))
		must.Succeed(t, checkReadsAround(w.log, batches, bad, 0))
		must.Succeed(t, w.close())
		must.Succeed(t, w.open())
		must.Succeed(t, checkReadsAround(w.log, batches, bad, 0))
		if found := w.log.CorruptRanges(); len(found) != 1 || !strings.Contains(found[0].Err.Reason, "unreadable") {
			t.Errorf("found %+v", found)
		}

		f, err := w.mem.OpenFile(name, os.O_RDWR, 0)
		must.Succeed(t, err)
		_, err = f.WriteAt(batches[bad], pos-10_000) // the sector is readable again
		must.Succeed(t, errors.Join(err, f.Close()))
		w.nowMs += 60_000
		must.Succeed(t, checkReadsAround(w.log, batches, -1, 0))
	}
}

func TestUnreadableIndexIsRebuilt(t *testing.T) {
	for _, kind := range []string{layout.OffsetIndex, layout.TimeIndex} {
		w, batches := agedLog(t, 1)
		must.Succeed(t, w.close())
		must.Succeed(t, w.mem.FailReads(segmentPath(0, kind), 0, 8))
		must.Succeed(t, w.mem.FailReads(segmentPath(12, kind), 0, 8))
		must.Succeed(t, w.open())
		must.Succeed(t, checkReadsAround(w.log, batches, -1, 0))
	}
}

func TestWrongEpochCacheIsNotCorruption(t *testing.T) {
	w, batches := agedLog(t, 1)
	_, err := w.log.epochs.Note(7, 6)
	must.Succeed(t, err)
	must.Succeed(t, checkReadsAround(w.log, batches, -1, 0))
}

// However many slices wait to be sent, each refers to the segment's file, which the server can pass to sendfile.
func TestOlderDataIsServedFromTheFile(t *testing.T) {
	w, batches := agedLog(t, 170_000)
	first := w.log.view.Load().segments[0]
	file, err := first.PinUpTo(int64(6 * len(batches[0])))
	must.Succeed(t, err)
	defer first.Unpin()
	for range 40 {
		s, err := w.log.Read(0, ReadOptions{MaxBytes: 2 << 20, UpTo: 24})
		must.Succeed(t, err)
		defer s.Release()
		if s.File != file || s.SizeBytes != 6*len(batches[0]) {
			t.Fatalf("got %d bytes of a %T", s.SizeBytes, s.File)
		}
	}
	must.Succeed(t, w.mem.FlipBit(segmentPath(0, layout.Log), 300_000, 0))
	must.Succeed(t, checkReadsAround(w.log, batches, 1, 0)) // no read relies on an earlier verification
}

func TestOnlyFreshBatchesSkipVerification(t *testing.T) {
	w, _ := agedLog(t, 1)
	wantFresh := func(offset int64, want bool) {
		t.Helper()
		v := w.log.view.Load()
		end, err := v.endOf(v.floor(offset))
		must.Succeed(t, err)
		part, err := v.findIn(v.floor(offset), offset, v.end, end, ReadOptions{MaxBytes: 1}, func(readPart) {})
		must.Succeed(t, err)
		if fresh := part.verified.Next == 0; fresh != want {
			t.Errorf("offset %d of %d: fresh %v", offset, w.log.EndOffset(), fresh)
		}
	}
	for i := range int64(20) {
		_, err := w.append(record.None, -1, []row{{ts: w.nowMs}})
		must.Succeed(t, err)
		wantFresh(24+max(i-2, 0), true)
		wantFresh(24+i-7, false)
		w.nowMs += 300
	}
	w.nowMs -= 60_000
	wantFresh(43, false)
}

// BenchmarkReadOlderData measures a read of 1 MiB from the page cache, without sending it.
func BenchmarkReadOlderData(b *testing.B) {
	for _, batchBytes := range []int{1 << 10, 16 << 10} {
		now := time.UnixMilli(t0)
		l, err := Open(Options{FS: vfs.OS(), Dir: b.TempDir(), Topic: "t", Config: DefaultConfig(),
			Clock: func() time.Time { return now }})
		must.Succeed(b, err)
		perRead := 1 << 20 / batchBytes
		for range 24 * perRead {
			_, err := l.AppendAsLeader(newBatch(record.None, -1, 0, []row{{ts: t0, value: strings.Repeat("v", batchBytes)}}),
				AppendOptions{})
			must.Succeed(b, err)
		}
		for _, age := range []time.Duration{0, time.Minute} {
			now = now.Add(age)
			b.Run(fmt.Sprintf("batch=%d/age=%v", batchBytes, age), func(b *testing.B) {
				b.SetBytes(1 << 20)
				b.ReportAllocs()
				for i := 0; b.Loop(); i++ {
					s, err := l.Read(int64(i%24*perRead), ReadOptions{MaxBytes: 1 << 20, UpTo: l.EndOffset()})
					must.Succeed(b, err)
					s.Release()
				}
			})
		}
		must.Succeed(b, l.Abandon())
	}
}
