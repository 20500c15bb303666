package commitlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// kafkaLeaves returns the offsets that Kafka's recovery leaves in a directory after an unclean shutdown: it begins with
// the segment that holds the recovery point, and deletes all from the first bad batch on.
func kafkaLeaves(w *testLog, point int64) (kept []int64, err error) {
	entries, err := w.mem.ReadDir(testDir)
	if err != nil {
		return nil, err
	}
	var bases []int64
	for _, e := range entries {
		if base, kind, ok := layout.ParseFile(e.Name()); ok && kind == layout.Log {
			bases = append(bases, base)
		}
	}
	for i, base := range bases {
		rest, err := vfs.ReadFile(w.mem, filepath.Join(testDir, layout.FileName(base, layout.Log)))
		if err != nil {
			return nil, err
		}
		for recovers := i+1 == len(bases) || bases[i+1] > point; len(rest) > 0; {
			h, entry, more, err := record.NextEntry(rest)
			switch {
			case err == nil && record.ValidCRC(entry):
				kept, rest = append(kept, h.BaseOffset), more
			case recovers:
				return kept, nil
			default:
				rest = rest[1:] // an unchanged segment also keeps the good batches after its corruption
			}
		}
	}
	return kept, nil
}

// corruptBatch changes one byte of the batch with an offset; all batches of the test have one record.
func corruptBatch(t *testing.T, w *testLog, base, offset, at int64) {
	t.Helper()
	name := filepath.Join(testDir, layout.FileName(base, layout.Log))
	log, err := vfs.ReadFile(w.mem, name)
	must.Succeed(t, err)
	for pos := int64(0); ; {
		h, _, _, err := record.NextEntry(log[pos:])
		must.Succeed(t, err)
		if h.BaseOffset == offset {
			log[pos+at] ^= 1
			break
		}
		pos += int64(h.SizeBytes)
	}
	must.Succeed(t, vfs.WriteFileAtomic(w.mem, name, log))
}

const inRecord = record.HeaderSize // a byte that the checksum covers

func appendOne(t *testing.T, w *testLog, value string) {
	t.Helper()
	_, err := w.append(record.None, -1, []row{{ts: t0 + int64(len(w.acked)), value: value}})
	must.Succeed(t, err)
}

// TestKafkaKeepsWhatFollowsCorruption has records acknowledged after corruption was found, and kills the broker.
// Kafka's recovery must leave them.
func TestKafkaKeepsWhatFollowsCorruption(t *testing.T) {
	for name, c := range map[string]struct {
		rolls int64   // so many records to a segment
		point int64   // in the checkpoint
		bad   []int64 // offsets
	}{
		"in the last segment":             {6, 0, []int64{2}},
		"below the recovery point":        {6, 6, []int64{2}},
		"two":                             {6, 6, []int64{1, 4}},
		"in an earlier segment":           {2, 0, []int64{2}},
		"at the end of an earlier one":    {2, 0, []int64{3}},
		"the whole of an earlier one":     {2, 2, []int64{2, 3}},
		"at the end of what was durable":  {6, 6, []int64{5}},
		"the last segment, which durable": {2, 6, []int64{4, 5}},
		"everywhere":                      {3, 6, []int64{0, 2, 3, 5}},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTestLog(t, smallConfig())
			must.Succeed(t, w.open())
			for i := range int64(6) {
				if i > 0 && i%c.rolls == 0 {
					must.Succeed(t, w.log.Roll())
				}
				appendOne(t, w, "v")
			}
			w.kill()
			for _, offset := range c.bad {
				corruptBatch(t, w, offset/c.rolls*c.rolls, offset, inRecord)
			}
			if _, err := w.mem.Stat(filepath.Join(testDir, verification.File)); err == nil { // a sealed segment is not reread
				must.Succeed(t, w.mem.Remove(filepath.Join(testDir, verification.File)))
			}
			w.point = c.point
			must.Succeed(t, w.open())
			if end := w.log.EndOffset(); end != 6 {
				t.Fatalf("the log ends at %d", end)
			}
			w.point = w.log.RecoveryPoint() // as written when all logs are loaded
			if got, err := kafkaLeaves(w, w.point); err != nil || len(got) != 6-len(c.bad) {
				t.Errorf("before any append, Kafka's recovery leaves %v (%v)", got, err)
			}
			for range 3 {
				appendOne(t, w, "new")
			}
			w.kill()
			w.checkAfter(t, c.bad)
		})
	}
}

// checkAfter checks that Kafka's recovery leaves all records but the bad ones, and that the log serves them, after a
// kill and after a clean shutdown.
func (w *testLog) checkAfter(t *testing.T, bad []int64) {
	t.Helper()
	var want []int64
	for _, r := range w.acked {
		if !slices.Contains(bad, r.offset) {
			want = append(want, r.offset)
		}
	}
	if got, err := kafkaLeaves(w, w.point); err != nil || !slices.Equal(got, want) {
		t.Fatalf("Kafka's recovery leaves %v of %v, with recovery point %d (%v)", got, want, w.point, err)
	}
	for range 2 {
		must.Succeed(t, w.open())
		got, err := w.readAround()
		must.Succeed(t, err)
		var offsets []int64
		for _, r := range got {
			offsets = append(offsets, r.offset)
		}
		if !slices.Equal(offsets, want) {
			t.Fatalf("the log has %v, not %v", offsets, want)
		}
		for _, offset := range bad {
			_, err := w.log.Read(offset, ReadOptions{MaxBytes: 1, UpTo: w.log.EndOffset()})
			if !errors.Is(err, ErrCorruptMessage) {
				t.Errorf("read at %d: %v", offset, err)
			}
		}
		must.Succeed(t, w.close())
	}
}

// In TestCorruptionFoundWhileRunning, a reader finds corruption in the active segment. From then on, the records after
// the corruption and all new records must survive Kafka's recovery.
func TestCorruptionFoundWhileRunning(t *testing.T) {
	finders := map[string]func(l *Log) error{
		"read": func(l *Log) error {
			s, err := l.Read(0, ReadOptions{MaxBytes: 1 << 20, UpTo: l.EndOffset()})
			s.Release()
			return err
		},
		"lookup": func(l *Log) error { _, _, err := l.OffsetForTime(t0+4, l.EndOffset(), nil); return err },
	}
	for name, find := range finders {
		for _, point := range []int64{0, 6} {
			t.Run(fmt.Sprint(name, point), func(t *testing.T) {
				w := newTestLog(t, smallConfig())
				must.Succeed(t, w.open())
				for range 6 {
					appendOne(t, w, "v")
				}
				must.Succeed(t, w.close())
				corruptBatch(t, w, 0, 2, 10) // its length, so that a scan of the headers notices
				w.point = point
				must.Succeed(t, w.open())
				appendOne(t, w, "behind")
				must.Succeed(t, find(w.log))
				if w.point != 7 {
					t.Errorf("the recovery point was written as %d", w.point)
				}
				w.kill()
				if got, err := kafkaLeaves(w, w.point); err != nil || !slices.Contains(got, 6) {
					t.Errorf("Kafka's recovery leaves %v (%v)", got, err)
				}
				must.Succeed(t, w.open())
				appendOne(t, w, "new")
				must.Succeed(t, w.close())
				w.checkAfter(t, []int64{2})
			})
		}
	}
}

// TestCleanEndStays corrupts the end of a log that was closed in good order. It ends where it did: the offsets of what
// is lost are not given out again.
func TestCleanEndStays(t *testing.T) {
	last := func(size int64, log []byte) []byte { return log[int64(len(log))-size:] }
	corruptions := map[string]struct {
		corrupt func(size int64, log []byte) []byte
		bad     []int64 // offsets that must be reported as corrupt
		lost    []int64
	}{
		"checksum": {func(size int64, log []byte) []byte { last(size, log)[inRecord] ^= 1; return log }, []int64{5}, nil},
		"two checksums": {func(size int64, log []byte) []byte {
			last(size, log)[inRecord] ^= 1
			last(2*size, log)[inRecord] ^= 1
			return log
		}, []int64{4, 5}, nil},
		"last offset": {func(size int64, log []byte) []byte { last(size, log)[25] ^= 1; return log }, []int64{5}, nil},
		"length too large": {func(size int64, log []byte) []byte {
			binary.BigEndian.PutUint32(last(size, log)[8:], uint32(size))
			return log
		}, []int64{5}, nil},
		"length too small": {func(size int64, log []byte) []byte {
			binary.BigEndian.PutUint32(last(size, log)[8:], uint32(size-14))
			return log
		}, []int64{5}, nil},
		"length of the one before": {func(size int64, log []byte) []byte {
			last(2*size, log)[8] = 0x70
			last(size, log)[inRecord] ^= 1
			return log
		}, []int64{4, 5}, nil},
		"torn":   {func(size int64, log []byte) []byte { return log[:int64(len(log))-size/2] }, []int64{5}, nil},
		"zeros":  {func(size int64, log []byte) []byte { clear(last(size, log)); return log }, []int64{5}, nil},
		"gone":   {func(size int64, log []byte) []byte { return log[:int64(len(log))-size] }, nil, []int64{5}},
		"behind": {func(_ int64, log []byte) []byte { return append(log, "garbage"...) }, nil, nil},
	}
	for name, d := range corruptions {
		witnesses := []string{"all", "recovery point", "snapshot", "epoch", "high watermark"}
		if strings.Contains(name, "checksum") {
			witnesses = append(witnesses, "batch headers")
		}
		for _, witness := range witnesses {
			t.Run(name+", by "+witness, func(t *testing.T) {
				w := newTestLog(t, smallConfig())
				must.Succeed(t, w.open())
				for range 6 {
					appendOne(t, w, "v")
				}
				if witness == "epoch" || witness == "all" {
					must.Succeed(t, w.log.AssignEpoch(3))
				}
				must.Succeed(t, w.close())
				file := filepath.Join(testDir, layout.FileName(0, layout.Log))
				log, err := vfs.ReadFile(w.mem, file)
				must.Succeed(t, err)
				must.Succeed(t, vfs.WriteFileAtomic(w.mem, file, d.corrupt(int64(len(log)/6), log)))
				w.leaveOnly(t, witness)
				must.Succeed(t, w.open())
				if end := w.log.EndOffset(); end != 6 {
					t.Fatalf("the log ends at %d", end)
				}
				w.point = w.log.RecoveryPoint()
				appendOne(t, w, "new")
				if last := w.acked[6].offset; last != 6 {
					t.Errorf("the next record has offset %d", last)
				}
				w.kill()
				w.acked = slices.DeleteFunc(w.acked, func(r row) bool { return slices.Contains(d.lost, r.offset) })
				w.checkAfter(t, d.bad)
			})
		}
	}
}

// leaveOnly removes every record of where the log ended, except one.
func (w *testLog) leaveOnly(t *testing.T, witness string) {
	t.Helper()
	if witness == "all" {
		return
	}
	if witness != "recovery point" {
		w.point = 0
	}
	if witness == "high watermark" {
		w.highWatermark = 6
	}
	for name := range files(t, w.mem, testDir) {
		if strings.HasSuffix(name, ".snapshot") && witness != "snapshot" ||
			name == checkpoint.LeaderEpochFile && witness != "epoch" {
			must.Succeed(t, w.mem.Remove(filepath.Join(testDir, name)))
		}
	}
}
