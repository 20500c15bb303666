package commitlog

import (
	"context"
	"errors"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"testing"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/search/filter"
	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// rolled returns a log of segments with ten batches each. Batch i has offset i; write may add another one instead of
// the usual, which has the timestamp t0+i. All segments are copied, and the last two are local too.
func rolled(t *testing.T, segments int64, write func(w *writer, i int64) bool) *tieredPair {
	w := &tieredPair{t: t, whole: newWriter(t, tierOptions(1<<20, 200)), fakeTier: new(fakeTier)}
	for i := range 10 * segments {
		if write == nil || !write(w.whole, i) {
			w.whole.plain(t0+i, 50)
		}
		if i%10 == 9 {
			must.Succeed(t, w.whole.log.Roll())
		}
	}
	w.fakeTier.copies = w.fakeTier.put(t, "a", w.whole.log)
	var err error
	w.rows, err = readAll(w.whole.log)
	must.Succeed(t, err)
	o := tierOptions(1<<20, 200)
	o.Config.LocalRetentionBytes = 0
	w.log = w.fakeTier.tiered(t, o, w.whole.batches, 0, 10*segments-20, 10*segments-10)
	return w
}

var everything = ReadOptions{MaxBytes: 1 << 20, MinOneBatch: true, UpTo: math.MaxInt64, Isolation: ReadCommitted}

func (w *tieredPair) tiers() TieredLog { return w.log.TieredLog(w.t.Context()) }

// opened returns the files but logs and offset indexes that were opened since the last call.
func (w *tieredPair) opened() string {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(w.fakeTier.opened)) {
		if !strings.HasSuffix(name, layout.Log) && !strings.HasSuffix(name, layout.OffsetIndex) {
			names = append(names, strings.ReplaceAll(name[len("a/")+17:], " ", ""))
		}
	}
	w.fakeTier.reset()
	return strings.Join(names, " ")
}

func TestReaderNeedsTheStoreOnlyForRemoteResults(t *testing.T) {
	w := rolled(t, 6, nil)
	for offset, want := range map[int64]error{0: ErrRemote, 39: ErrRemote, 40: nil, 59: nil} {
		read, found := w.askRead(w.log, offset, everything), w.askTime(w.log, t0+offset, 60)
		if !errors.Is(read, want) || !errors.Is(found, want) {
			t.Errorf("offset %d: %v and %v, want %v", offset, read, found, want)
		}
	}
	must.Succeed(t, errors.Join(w.askMax(w.log), w.askTime(w.log, t0+25, 20)))

	w.fakeTier.unknown = true
	if got, err := w.log.Candidates(CandidateQuery{Filter: filter.Filter{From: 40, To: 60,
		Latest: math.MaxInt64}}); len(got.Ranges) == 0 {
		t.Errorf("no local candidates before the metadata is loaded: %v", err)
	}
	for _, l := range []asked{w.log, w.tiers()} {
		must.Succeed(t, w.askRead(l, 40, everything))
		for _, err := range []error{w.askRead(l, 39, everything), w.askTime(l, t0+50, 60), w.askMax(l)} {
			if !errors.Is(err, ErrTierUnknown) {
				t.Errorf("before the metadata is loaded: %v", err)
			}
		}
	}
	must.Succeed(t, w.log.SetStartOffset(40))
	must.Succeed(t, errors.Join(w.askTime(w.log, t0, 60), w.askMax(w.log)))
	if err := w.askRead(w.tiers(), 39, everything); !errors.As(err, new(*OffsetOutOfRangeError)) || w.fakeTier.uses > 0 {
		t.Errorf("below the start: %v, after %d uses of the store", err, w.fakeTier.uses)
	}
}

// Kafka takes only the local segments for the largest timestamp, and skips all remote ones in the lookup by time.
func TestRemoteResultsThatKafkaMisses(t *testing.T) {
	w := rolled(t, 6, func(w *writer, i int64) bool {
		if i == 3 {
			w.plain(t0+1000, 50)
		}
		return i == 3
	})
	if f, found, err := w.tiers().MaxTimestamp(60); err != nil || !found || f.Offset != 3 {
		t.Errorf("largest timestamp: %+v, %v, %v", f, found, err)
	}
	must.Succeed(t, w.log.SetStartOffset(5))
	if f, found, err := w.tiers().OffsetForTime(t0+20, 60, nil); err != nil || !found || f.Offset != 20 {
		t.Errorf("time: %+v, %v, %v", f, found, err)
	}
	if f, found, err := w.tiers().MaxTimestamp(60); err != nil || !found || f.Offset != 59 {
		t.Errorf("largest timestamp after DeleteRecords: %+v, %v, %v", f, found, err)
	}
}

// The description of a segment without timestamps has the time of its file, which no record has.
func TestRemoteSegmentWithoutTimestamps(t *testing.T) {
	w := rolled(t, 5, func(w *writer, i int64) bool {
		if i/10 == 1 {
			w.plain(record.NoTimestamp, 50)
		}
		return i/10 == 1
	})
	offline, err := OpenReader(w.described(true))
	must.Succeed(t, err)
	for _, l := range []asked{w.tiers(), offline} {
		must.Succeed(t, errors.Join(w.askTime(l, t0+15, 50), w.askTime(l, t0+100, 50), w.askMax(l)))
	}
	if n := w.log.o.Metrics.Segment.IndexesRebuilt.Load(); n > 0 {
		t.Errorf("%d rebuilds", n)
	}
}

func TestReadCommittedAsksFewSegments(t *testing.T) {
	w := rolled(t, 30, func(w *writer, i int64) bool {
		switch {
		case i == 22 || i == 272: // one ends three segments later, and the other in a local segment
			w.inTxn(1, t0+i)
		case i == 55 || i == 295:
			w.end(1, t0+i, false)
		case i/10 >= 10 && i/10 < 27 && i%10 == 3:
			w.inTxn(2, t0+i)
		case i/10 >= 10 && i/10 < 27 && i%10 == 5:
			w.end(2, t0+i, false)
		default:
			return false
		}
		return true
	})
	for offset := range int64(300) {
		must.Succeed(t, errors.Join(w.askRead(w.tiers(), offset, everything),
			w.askRead(w.tiers(), offset, ReadOptions{MinOneBatch: true, UpTo: 300, Isolation: ReadCommitted})))
	}
	for offset, want := range map[int64]string{
		0: "040.snapshot", 20: "040.snapshot 050.txnindex", 30: "040.snapshot 050.txnindex",
		100: "100.snapshot 100.txnindex", 260: "260.txnindex", 270: "",
	} {
		w.log.remote.current.Store(nil) // forget the snapshots
		w.opened()
		must.Succeed(t, w.askRead(w.tiers(), offset, everything))
		if got := w.opened(); got != want {
			t.Errorf("offset %d opened %q, want %q", offset, got, want)
		}
		must.Succeed(t, w.askRead(w.tiers(), offset, everything))
		if got := w.opened(); strings.Contains(got, layout.Snapshot) {
			t.Errorf("offset %d opened %q again", offset, got)
		}
	}

	w.fakeTier.copies = slices.Delete(slices.Clone(w.fakeTier.copies), 4, 5)
	must.Succeed(t, w.askRead(w.tiers(), 10, everything))
	if err := w.askRead(w.tiers(), 30, everything); !errors.Is(err, segment.ErrRemoteFailed) ||
		!strings.Contains(err.Error(), "offsets 40 to 49 of t-0") {
		t.Errorf("a transaction is open before a gap: %v", err)
	}
}

// The log changes at each use of the store in turn.
func TestLogChangesDuringRemoteCall(t *testing.T) {
	changes := map[string]func(*tieredPair) error{
		"local retention": func(w *tieredPair) error {
			_, err := w.log.DeleteOldSegments(w.log.o.Clock())
			if err == nil && w.log.FirstBaseOffset() < 50 {
				err = errors.New("no segment was deleted")
			}
			return err
		},
		"truncation": func(w *tieredPair) error { return w.log.TruncateTo(48) },
	}
	for name, change := range changes {
		for at, happened := int64(1), true; happened; at += 3 {
			w := rolled(t, 6, func(w *writer, i int64) bool {
				switch i {
				case 2:
					w.inTxn(1, t0+i)
				case 44:
					w.end(1, t0+i, false)
				case 7:
					w.plain(t0+1000, 50)
				}
				return i == 2 || i == 44 || i == 7
			})
			must.Succeed(t, w.log.SetStartOffset(8))
			happened, w.fakeTier.before = false, func() error {
				if w.fakeTier.uses == at {
					happened = true
					must.Succeed(t, change(w))
				}
				return nil
			}
			if err := errors.Join(w.askRead(w.tiers(), 8, everything), w.askTime(w.tiers(), t0+45, 48)); err != nil {
				t.Fatalf("%s at use %d: %v", name, at, err)
			}
		}
	}
}

func TestRetentionDeletesObjectDuringCall(t *testing.T) {
	for _, read := range []bool{false, true} {
		w := rolled(t, 6, nil)
		w.fakeTier.before = func() error {
			w.fakeTier.before, w.fakeTier.copies = nil, w.fakeTier.copies[2:]
			must.Succeed(t, w.log.SetStartOffset(20))
			return errors.New("no such object")
		}
		if !read {
			must.Succeed(t, w.askTime(w.tiers(), t0, 60))
		} else if err := w.askRead(w.tiers(), 0, everything); !errors.As(err, new(*OffsetOutOfRangeError)) {
			t.Error(err)
		}
	}
}

func TestRemoteCorruptionIsReportedOnce(t *testing.T) {
	w := rolled(t, 5, nil)
	size := len(w.whole.batches[0])
	filesOf(w.fakeTier.copies[1])[layout.Log][5*size-1] ^= 1
	for range 2 {
		s, err := w.tiers().Read(10, everything)
		must.Succeed(t, err)
		if s.SizeBytes != 4*size {
			t.Errorf("%d bytes before the damage, want %d", s.SizeBytes, 4*size)
		}
		if err := w.askRead(w.tiers(), 14, everything); !errors.Is(err, ErrCorruptMessage) ||
			!strings.Contains(err.Error(), "a/00000000000000000010") {
			t.Errorf("at the damage: %v", err)
		}
		must.Succeed(t, w.askRead(w.tiers(), 15, everything))
		if f, _, err := w.tiers().OffsetForTime(t0+14, 50, nil); err != nil || f.Offset != 15 {
			t.Errorf("time: %+v, %v", f, err)
		}
	}
	page, err := w.tiers().Reader()
	must.Succeed(t, err)
	_, local := w.log.FirstCorruption()
	if n := w.log.o.Metrics.Segment.Corruptions.Load(); n != 1 || local || page.AfterCorruption(14) != 15 {
		t.Errorf("%d damages; local: %v; they end at %d", n, local, page.AfterCorruption(14))
	}
}

// large returns a log whose first segment has 100 batches with values of a size.
func large(t *testing.T, valueBytes int) *tieredPair {
	o := tierOptions(1<<30, 4096)
	w := &tieredPair{t: t, whole: newWriter(t, o), fakeTier: new(fakeTier)}
	for i := range int64(100) {
		w.whole.plain(t0+i, valueBytes)
	}
	must.Succeed(t, w.whole.log.Roll())
	w.fakeTier.copies = w.fakeTier.put(t, "a", w.whole.log)
	w.whole.plain(t0+100, 1)
	w.log = w.fakeTier.tiered(t, tierOptions(1<<30, 4096), w.whole.batches[100:], 0, 100)
	return w
}

var oneBatch = ReadOptions{MinOneBatch: true, UpTo: math.MaxInt64, Isolation: ReadCommitted}

// No call lasts long enough for the whole rebuild.
func TestRemoteRebuildContinuesInLaterCalls(t *testing.T) {
	w := large(t, 20_000)
	d := w.fakeTier.copies[0]
	offsets := filesOf(d)[layout.OffsetIndex]
	offsets[80*8-1] ^= 1
	for calls := 1; ; calls++ {
		ctx, cancel := context.WithCancel(t.Context())
		limit := w.fakeTier.bytes + d.SizeBytes/5
		w.fakeTier.before = func() error {
			if w.fakeTier.bytes > limit {
				cancel()
			}
			return nil
		}
		err := w.askRead(w.log.TieredLog(ctx), 80, oneBatch)
		cancel()
		if err == nil && calls > 4 {
			break
		}
		if !errors.Is(err, context.Canceled) || !errors.Is(err, segment.ErrRemoteFailed) || calls > 8 {
			t.Fatalf("call %d: %v", calls, err)
		}
	}
	w.fakeTier.before = nil
	w.fakeTier.reset()
	must.Succeed(t, w.askRead(w.tiers(), 80, oneBatch))
	if n := w.log.o.Metrics.Segment.IndexesRebuilt.Load(); n != 1 || w.fakeTier.bytes > 100_000 {
		t.Errorf("%d rebuilds, and the same fetch again read %d bytes", n, w.fakeTier.bytes)
	}
}

func TestRemoteIndexWithoutEntriesIsRebuilt(t *testing.T) {
	w := large(t, 200_000)
	filesOf(w.fakeTier.copies[0])[layout.OffsetIndex] = nil
	must.Succeed(t, errors.Join(w.askRead(w.tiers(), 97, oneBatch), w.askRead(w.tiers(), 98, oneBatch)))
	w.fakeTier.reset()
	must.Succeed(t, w.askRead(w.tiers(), 99, oneBatch))
	if w.fakeTier.uses > 30 {
		t.Errorf("%d uses of the store for one batch", w.fakeTier.uses)
	}
}

func TestCallersShareOneRemoteRebuild(t *testing.T) {
	w := large(t, 5000)
	clear(filesOf(w.fakeTier.copies[0])[layout.TimeIndex][12:])
	var callers sync.WaitGroup
	for i := range int64(8) {
		callers.Go(func() {
			if f, _, err := w.tiers().OffsetForTime(t0+10*i+5, 100, nil); err != nil || f.Offset != 10*i+5 {
				t.Errorf("%+v, %v", f, err)
			}
		})
	}
	callers.Wait()
	if n := w.log.o.Metrics.Segment.IndexesRebuilt.Load(); n != 1 {
		t.Errorf("%d rebuilds", n)
	}
}

func TestLegacyOffsetsIncludeRemoteSegments(t *testing.T) {
	w := rolled(t, 5, nil)
	must.Succeed(t, w.log.SetStartOffset(13))
	want := func(ts int64, limit int, want ...int64) {
		t.Helper()
		if got, err := w.log.LegacyOffsets(ts, limit, -1); err != nil || !slices.Equal(got, want) {
			t.Errorf("time %d: %v, %v; want %v", ts, got, err, want)
		}
	}
	want(legacyLatest, 10, 50, 40, 30, 20, 13)
	want(t0+29, 10, 20, 13)
	w.fakeTier.unknown = true
	want(legacyEarliest, 10, 13)
	want(legacyLatest, 1, 50)
	if _, err := w.log.LegacyOffsets(t0+29, 10, -1); !errors.Is(err, ErrTierUnknown) || w.fakeTier.uses > 0 {
		t.Errorf("%v, after %d uses of the store", err, w.fakeTier.uses)
	}
}

func TestDescribedSegmentsCostNoRequest(t *testing.T) {
	for _, local := range []bool{false, true} {
		w := rolled(t, 6, nil)
		w.fakeTier.copies[1] = w.fakeTier.copies[1].Until(15)
		o, remote := w.described(local), 6
		if local {
			remote = 4
		}
		r, err := OpenReader(o)
		must.Succeed(t, err)
		segments, err := r.Segments()
		must.Succeed(t, err)
		outline, err := r.Outline()
		must.Succeed(t, errors.Join(err, logview.LoadMaxTimestamps(r.Listing()),
			logview.LoadMaxTimestampsBefore(r.Listing(), t0+35)))
		var each []SegmentInfo
		_, end, err := EachSegment(o, func(s SegmentInfo) error { each = append(each, s); return nil })
		must.Succeed(t, err)
		if end != 60 || r.EndOffset() != 60 || !slices.Equal(each, segments) || w.fakeTier.uses > 0 {
			t.Fatalf("ends %d and %d after %d uses of the store:\n%+v\n%+v", end, r.EndOffset(), w.fakeTier.uses, each, segments)
		}
		for i, s := range segments {
			if s.Remote != (i < remote) || outline[i].Remote != s.Remote || s.LargestTimestamp != t0+int64(10*i+9) {
				t.Errorf("segment %d: %+v, %+v", i, s, outline[i])
			}
		}

		trace, found, err := logview.TraceOffset(r.Listing(), 27)
		must.Succeed(t, errors.Join(err, r.EachStretch(t0+25, t0+26, 0, 60, func(Stretch) error { return nil })))
		if !found || !trace.Remote || trace.SegmentBase != 20 || trace.OffsetEntry.Offset <= 20 {
			t.Errorf("trace: %+v", trace)
		}
		for name := range w.fakeTier.opened {
			if !strings.Contains(name, "020 ") {
				t.Errorf("opened %s", name)
			}
		}
		if size, err := segment.ClippedSize(t.Context(), w.fakeTier.copies[1]); size != int64(5*len(w.whole.batches[0])) {
			t.Errorf("%d bytes up to the cut, %v", size, err)
		}
	}
}

func TestReaderOfBothTiersShowsRemoteFiles(t *testing.T) {
	w := rolled(t, 5, nil)
	page, err := w.tiers().Reader()
	must.Succeed(t, err)
	outline, err := page.Outline()
	must.Succeed(t, err)
	if len(outline) != 5 || !outline[2].Remote || outline[3].Remote || w.fakeTier.uses > 0 {
		t.Fatalf("%+v, after %d uses of the store", outline, w.fakeTier.uses)
	}
	for _, base := range []int64{10, 30} {
		name := layout.FileName(base, layout.OffsetIndex)
		got, err := vfs.ReadFile(page.FS(), page.path(name))
		if want := filesOf(w.fakeTier.copies[base/10])[layout.OffsetIndex]; err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %x, %v; want %x", name, got, err, want)
		}
	}
	must.Succeed(t, errors.Join(page.Close(), w.log.TruncateTo(35)))
	err = page.EachStretch(0, math.MaxInt64, 30, 50, func(Stretch) error { return io.EOF })
	if !errors.Is(err, ErrClosed) {
		t.Errorf("stretches of a truncated segment: %v", err)
	}
	must.Succeed(t, w.askRead(page, 34, oneBatch))
}

// manyRemote returns a log after 10 000 remote segments, whose files must not be needed.
func manyRemote(t testing.TB) *Log {
	s := new(fakeTier)
	for i := range int64(10_000) {
		s.copies = append(s.copies, segment.Remote{Base: 10 * i, Next: 10*i + 10, LargestTimestamp: t0 + i})
	}
	batch := record.Batch(newBatch(record.None, -1, 0, []row{{ts: t0 + 20_000}}))
	batch.SetBaseOffset(100_000)
	return s.tiered(t, tierOptions(1<<20, 4096), [][]byte{batch}, 0, 100_000)
}

func TestChoiceAmongManyRemoteSegments(t *testing.T) {
	l := manyRemote(t)
	var trace Trace
	if f, _, err := l.OffsetForTime(t0+10_000, math.MaxInt64, &trace); err != nil || f.Offset != 100_000 ||
		trace.SegmentsConsidered > 20 {
		t.Errorf("%+v, %v after %d segments", f, err, trace.SegmentsConsidered)
	}
	before := l.remote.current.Load()
	if _, _, err := l.OffsetForTime(t0+9_999, math.MaxInt64, nil); !errors.Is(err, ErrRemote) ||
		l.remote.current.Load() != before {
		t.Errorf("%v, or the maxima were computed again", err)
	}
}

func BenchmarkLocalResultAfterManyRemoteSegments(b *testing.B) {
	l := manyRemote(b)
	b.ReportAllocs()
	for b.Loop() {
		_, _, err := l.OffsetForTime(t0+10_000, math.MaxInt64, nil)
		must.Succeed(b, err)
	}
}

func TestMaxTimestampIgnoresOverstatedRemoteMetadata(t *testing.T) {
	w := rolled(t, 6, func(w *writer, i int64) bool {
		w.plain(t0-i, 50)
		return true
	})
	w.fakeTier.copies[0].LargestTimestamp, w.fakeTier.copies[1].LargestTimestamp = t0+2, t0+1
	must.Succeed(t, w.askMax(w.tiers()))
}
