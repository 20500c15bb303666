package commitlog

import (
	"errors"
	"slices"
	"syscall"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
)

func TestFollowerRejectsCorruptOrDisorderedBatches(t *testing.T) {
	corrupt := fetched(4, 1, 0)
	corrupt[len(corrupt)-1] ^= 1
	for name, c := range map[string]struct {
		second []byte
		want   error
	}{
		"wrong checksum":  {corrupt, ErrCorruptMessage},
		"no batch":        {make([]byte, 100), ErrCorruptMessage},
		"repeated offset": {fetched(3, 1, 0), ErrOffsetsOutOfOrder},
		"lower offset":    {fetched(2, 1, 0), ErrOffsetsOutOfOrder},
	} {
		l := newReplica(t, 2).log
		_, err := l.AppendAsFollower(slices.Concat(fetched(3, 1, 0), c.second))
		if !errors.Is(err, c.want) || l.EndOffset() != 2 {
			t.Errorf("%s: %v, log end offset %d", name, err, l.EndOffset())
		}
	}
}

func TestLookupFindsEveryBatchOfOneFetch(t *testing.T) {
	r := newReplica(t, 0)
	var batches []byte
	for i, ts := range []int64{1, 5, 2, 3, 6, 6, 4, 9, 7, 10, 8} {
		batches = append(batches, fetched(int64(i), ts, 0)...)
		r.acked = append(r.acked, row{int64(i), ts, "v"})
	}
	replicate(t, r.log, batches)
	must.Succeed(t, r.check())
}

func TestProducerLearnsTheLogAppendTime(t *testing.T) {
	r := newReplica(t, 0)
	r.configure(appendTime)
	info, err := r.append(record.None, -1, []row{{ts: 5}})
	if err != nil || info.LogAppendTime != r.nowMs {
		t.Errorf("%+v, %v, want the time %d", info, err, r.nowMs)
	}
	must.Succeed(t, r.checkTimes([]row{{ts: r.nowMs}}))
}

func TestProducerLearnsWhichRecordsAreInvalid(t *testing.T) {
	info, err := memLog(t, compacted).AppendAsLeader(kv(record.None, []byte("k"), nil), AppendOptions{})
	if !errors.Is(err, ErrInvalidRecord) || len(info.RecordErrors) != 1 {
		t.Errorf("%+v, %v", info, err)
	}
}

func TestRollAtAGapNamesItsFilesAfterTheFirstRecord(t *testing.T) {
	compressed := record.Batch(newBatch(record.Gzip, -1, 0, []row{{ts: 1}}))
	compressed.SetBaseOffset(30)
	for _, batch := range [][]byte{compressed, legacyMessage(30)} {
		r := newReplica(t, 3)
		r.configure(func(c *Config) { c.SegmentBytes = 200 })
		replicate(t, r.log, batch)
		for _, kind := range []string{layout.Log, layout.Snapshot} {
			_, err := r.mem.Stat(segmentPath(30, kind))
			must.Succeed(t, err)
		}
	}
}

// At the next startup, that segment would make the later records of its predecessor look corrupt.
func TestRollWithoutSpaceForItsSnapshotRemovesTheNewSegment(t *testing.T) {
	r := newReplica(t, 2)
	r.failWrites(layout.Snapshot, syscall.ENOSPC)
	if err := r.log.Roll(); !errors.Is(err, ErrDiskFull) {
		t.Fatalf("roll: %v", err)
	}
	r.inject = nil
	must.Succeed(t, errors.Join(r.fetchTo(4), r.close()))
	r.opened().wantState(newReplica(t, 4).state())
}

func TestNewSegmentsGetJitterAndPreallocation(t *testing.T) {
	r := Reader{o: Options{Rand: func() uint64 { return 1234 }}}
	for jitter, want := range map[int64]int64{0: 0, 100: 34, 5000: 234} {
		got := r.segmentConfig(&Config{SegmentJitterMs: jitter, SegmentMs: 1000, SegmentBytes: 99, Preallocate: true})
		if got.JitterMs != want || got.PreallocateBytes != 99 {
			t.Errorf("segment.jitter.ms=%d: %+v, want a jitter of %d", jitter, got, want)
		}
	}
}

func TestOnlyTheFirstAppendAfterATruncationLowersTheCheckpoints(t *testing.T) {
	r := newReplica(t, 6)
	var ends []int64
	r.log.o.Retract = func(l *Log) error { ends = append(ends, l.EndOffset()); return nil }
	must.Succeed(t, errors.Join(r.log.TruncateTo(5), r.fetchTo(8), r.log.TruncateFully(2), r.fetchTo(4)))
	if !slices.Equal(ends, []int64{5, 2}) {
		t.Errorf("lowered at the offsets %v, want 5 and 2", ends)
	}
}

// A coordinator does not number its batches, so equal sequence numbers do not mean a retry.
func TestBatchOfACoordinatorIsNeverADuplicate(t *testing.T) {
	l := newReplica(t, 0).log
	for offset := range int64(2) {
		info, err := l.AppendAsLeader(leaderBatch(t, 0), AppendOptions{Origin: OriginCoordinator})
		if err != nil || info.Duplicate || info.BaseOffset != offset {
			t.Errorf("%+v, %v, want offset %d", info, err, offset)
		}
	}
}
