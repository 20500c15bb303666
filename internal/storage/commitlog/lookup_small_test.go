package commitlog

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/segment"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

// smallLog has batches of one record with timestamps up to 3, so that every lookup can be compared with a scan.
type smallLog struct{ *replicaLog }

func newSmallLog(t *testing.T, maxima ...int64) smallLog {
	l := smallLog{newReplica(t, 0)}
	l.log.o.Background = func(func()) {} // the flushes would take most of the time
	l.addSegments(maxima...)
	return l
}

// addSegments adds one segment for each timestamp. Its second record is older than the first.
func (l smallLog) addSegments(maxima ...int64) {
	for _, ts := range maxima {
		end := l.log.EndOffset()
		if end > l.log.ActiveBaseOffset() {
			must.Succeed(l.t, l.log.Roll())
		}
		replicate(l.t, l.log, fetched(end, ts, 0), fetched(end+1, ts-1, 0))
		l.acked = append(l.acked, row{offset: end, ts: ts}, row{offset: end + 1, ts: ts - 1})
	}
}

func (l smallLog) truncate(offset int64) {
	must.Succeed(l.t, l.log.TruncateTo(offset))
	l.acked = l.visible(0, offset)
}

// merge replaces the segments i and i+1 with one that lacks their first record.
func (l smallLog) merge(i int) {
	segments := l.log.view.Load().segments[i:]
	base := segments[0].BaseOffset()
	l.acked = slices.DeleteFunc(l.acked, func(r row) bool { return r.offset == base })
	var batches [][]byte
	for _, r := range l.visible(base, segments[2].BaseOffset()) {
		batches = append(batches, fetched(r.offset, r.ts, 0))
	}
	must.Succeed(l.t, l.log.Commit(logview.Edit{Old: segments[:2],
		New: []*segment.Segment{replacement(l.t, l.log, base, batches...)}}))
}

// checkLookups asks for each record with the visible end just after it and at it.
func (l smallLog) checkLookups(after string) {
	end := l.log.EndOffset()
	check := func(rows []row, ts int64, find func(upTo int64) (TimestampOffset, bool, error)) {
		want := row{offset: end}
		if i := slices.IndexFunc(rows, func(r row) bool { return r.ts >= ts }); i >= 0 {
			want = rows[i]
		}
		for _, upTo := range []int64{min(want.offset+1, end), want.offset} {
			got, ok, err := find(upTo)
			if err != nil || ok != (want.offset < upTo) || ok && (got.Offset != want.offset || got.Timestamp != want.ts) {
				l.t.Fatalf("after %s, time %d below offset %d in %v: %+v, %v, %v", after, ts, upTo, rows, got, ok, err)
			}
		}
	}
	rows := l.visible(l.log.StartOffset(), end)
	for _, ts := range []int64{1, 3, 4, 2} {
		check(rows, ts, func(upTo int64) (TimestampOffset, bool, error) { return l.log.OffsetForTime(ts, upTo, nil) })
	}
	check(rows, slices.MaxFunc(rows, func(a, b row) int { return int(a.ts - b.ts) }).ts, l.log.MaxTimestamp)
}

// Each check fills the caches that the next change must invalidate.
func TestLookupsInEveryOrderOfFiveSegments(t *testing.T) {
	for n := range int64(3 * 3 * 3 * 3 * 3) {
		ts := []int64{1 + n%3, 1 + n/3%3, 1 + n/9%3, 1 + n/27%3, 1 + n/81}
		l := newSmallLog(t, ts...)
		l.checkLookups("appends")
		l.truncate(5)
		l.addSegments(ts[4], ts[3])
		l.checkLookups("a truncation and appends")
		l.merge(2)
		l.checkLookups("compaction")
		l.addSegments(ts[2], ts[0])
		l.checkLookups("more appends")
		for start := range l.log.EndOffset() - 3 {
			must.Succeed(t, l.log.SetStartOffset(start+1))
			if start%5 == n%5 {
				_, err := l.log.DeleteOldSegments(l.clock())
				must.Succeed(t, err)
			}
			l.checkLookups(fmt.Sprint("DeleteRecords to ", start+1))
		}
	}
}

// A reader that was descheduled before a change must not cache the timestamps of its old view for later readers.
func TestLateLookupLeavesNoStaleTimestamps(t *testing.T) {
	for name, change := range map[string]func(smallLog){
		"truncation": func(l smallLog) { l.truncate(3); l.addSegments(2, 3, 1, 1) },
		"compaction": func(l smallLog) { l.merge(2) },
		"retention": func(l smallLog) {
			must.Succeed(t, l.log.SetStartOffset(2))
			_, err := l.log.DeleteOldSegments(l.clock())
			must.Succeed(t, err)
		},
		"roll": func(l smallLog) { l.addSegments(3, 1); l.checkLookups("a roll") },
	} {
		l := newSmallLog(t, 1, 1, 1, 1, 2, 1)
		stale := l.log.view.Load()
		change(l)
		_, err := l.log.maxima.running(l.log.view.Load(), 1, 0)
		must.Succeed(t, err)
		tiers := l.log.tiers
		if _, _, err := tiers.searchTime(stale, remoteRange{}, 3, stale.end, new(Trace)); !errors.Is(err, errGone) {
			must.Succeed(t, err)
		}
		l.checkLookups(name)
	}
}

func TestReaderReturnsNoRecordThatWasTruncatedMeanwhile(t *testing.T) {
	for name, finds := range map[string]func(*Log) (bool, error){
		"by time": func(l *Log) (bool, error) { _, ok, err := l.OffsetForTime(3, 9, nil); return ok, err },
		"largest": func(l *Log) (bool, error) { f, _, err := l.MaxTimestamp(9); return f.Timestamp == 3, err },
		"read": func(l *Log) (bool, error) {
			s, err := l.Read(2, ReadOptions{MaxBytes: 1000, UpTo: 9})
			defer s.Release()
			return s.SizeBytes > 0, err
		},
	} {
		l := newSmallLog(t, 1, 3)
		l.nowMs += 3000 // fresh batches are found without a read
		l.once(faultfs.ReadAt, layout.Log, func() { l.truncate(2) })
		if found, err := finds(l.log); found || err != nil {
			t.Errorf("%s: found %v, error %v", name, found, err)
		}
	}
}

func TestLargestTimestampMovesOnFromACorruptBatch(t *testing.T) {
	l := newSmallLog(t, 1, 3, 3, 1)
	must.Succeed(t, l.close())
	must.Succeed(t, l.mem.Remove(testDir+"/"+verification.File))
	corruptBatch(t, l.testLog, 2, 2, inRecord)
	if f, _, err := l.opened().log.MaxTimestamp(8); f.Offset != 4 {
		t.Errorf("%+v, %v, want offset 4", f, err)
	}
}

func TestOfflineLargestTimestampIgnoresACorruptLastBatch(t *testing.T) {
	l := newSmallLog(t, 2)
	replicate(t, l.log, fetched(2, 3, 0))
	must.Succeed(t, l.close())
	corruptBatch(t, l.testLog, 0, 2, inRecord)
	r, err := OpenReader(Options{FS: l.mem, Dir: testDir, Topic: "t", Config: l.cfg})
	must.Succeed(t, err)
	defer r.Close()
	if f, ok, err := r.MaxTimestamp(r.EndOffset()); !ok || f.Offset != 0 || f.Timestamp != 2 {
		t.Errorf("%+v, %v, %v, want timestamp 2 at offset 0", f, ok, err)
	}
}

func TestLookupContinuesAfterRetentionRemovesItsSegments(t *testing.T) {
	l := newSmallLog(t, 2, 2, 2, 1)
	must.Succeed(t, l.close())
	must.Succeed(t, l.opened().log.SetStartOffset(1))
	_, _, err := l.log.OffsetForTime(2, 8, nil) // checks the indexes, which would hold a lock during the read below
	must.Succeed(t, err)
	l.once(faultfs.ReadAt, layout.Log, func() {
		must.Succeed(t, l.log.SetStartOffset(4))
		_, err := l.log.DeleteOldSegments(l.clock())
		must.Succeed(t, err)
		l.tick()
	})
	if f, _, err := l.log.OffsetForTime(2, 8, nil); f.Offset != 4 {
		t.Errorf("%+v, %v, want offset 4", f, err)
	}
}

func TestLookupDoesNotSkipASegmentThatItCannotRead(t *testing.T) {
	stopped := newSmallLog(t, 1, 1, 3, 1, 3)
	must.Succeed(t, stopped.close())
	eachFault(t, func(f *fault) {
		r := stopped.clone(t).opened()
		r.inject = f.inject
		for range 2 {
			if got, _, err := r.log.OffsetForTime(2, 10, nil); !errors.Is(err, faultfs.ErrInjected) && got.Offset != 4 {
				t.Errorf("%+v, %v, want offset 4", got, err)
			}
		}
	})
}

func TestEmptyLogHasNoLargestTimestamp(t *testing.T) {
	l := newReplica(t, 0).log
	must.Succeed(t, l.TruncateFully(5))
	if got, ok, err := l.MaxTimestamp(5); ok || err != nil {
		t.Errorf("%+v, %v, %v", got, ok, err)
	}
}

func TestLookupDoesNotWaitForAnotherThatLoadsAColdSegment(t *testing.T) {
	l := newSmallLog(t, 1, 2, 2, 3, 1)
	must.Succeed(t, l.close())
	must.Succeed(t, l.mem.Remove(testDir+"/"+verification.File))
	log := l.opened().log
	var offsets []int64
	lookUp := func(ts int64) {
		f, _, err := log.OffsetForTime(ts, 10, nil)
		must.Succeed(t, err)
		offsets = append(offsets, f.Offset)
	}
	l.once(faultfs.ReadAt, layout.FileName(6, layout.Log), func() { lookUp(2) })
	lookUp(3)
	if !slices.Equal(offsets, []int64{2, 6}) {
		t.Errorf("offsets %v, want 2 and then 6", offsets)
	}
}
