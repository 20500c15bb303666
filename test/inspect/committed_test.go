package inspect_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/rawlog"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

const txnDir = "/txns-0"

// txnLog writes the batches and markers of producers through the broker's log, which adds indexes and snapshots.
type txnLog struct {
	t        *testing.T
	fs       *vfs.Mem
	log      *commitlog.Log
	sequence map[int64]int32
}

func newTxnLog(t *testing.T) *txnLog {
	l := &txnLog{t: t, fs: vfs.NewMem(), sequence: map[int64]int32{}}
	must.Succeed(t, l.fs.MkdirAll(txnDir, 0o755))
	cfg := commitlog.DefaultConfig()
	cfg.SegmentIndexBytes = 64 << 10
	var err error
	l.log, err = commitlog.Open(commitlog.Options{FS: l.fs, Dir: txnDir, Topic: "txns", Config: cfg,
		Clock: func() time.Time { return time.UnixMilli(1000) }, LastRun: recovery.LastRun{Clean: true}})
	must.Succeed(t, err)
	return l
}

// write appends records of 100 bytes. A negative id means no producer.
func (l *txnLog) write(producer int64, transactional bool, records int) {
	o := record.BuilderOptions{BaseOffset: l.log.EndOffset(), ProducerID: producer, BaseSequence: l.sequence[producer],
		Transactional: transactional}
	l.sequence[producer] += int32(records)
	if producer < 0 {
		o.ProducerEpoch, o.BaseSequence = -1, -1
	}
	b := record.NewBuilder(o)
	for range records {
		must.Succeed(l.t, b.Append(1000, nil, make([]byte, 100), nil))
	}
	_, err := l.log.AppendAsFollower(b.Bytes())
	must.Succeed(l.t, err)
}

func (l *txnLog) end(producer int64, commit bool) {
	marker, err := record.EndTxnMarker(record.BuilderOptions{BaseOffset: l.log.EndOffset(), ProducerID: producer}, 1000,
		record.EndTxn{Commit: commit})
	must.Succeed(l.t, err)
	_, err = l.log.AppendAsFollower(marker)
	must.Succeed(l.t, err)
}

func (l *txnLog) stop(clean bool) {
	if clean {
		must.Succeed(l.t, l.log.Close())
	} else {
		must.Succeed(l.t, l.log.Abandon())
	}
}

// writeRandom mixes plain and idempotent producers with transactions of all lengths, some of which stay open.
func (l *txnLog) writeRandom(rng *rand.Rand) {
	lengths := []int{2, 5, 30, 100 + rng.IntN(400)}
	for range 1500 {
		switch producer := rng.IntN(len(lengths) + 2); {
		case rng.IntN(250) == 0:
			must.Succeed(l.t, l.log.Roll())
		case producer == len(lengths):
			l.write(-1, false, 1+rng.IntN(3))
		case producer > len(lengths):
			l.write(int64(producer), false, 1+rng.IntN(3))
		case rng.IntN(lengths[producer]) == 0:
			l.end(int64(producer), rng.IntN(2) == 0)
		default:
			l.write(int64(producer), true, 1+rng.IntN(3))
		}
	}
	for producer := range lengths {
		if rng.IntN(5) > 0 {
			l.end(int64(producer), rng.IntN(2) == 0)
		}
	}
	l.stop(rng.IntN(2) == 0)
}

// corruptFiles removes, corrupts or outdates the files beside the logs, and may truncate the log.
func (l *txnLog) corruptFiles(rng *rand.Rand) {
	listing, err := rawlog.ListDir(l.fs, txnDir)
	must.Succeed(l.t, err)
	entries, err := l.fs.ReadDir(txnDir)
	must.Succeed(l.t, err)
	earlier := map[string][]byte{}
	for _, e := range entries {
		base, kind, numbered := layout.ParseFile(e.Name())
		name, data := txnDir+"/"+e.Name(), offlinetest.Read(l.t, l.fs, txnDir, e.Name())
		switch dice := rng.IntN(6); {
		case !numbered || len(data) == 0:
		case kind == layout.Log:
			if dice < 2 && base == listing.Logs[len(listing.Logs)-1] {
				offlinetest.Replace(l.t, l.fs, name, data[:rng.IntN(len(data))])
			}
		case dice == 0:
			must.Succeed(l.t, l.fs.Remove(name))
		case dice == 1:
			flipped := bytes.Clone(data)
			flipped[rng.IntN(len(data))] ^= 1 << rng.IntN(8)
			offlinetest.Replace(l.t, l.fs, name, flipped)
		case dice == 2:
			offlinetest.Replace(l.t, l.fs, name, earlier[kind])
		}
		earlier[kind] = data
	}
}

func catOffsets(t *testing.T, fsys vfs.FS, o inspect.CatOptions) (offsets []int64) {
	t.Helper()
	must.Succeed(t, inspect.Cat(fsys, offlinetest.Target(t, fsys, txnDir), commitlog.DefaultConfig(), o,
		func(r inspect.Record) error { offsets = append(offsets, r.Offset); return nil }))
	return offsets
}

// committedInWholeLog returns the offsets that a consumer sees, from a replay of all transactions.
func committedInWholeLog(t *testing.T, fsys vfs.FS) (offsets []int64, end int64) {
	at := offlinetest.Target(t, fsys, txnDir)
	var aborted []inspect.Transaction
	s, err := inspect.Transactions(fsys, at, nil, func(x inspect.Transaction) error {
		if x.State == "aborted" {
			aborted = append(aborted, x)
		}
		return nil
	})
	must.Succeed(t, err)
	must.Succeed(t, inspect.Cat(fsys, at, commitlog.DefaultConfig(), inspect.CatOptions{}, func(r inspect.Record) error {
		if r.Offset < s.LastStableOffset && !slices.ContainsFunc(aborted, func(x inspect.Transaction) bool {
			return x.ProducerID == r.ProducerID && x.FirstOffset <= r.Offset && r.Offset < x.MarkerOffset
		}) {
			offsets = append(offsets, r.Offset)
		}
		return nil
	}))
	return offsets, s.EndOffset
}

func between(from, to int64) inspect.Range { return inspect.Range{FromOffset: &from, ToOffset: &to} }

func TestCommittedRangeAgreesWithTheWholeLog(t *testing.T) {
	for seed := range uint64(16) {
		rng := rand.New(rand.NewPCG(seed, 1))
		l := newTxnLog(t)
		l.writeRandom(rng)
		if seed%4 > 0 {
			l.corruptFiles(rng)
		}
		all, end := committedInWholeLog(t, l.fs)
		for i := range 12 {
			from := rng.Int64N(end)
			to := from + 1 + rng.Int64N(end-from)>>rng.IntN(6)
			if i == 0 {
				from, to = 0, end
			}
			want := slices.DeleteFunc(slices.Clone(all), func(offset int64) bool { return offset < from || offset >= to })
			got := catOffsets(t, l.fs, inspect.CatOptions{Range: between(from, to), Committed: true})
			if !slices.Equal(got, want) {
				t.Fatalf("seed %d, offsets %d to %d:\n got %v\nwant %v", seed, from, to, got, want)
			}
		}
	}
}

func TestAbortedMarksNeedNoTransactionIndex(t *testing.T) {
	for seed := range uint64(16) {
		rng := rand.New(rand.NewPCG(seed, 2))
		l := newTxnLog(t)
		l.writeRandom(rng)
		l.corruptFiles(rng)
		at := offlinetest.Target(t, l.fs, txnDir)
		var aborted []inspect.Transaction
		summary := must.Value(inspect.Transactions(l.fs, at, nil, func(x inspect.Transaction) error {
			if x.State == "aborted" {
				aborted = append(aborted, x)
			}
			return nil
		}))
		check := func(r inspect.DecodedRecord) error {
			want := slices.ContainsFunc(aborted, func(x inspect.Transaction) bool {
				return x.ProducerID == r.ProducerID && x.FirstOffset <= r.Offset && r.Offset < x.MarkerOffset
			})
			if r.Aborted != want {
				t.Fatalf("seed %d: offset %d is marked as aborted: %t", seed, r.Offset, r.Aborted)
			}
			return nil
		}
		for _, from := range []int64{0, rng.Int64N(summary.EndOffset)} {
			o := inspect.CatOptions{Range: between(from, summary.EndOffset), MarkAborted: true}
			must.Succeed(t, inspect.CatDecoded(l.fs, at, commitlog.DefaultConfig(), o, nil, check))
		}
	}
}

// Each log has 16 segments of 4 000 offsets and short transactions. Producer 9 writes once at the offset 100.
func TestCommittedRangeReadsAboutTheRange(t *testing.T) {
	const segmentBytes, rangeBytes, slack = 500 << 10, 50 << 10, 100 << 10
	for _, c := range []struct {
		name     string
		longEnds int // the segment with the marker of producer 9
		clean    bool
		from     int64
		shown    bool
		most     int64 // bytes more than without isolation
	}{
		{"clean stop", 0, true, 22_000, true, rangeBytes + slack},
		{"clean stop, last segment", 0, true, 62_000, true, rangeBytes + slack},
		{"killed", 0, false, 22_000, true, rangeBytes + slack},
		{"killed, last segment", 0, false, 62_000, true, segmentBytes},
		{"a transaction spans the range", 12, true, 22_000, true, rangeBytes + slack},
		{"a transaction of the range ends much later", 12, true, 0, true, segmentBytes},
		{"an open transaction", -1, true, 22_000, false, slack},
		{"an open transaction, killed", -1, false, 22_000, false, segmentBytes + slack},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := newTxnLog(t)
			for i := range 16 * 400 {
				if i%400 == 0 && i > 0 {
					must.Succeed(t, l.log.Roll())
				}
				switch i {
				case 10:
					l.write(9, true, 1)
				case c.longEnds*400 + 100:
					l.end(9, true)
				}
				l.write(int64(i%3), true, 9)
				l.end(int64(i%3), i%4 > 0)
			}
			l.stop(c.clean)
			o := inspect.CatOptions{Range: between(c.from, c.from+400)}
			plain, committed := &offlinetest.LogReads{FS: l.fs}, &offlinetest.LogReads{FS: l.fs}
			catOffsets(t, plain, o)
			o.Committed = true
			shown := catOffsets(t, committed, o)
			if more := committed.Bytes.Load() - plain.Bytes.Load(); more > c.most || len(shown) > 0 != c.shown {
				t.Errorf("%d records for %d more bytes, want at most %d", len(shown), more, c.most)
			}
		})
	}
}

// Only an entry of the transaction index proves how a corrupt marker has ended its transaction.
func TestCorruptMarkerIsNeverGuessed(t *testing.T) {
	for _, commit := range []bool{false, true} {
		l := newTxnLog(t)
		l.write(1, true, 2)
		name := layout.FileName(0, layout.Log)
		start := len(offlinetest.Read(t, l.fs, txnDir, name))
		l.end(1, commit)
		end := len(offlinetest.Read(t, l.fs, txnDir, name))
		l.write(1, true, 2)
		l.end(1, !commit)
		l.stop(true)
		must.Succeed(t, l.fs.Remove(txnDir+"/"+layout.FileName(0, layout.TxnIndex)))
		intact := offlinetest.Read(t, l.fs, txnDir, name)
		want := catOffsets(t, l.fs, inspect.CatOptions{Committed: true})
		failures := 0
		for at := start; at < end; at++ {
			data := bytes.Clone(intact)
			data[at] ^= 0x20
			offlinetest.Replace(t, l.fs, txnDir+"/"+name, data)
			var got []int64
			err := inspect.Cat(l.fs, offlinetest.Target(t, l.fs, txnDir), commitlog.DefaultConfig(),
				inspect.CatOptions{Committed: true}, func(r inspect.Record) error { got = append(got, r.Offset); return nil })
			if err != nil && got == nil && strings.Contains(err.Error(), "transaction at offset 0 is unknown") {
				failures++
			} else if err != nil || !slices.Equal(got, want) {
				t.Errorf("commit %t, byte %d of the marker: offsets %v, error %v", commit, at-start, got, err)
			}
		}
		if failures < record.HeaderSize {
			t.Errorf("commit %t: only %d corrupt bytes made the search fail", commit, failures)
		}
	}
}

// The abort marker and its index entry were in the missing segment, and the producer's next marker is a commit.
func TestMarkerInAMissingSegmentIsNeverGuessed(t *testing.T) {
	l := newTxnLog(t)
	l.write(1, true, 2)
	must.Succeed(t, l.log.Roll())
	l.end(1, false)
	must.Succeed(t, l.log.Roll())
	l.write(1, true, 2)
	l.end(1, true)
	l.stop(true)
	for _, kind := range []string{layout.Log, layout.TxnIndex} {
		must.Succeed(t, l.fs.Remove(txnDir+"/"+layout.FileName(2, kind)))
	}
	at := offlinetest.Target(t, l.fs, txnDir)
	at.Missing = []selfheal.OffsetSpan{{First: 2, Last: 2}}
	err := inspect.Cat(l.fs, at, commitlog.DefaultConfig(), inspect.CatOptions{Committed: true},
		func(r inspect.Record) error { return fmt.Errorf("offset %d is shown", r.Offset) })
	if err == nil || !strings.Contains(err.Error(), "transaction at offset 0 is unknown") {
		t.Errorf("got %v", err)
	}
}

// Producer 1 aborts a transaction and commits the next, while that of producer 3 stays open throughout.
func TestAbortedRecordsStayHiddenWhicheverByteOfTheMarkerIsCorrupt(t *testing.T) {
	l := newTxnLog(t)
	l.write(3, true, 1)
	l.write(1, true, 2)
	name := layout.FileName(0, layout.Log)
	start := len(offlinetest.Read(t, l.fs, txnDir, name))
	l.end(1, false)
	end := len(offlinetest.Read(t, l.fs, txnDir, name))
	l.write(1, true, 2)
	l.end(1, true)
	l.end(3, true)
	l.stop(true)
	intact := offlinetest.Read(t, l.fs, txnDir, name)
	for at := start; at < end; at++ {
		for _, bit := range []byte{0x02, 0x20} {
			data := bytes.Clone(intact)
			data[at] ^= bit
			offlinetest.Replace(t, l.fs, txnDir+"/"+name, data)
			got := catOffsets(t, l.fs, inspect.CatOptions{Range: between(1, 6), Committed: true})
			if !slices.Equal(got, []int64{4, 5}) {
				t.Errorf("bit %#x of the marker's byte %d: offsets %v", bit, at-start, got)
			}
		}
	}
}

// The corrupt marker is the last batch of its segment, or lies inside the last segment.
func TestRepairDoesNotGuessACorruptMarker(t *testing.T) {
	for i := range 8 {
		commit, rolls, keepsDerived := i&1 != 0, i&2 != 0, i&4 != 0
		l := newTxnLog(t)
		l.write(1, true, 2)
		l.end(1, commit)
		name := layout.FileName(0, layout.Log)
		end := len(offlinetest.Read(t, l.fs, txnDir, name))
		if rolls {
			must.Succeed(t, l.log.Roll())
		}
		l.write(1, true, 2)
		l.end(1, !commit)
		l.stop(true)
		data := offlinetest.Read(t, l.fs, txnDir, name)
		copy(data[end-8:], "bad")
		offlinetest.Replace(t, l.fs, txnDir+"/"+name, data)
		for _, e := range must.Value(l.fs.ReadDir(txnDir)) {
			if _, kind, _ := layout.ParseFile(e.Name()); !keepsDerived && (kind == layout.TxnIndex || kind == layout.Snapshot) {
				must.Succeed(t, l.fs.Remove(txnDir+"/"+e.Name()))
			}
		}
		for repairs := 1; repairs <= 2; repairs++ {
			_, _, _, err := offlinetest.Repair(t, l.fs, txnDir, true)
			must.Succeed(t, err)
			var got []int64
			err = inspect.Cat(l.fs, offlinetest.Target(t, l.fs, txnDir), commitlog.DefaultConfig(),
				inspect.CatOptions{Committed: true}, func(r inspect.Record) error { got = append(got, r.Offset); return nil })
			ok := got == nil && err != nil && strings.Contains(err.Error(), "transaction at offset 0 is unknown")
			if !commit && keepsDerived { // the transaction index proves the abort
				ok = err == nil && slices.Equal(got, []int64{3, 4})
			}
			if !ok {
				t.Errorf("commit %t, roll %t, derived files %t, %d repairs: offsets %v, error %v", commit, rolls,
					keepsDerived, repairs, got, err)
			}
		}
	}
}
