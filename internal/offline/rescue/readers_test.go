package rescue

import (
	"errors"
	"math"
	"os"
	"slices"
	"testing"
	"time"

	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/observe/timeline"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/record"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

// The log of these tests has one record in each batch, from the producer whose id is the offset.
const (
	batchesPerSegment = 10
	writtenBatches    = 7 * batchesPerSegment
	compactedOffset   = 55 // a gap that is not corruption
)

// corruptions changes the batch at each offset.
var corruptions = map[int64]func(b record.Batch){
	3:  func(b record.Batch) { b.SetBaseOffset(6) },       // raised, but still inside the segment
	14: func(b record.Batch) { b.SetBaseOffset(1 << 40) }, // raised past the log end
	17: func(b record.Batch) { b.SetBaseOffset(11) },      // lowered
	20: func(b record.Batch) { clear(b) },                 // the first batch of a segment
	25: func(b record.Batch) { b[len(b)-2] ^= 1 },         // the value
	34: func(b record.Batch) { b[11] += 5 },               // the length
	49: func(b record.Batch) { b[16] = 9 },                // the magic, in the last batch of a segment
	63: func(b record.Batch) { b.SetBaseOffset(500) },     // raised in the active segment, which has no limit
}

type corruptLog struct {
	disk
	target   target.Target
	segments []rawlog.Segment
	intact   []int64
}

func writeCorruptLog(t *testing.T) *corruptLog {
	const dir = "/data/t-0"
	batchAt := func(offset int64) []byte {
		o := record.DefaultBuilderOptions()
		o.BaseOffset, o.LeaderEpoch, o.ProducerID, o.ProducerEpoch, o.BaseSequence = offset, 0, offset, 0, 0
		b := record.NewBuilder(o)
		check(t, b.Append(1_790_000_000_000+offset, nil, []byte("value"), nil))
		return b.Bytes()
	}
	l, cfg := &corruptLog{disk: disk{fs: vfs.NewMem()}}, commitlog.DefaultConfig()
	size := len(batchAt(0))
	cfg.SegmentBytes, cfg.SegmentMs, cfg.IndexIntervalBytes = int32(batchesPerSegment*size), 1<<62, 100
	check(t, l.fs.MkdirAll(dir, 0o755))
	log, err := commitlog.Open(commitlog.Options{FS: l.fs, Dir: dir, Topic: "t", Config: cfg})
	check(t, err)
	for offset := range int64(writtenBatches) {
		if offset != compactedOffset {
			_, err := log.AppendAsFollower(batchAt(offset))
			check(t, err)
		}
	}
	check(t, log.Close())
	check(t, rawlog.IgnoreAbsent(l.fs.Remove(dir+"/"+verification.File)))
	l.target = offlinetest.Target(t, l.fs, dir)
	l.segments, err = l.target.ListSegments(l.fs)
	check(t, err)
	for _, s := range l.segments {
		data, err := vfs.ReadFile(l.fs, s.Name)
		check(t, err)
		for b := range slices.Chunk(record.Batch(data), size) {
			if corrupt := corruptions[b.BaseOffset()]; corrupt != nil {
				corrupt(b)
			} else {
				l.intact = append(l.intact, b.BaseOffset())
			}
		}
		offlinetest.Replace(t, l.fs, s.Name, data)
	}
	return l
}

// readResult holds the offsets that a reader returned, and the number of times that it reported corruption.
type readResult struct {
	Offsets []int64
	Reports int
}

func (l *corruptLog) byIterator(t *testing.T, from int64, readAhead int) (got readResult) {
	log, err := target.OpenLog(l.fs, l.target, commitlog.DefaultConfig())
	check(t, err)
	defer log.Close()
	for again := true; again && got.Reports <= len(corruptions); {
		again = false
		for b, err := range log.Batches(t.Context(), commitlog.Span{From: from, To: math.MaxInt64, ReadAhead: readAhead}) {
			if again = errors.Is(err, commitlog.ErrCorruptMessage); again {
				from, got.Reports = log.AfterCorruption(from), got.Reports+1
				break
			}
			check(t, err)
			for r, err := range b.Records(record.IterOptions{}) {
				check(t, err)
				from, got.Offsets = r.Offset+1, append(got.Offsets, r.Offset)
			}
		}
	}
	return got
}

func (l *corruptLog) byCursor(t *testing.T, from int64) (got readResult) {
	report := func(rawlog.Corruption) error { got.Reports++; return nil }
	c := rawlog.NewCursor(l.fs, l.segments, rawlog.Options{From: from, Checksums: true, OnCorruption: report})
	defer c.Close()
	for c.Next() {
		got.Offsets = append(got.Offsets, c.Header().BaseOffset)
	}
	check(t, c.Err())
	return got
}

func (l *corruptLog) byScan(t *testing.T, from int64) (got readResult) {
	o := inspect.CatOptions{Warn: func(string) { got.Reports++ }}
	o.FromOffset = &from
	check(t, inspect.Cat(l.fs, l.target, commitlog.DefaultConfig(), o, func(r inspect.Record) error {
		got.Offsets = append(got.Offsets, r.Offset)
		return nil
	}))
	return got
}

func TestReadersAgreeOnCorruption(t *testing.T) {
	l := writeCorruptLog(t)
	for from := range int64(writtenBatches) {
		first, _ := slices.BinarySearch(l.intact, from)
		want := readResult{Offsets: l.intact[first:]}
		for offset := range corruptions {
			if offset >= from {
				want.Reports++
			}
		}
		for name, got := range map[string]readResult{
			"iterator": l.byIterator(t, from, 0), "iterator with read-ahead": l.byIterator(t, from, 200),
			"cursor": l.byCursor(t, from), "scan": l.byScan(t, from),
		} {
			if !slices.Equal(got.Offsets, want.Offsets) || got.Reports != want.Reports {
				t.Errorf("%s from offset %d:\n got %v\nwant %v", name, from, got, want)
			}
		}
	}
}

func TestToolsAgreeOnCorruption(t *testing.T) {
	l := writeCorruptLog(t)
	var got readResult
	p := &planRunner{Options: l.options(t), ctx: t.Context()}
	p.Report = func(any) { got.Reports++ }
	check(t, p.eachRecord(&partitionDir{path: l.target.Dir}, func(_ record.Header, r *record.Record) {
		got.Offsets = append(got.Offsets, r.Offset)
	}))
	same(t, "rescue, with a warning for each corrupt file", readResult{l.intact, len(l.segments) - 1}, got)

	stats, err := inspect.ComputeStatistics(l.fs, l.target, p.Settings, time.Time{}, nil)
	check(t, err)
	same(t, "records in the statistics", len(l.intact), int(stats.Records))
	same(t, "corrupt parts in the statistics", len(corruptions), int(stats.CorruptParts))

	if err := inspect.EachTransactionState(l.fs, l.target, func(string, txn.Value) {}); err == nil {
		t.Error("the transaction states look complete")
	}

	replay, err := rawlog.ReplayTo(l.fs, l.target.Dir, l.target.TopicPartition(), 0, writtenBatches,
		rawlog.AlreadyReported)
	check(t, err)
	for _, offset := range l.intact {
		if _, known := replay.Producer(offset); !known {
			t.Errorf("the replay has skipped offset %d", offset)
		}
	}
}

func TestCorruptionIsAnErrorByDefault(t *testing.T) {
	l := writeCorruptLog(t)
	c, read := rawlog.NewCursor(l.fs, l.segments, rawlog.Options{}), 0
	defer c.Close()
	for c.Next() {
		read++
	}
	if read != 3 || !rawlog.IsCorruption(c.Err()) {
		t.Errorf("the cursor ends after %d batches with %v", read, c.Err())
	}
	log, err := target.OpenLog(l.fs, l.target, commitlog.DefaultConfig())
	check(t, err)
	defer log.Close()
	read = 0
	err = scan.Batches(log, scan.Options{}, func(*record.Header, []byte) error { read++; return nil })
	if read != 3 || !rawlog.IsCorruption(err) {
		t.Errorf("the scan ends after %d batches with %v", read, err)
	}
}

// The log trusts a batch that it has verified once, so the iterator must notice later corruption itself.
func TestIteratorVerifiesWhatItDecodes(t *testing.T) {
	l := writeCorruptLog(t)
	log, err := target.OpenLog(l.fs, l.target, commitlog.DefaultConfig())
	check(t, err)
	defer log.Close()
	read := func() error {
		return timeline.EachRecord(t.Context(), log, timeline.Scan{To: 1}, func(timeline.Record) bool { return true })
	}
	check(t, read())
	f, err := l.fs.OpenFile(l.segments[0].Name, os.O_RDWR, 0)
	check(t, err)
	_, err = f.WriteAt([]byte("x"), record.HeaderSize+8) // in the value
	check(t, errors.Join(err, f.Close()))
	if err := read(); !errors.Is(err, commitlog.ErrCorruptMessage) {
		t.Errorf("the second read ends with %v", err)
	}
}

// The checksum does not cover the base offset. A raised one must not look like the end of the log.
func TestIteratorChecksOffsetsOfVerifiedBatches(t *testing.T) {
	for name, change := range map[string][8]byte{"raised": {1}, "lowered": {}} {
		l := writeCorruptLog(t)
		log, err := target.OpenLog(l.fs, l.target, commitlog.DefaultConfig())
		check(t, err)
		var size int64
		read := func() error {
			return timeline.EachRecord(t.Context(), log, timeline.Scan{To: 3}, func(r timeline.Record) bool {
				size = int64(r.Batch.SizeBytes)
				return true
			})
		}
		check(t, read())
		f, err := l.fs.OpenFile(l.segments[0].Name, os.O_RDWR, 0)
		check(t, err)
		_, err = f.WriteAt(change[:], size)
		check(t, errors.Join(err, f.Close()))
		if err := read(); !errors.Is(err, commitlog.ErrCorruptMessage) {
			t.Errorf("%s: the second read ends with %v", name, err)
		}
		check(t, log.Close())
	}
}

func TestUndecodableCommitIsNotATombstone(t *testing.T) {
	r := &record.Record{Key: stored.OffsetKey("g", "t", 0), Value: []byte{0, 99}}
	if c, ok := decodeCommit(record.Header{}, r); ok {
		t.Errorf("got %+v, but a coordinator skips the record", c)
	}
}
