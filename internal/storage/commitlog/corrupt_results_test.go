package commitlog

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// overwrite changes a file in place, which also makes its sectors readable again.
func (w *testLog) overwrite(t *testing.T, name string, pos int, data []byte) {
	f, err := w.mem.OpenFile(name, os.O_RDWR, 0)
	must.Succeed(t, err)
	_, err = f.WriteAt(data, int64(pos))
	must.Succeed(t, errors.Join(err, f.Close()))
}

func TestLookupsDetectAFlippedHeader(t *testing.T) {
	for _, bad := range []int{0, 1, 3, 5, 6, 9, 11} {
		for bit := range 2 * record.HeaderSize {
			w, batches := agedLog(t, 1)
			ts := w.acked[2*bad].ts
			must.Succeed(t, w.mem.FlipBit(segmentPath(int64(bad/6*12), layout.Log), int64(bad%6*len(batches[0])+bit/2), bit%2))
			found, ok, err := w.log.OffsetForTime(ts, 24, nil)
			corrupt := w.log.CorruptRanges()
			if err != nil || ok && found.Offset != int64(2*bad+2) || len(corrupt) != 1 || corrupt[0].From != int64(2*bad) {
				t.Errorf("batch %d, byte %d: found %+v, %v, corruption %+v", bad, bit/2, found, err, corrupt)
			}
		}
	}
}

// sparselyIndexedLog has a rolled segment of equal batches of about 1 KB, in which lookups need the summary.
func sparselyIndexedLog(t *testing.T, batches int) (w *testLog, batchBytes int) {
	cfg := DefaultConfig()
	cfg.SegmentIndexBytes, cfg.IndexIntervalBytes = 24_000, 1<<20
	w = newTestLog(t, cfg)
	must.Succeed(t, w.open())
	for range batches {
		appendOne(t, w, strings.Repeat("v", 1000))
	}
	must.Succeed(t, w.log.Roll())
	return w, int(must.Value(w.mem.Stat(segmentPath(0, layout.Log))).Size()) / batches
}

// setBatchSize corrupts the length field of the batch at a position of the first segment.
func (w *testLog) setBatchSize(t *testing.T, pos, sizeBytes int) {
	const lengthAt, lengthEnd = 8, 12
	length := binary.BigEndian.AppendUint32(nil, uint32(sizeBytes-lengthEnd))
	w.overwrite(t, segmentPath(0, layout.Log), pos+lengthAt, length)
}

// A corrupt length can lead the scan of a summary block past the end of that block, where it reads no further header.
func TestLengthThatLeavesASummaryBlock(t *testing.T) {
	const batches, bad = 100, 40
	for _, jump := range []int{8 << 10, 32 << 10} {
		w, size := sparselyIndexedLog(t, batches)
		w.lookUpRecent(t) // after this, lookups begin with the summary
		w.setBatchSize(t, bad*size, size+jump)
		w.expectLookup(t, w.acked[bad+1].ts)
		w.expectCorrupt(t, bad)
	}
}

// A corrupt length that ends exactly at a later batch makes the batches in between look like a gap from compaction.
func TestLengthThatEndsAtALaterBatch(t *testing.T) {
	const batches, bad = 100, 46
	for _, finder := range []string{"fetch", "scrub"} {
		w, size := sparselyIndexedLog(t, batches)
		w.closeAsKafka(t)
		w.setBatchSize(t, bad*size, 4*size)
		must.Succeed(t, w.open())
		if finder == "scrub" {
			scrubAll(t, w)
			w.expectLookup(t, w.acked[bad+1].ts)
		}
		w.expectFetch(t, bad+1)
		w.expectCorrupt(t, bad)
	}
}

// The four bytes before a batch and the start of its header look like a message of magic 0 with a huge offset, which
// only an inactive segment can rule out.
func TestLengthThatEndsAtAFalseMessage(t *testing.T) {
	const batches, bad = 40, 32
	cfg := DefaultConfig()
	cfg.SegmentIndexBytes = 24_000
	w := newTestLog(t, cfg)
	must.Succeed(t, w.open())
	for range batches {
		appendOne(t, w, strings.Repeat("v", 2000))
	}
	size := int(must.Value(w.mem.Stat(segmentPath(0, layout.Log))).Size()) / batches
	w.nowMs += minuteMs // a fetch does not verify recent batches
	w.setBatchSize(t, bad*size, 5*size-4)
	for offset := int64(bad + 1); offset < batches; offset++ {
		w.expectLookup(t, w.acked[offset].ts)
		w.expectFetch(t, offset)
	}
	w.expectCorrupt(t, bad)
}

// A summary that is built during an outage of the disk lacks batches that can be read again after a restart.
func TestSummaryBuiltWhileSectorsWereUnreadable(t *testing.T) {
	w, size := sparselyIndexedLog(t, 100)
	w.closeAsKafka(t)
	name := segmentPath(0, layout.Log)
	data, modified := must.Value(vfs.ReadFile(w.mem, name)), must.Value(w.mem.Stat(name)).ModTime()
	must.Succeed(t, w.open(), w.mem.FailReads(name, int64(46*size), 4096))
	scrubAll(t, w)
	must.Succeed(t, w.close())
	w.overwrite(t, name, 0, data)
	must.Succeed(t, w.mem.Chtimes(name, modified), w.open())
	for _, r := range slices.Backward(w.acked) {
		w.expectLookup(t, r.ts)
	}
}

func (w *testLog) expectFetch(t *testing.T, offset int64) {
	t.Helper()
	data, err := readBytes(w.log, offset, 1)
	if h, _ := record.ParseHeader(data); err != nil || h.BaseOffset != offset {
		t.Fatalf("a fetch of offset %d returned offset %d, %v", offset, h.BaseOffset, err)
	}
}

// expectCorrupt checks that the log knows of corruption at exactly one offset.
func (w *testLog) expectCorrupt(t *testing.T, offset int64) {
	t.Helper()
	if corrupt := w.log.CorruptRanges(); len(corrupt) != 1 || corrupt[0].From != offset || corrupt[0].To != offset+1 {
		t.Errorf("corruption %+v, want offset %d", corrupt, offset)
	}
}

func TestMaxTimestampDetectsAFlippedOffsetOrEpoch(t *testing.T) {
	for _, pos := range []int{4, 6, 7, 12, 15} {
		w, batches := agedLog(t, 1)
		must.Succeed(t, w.mem.FlipBit(segmentPath(12, layout.Log), int64(5*len(batches[0])+pos), 0))
		found, _, err := w.log.MaxTimestamp(math.MaxInt64)
		if corrupt := w.log.CorruptRanges(); err != nil || found.Offset >= 22 || len(corrupt) != 1 {
			t.Errorf("byte %d: found %+v, %v, corruption %+v", pos, found, err, corrupt)
		}
	}
}

func TestTimeEntryMovedAmongEqualTimestamps(t *testing.T) {
	w := lateLog(t, 0)
	for i := range int64(80) {
		_, err := w.append(record.None, -1, []row{{ts: t0 + i/10, value: strings.Repeat("v", 5000)}})
		must.Succeed(t, err)
	}
	w.closeAsKafka(t)
	w.overwrite(t, segmentPath(0, layout.TimeIndex), 12+8, binary.BigEndian.AppendUint32(nil, 14))
	must.Succeed(t, w.open())
	if found, _, err := w.log.OffsetForTime(t0+1, 80, nil); err != nil || found.Offset != 10 {
		t.Errorf("found %+v, %v", found, err)
	}
}

func TestReadCommittedWaitsForACorruptMarker(t *testing.T) {
	w := newTestLog(t, smallConfig())
	w.replicated = true
	must.Succeed(t, w.open())
	must.Succeed(t, abortOne(w.log, 5, 0))
	must.Succeed(t, abortOne(w.log, 5, 1))
	o := record.DefaultBuilderOptions()
	o.ProducerID, o.ProducerEpoch = 5, 0
	commit, err := record.EndTxnMarker(o, t0, record.EndTxn{Commit: true})
	must.Succeed(t, err)
	_, err = w.log.AppendAsLeader(commit, AppendOptions{Origin: OriginCoordinator})
	must.Succeed(t, err)
	w.kill()
	data, err := vfs.ReadFile(w.mem, segmentPath(0, layout.Log))
	must.Succeed(t, err)
	must.Succeed(t, w.mem.FlipBit(segmentPath(0, layout.Log), int64(len(data)-len(commit)-2), 0))
	w.highWatermark = 5
	must.Succeed(t, w.open())
	for offset, want := range map[int64]error{0: nil, 2: ErrCorruptMessage, 4: nil} {
		s, err := w.log.Read(offset, ReadOptions{MinOneBatch: true, UpTo: 5, Isolation: ReadCommitted})
		s.Release()
		if !errors.Is(err, want) {
			t.Errorf("offset %d: aborted %v, error %v, want %v", offset, s.AbortedTxns, err, want)
		}
	}
}

func TestReplicaDropsARaisedLastBatchAfterACrash(t *testing.T) {
	for _, pos := range []int{0, 4, 6, 7, 12, 15} {
		w, batches := agedLog(t, 1)
		w.kill()
		must.Succeed(t, w.mem.FlipBit(segmentPath(12, layout.Log), int64(5*len(batches[0])+pos), 0))
		w.replicated = true
		must.Succeed(t, w.open())
		if epoch, _ := w.log.LatestEpoch(); epoch != 0 || w.log.EndOffset() != 22 {
			t.Errorf("byte %d: the log ends at %d in epoch %d", pos, w.log.EndOffset(), epoch)
		}
	}
}

func TestWrongEpochCacheAtTheEndOfASegment(t *testing.T) {
	w, batches := agedLog(t, 1)
	_, err := w.log.epochs.Note(7, 10)
	must.Succeed(t, err)
	must.Succeed(t, checkReadsAround(w.log, batches, -1, 0))
}

// withUnreadableBatch returns a log that has failed to read batch 2.
func withUnreadableBatch(t *testing.T) (*testLog, [][]byte) {
	w, batches := agedLog(t, 20_000)
	must.Succeed(t, w.mem.FailReads(segmentPath(0, layout.Log), 50_000, 512))
	must.Succeed(t, checkReadsAround(w.log, batches, 2, 0))
	return w, batches
}

func TestSectorBecomesReadableDuringItsRepair(t *testing.T) {
	w, batches := withUnreadableBatch(t)
	fetch := func(context.Context, int64) ([]byte, error) {
		w.overwrite(t, segmentPath(0, layout.Log), 2*len(batches[0]), batches[2])
		w.nowMs += 60_000
		return batches[2], checkReadsAround(w.log, batches, -1, 0)
	}
	_, err := w.log.Restorer().Repair(t.Context(), oneSource(24, fetch), nil)
	must.Succeed(t, err)
	must.Succeed(t, checkReadsAround(w.log, batches, -1, 0))
}

func TestReadableButCorruptSectorIsNotRetried(t *testing.T) {
	w, batches := withUnreadableBatch(t)
	w.overwrite(t, segmentPath(0, layout.Log), 42_000, bytes.Repeat([]byte("x"), 16_000))
	for range 3 {
		w.nowMs += 60_000
		must.Succeed(t, checkReadsAround(w.log, batches, 2, 0))
	}
	if n := w.log.env.Metrics.IndexesRebuilt.Load(); n != 1 {
		t.Errorf("the indexes were rebuilt %d times", n)
	}
}

// A follower fetches from its log end offset, so that must not lie beyond the records that it still has.
func TestTruncationInsideCorruptionLeavesNoGap(t *testing.T) {
	for _, known := range []bool{false, true} {
		for _, offset := range []int64{16, 17, 18, 21} {
			w, batches := agedLog(t, 1)
			size := len(batches[0])
			w.overwrite(t, segmentPath(12, layout.Log), 2*size, bytes.Repeat([]byte{0xff}, 3*size))
			if known {
				_, _ = readBytes(w.log, 16, 1)
			}
			must.Succeed(t, w.log.TruncateReplica(offset, false))
			if end, kept := w.log.EndOffset(), w.log.o.Metrics.CutBytes.Load(); end != 16 || kept != int64(4*size) {
				t.Errorf("offset %d, known %v: the log ends at %d, and %d bytes were kept", offset, known, end, kept)
			}
		}
	}
}
