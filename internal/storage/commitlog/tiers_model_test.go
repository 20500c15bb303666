package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/segment"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/trial"
)

// asked is what a Reader and TieredLog have in common.
type asked interface {
	Read(offset int64, o ReadOptions) (Slice, error)
	OffsetForTime(ts, upTo int64, trace *Trace) (TimestampOffset, bool, error)
	MaxTimestamp(upTo int64) (TimestampOffset, bool, error)
}

var errWrongResult = errors.New("wrong answer")

func wrong(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errWrongResult, fmt.Sprintf(format, args...))
}

// queries returns random calls that check their results. Each returns the log's error, or else errWrongResult.
func (w *tieredPair) queries(n int) (all []func(asked) error) {
	start, end := w.log.StartOffset(), w.log.EndOffset()
	all = append(all, w.askMax)
	for range n {
		offset, upTo := start+w.rng.Int64N(end-start), pick(w.rng, end, end, start+w.rng.Int64N(end-start))
		d := pick(w.rng, w.fakeTier.copies...)
		if w.rng.IntN(3) == 0 { // around the ends of a segment
			offset = min(max(d.Next-w.rng.Int64N(3), start), end-1)
		}
		o := ReadOptions{
			MaxBytes: pick(w.rng, 0, 300, 5000, 1<<20), MinOneBatch: w.rng.IntN(4) > 0, UpTo: upTo, Isolation: ReadCommitted,
		}
		ts := max(w.rows[offset].ts+w.rng.Int64N(2), 0)
		all = append(all,
			func(l asked) error { return w.askRead(l, offset, o) }, func(l asked) error { return w.askTime(l, ts, upTo) })
	}
	return all
}

func (w *tieredPair) askTime(l asked, ts, upTo int64) error {
	f, found, err := l.OffsetForTime(ts, upTo, nil)
	visible := w.rows[w.log.StartOffset():upTo]
	i := slices.IndexFunc(visible, func(r row) bool { return r.ts >= ts })
	if err == nil && (found != (i >= 0) || found && (f.Offset != visible[i].offset || f.Timestamp != visible[i].ts)) {
		return wrong("time %d below %d: %+v, %v; want record %d after the start", ts, upTo, f, found, i)
	}
	return err
}

func (w *tieredPair) askMax(l asked) error {
	f, found, err := l.MaxTimestamp(w.log.EndOffset())
	want := row{ts: -1}
	for _, r := range w.rows[w.log.StartOffset():] {
		if r.ts > want.ts {
			want = r
		}
	}
	if err == nil && want.ts >= 0 && (!found || f.Offset != want.offset || f.Timestamp != want.ts) {
		return wrong("largest timestamp: %+v, %v; want %d at %d", f, found, want.ts, want.offset)
	}
	return err
}

func (w *tieredPair) askRead(l asked, offset int64, o ReadOptions) error {
	s, err := l.Read(offset, o)
	if err != nil {
		return err
	}
	defer s.Release()
	data, err := s.Bytes()
	must.Succeed(w.t, err)
	i, _ := slices.BinarySearchFunc(w.whole.batches, offset, func(b []byte, offset int64) int {
		return int(record.Batch(b).LastOffset() - offset)
	})
	first, next := record.Batch(w.whole.batches[i]), offset
	fits := o.MinOneBatch || o.MaxBytes >= len(first)
	if first.LastOffset() < o.UpTo && fits != (len(data) >= len(first)) ||
		s.FirstBatchIncomplete != (len(data) > 0 && len(data) < len(first)) || len(data) > max(o.MaxBytes, len(first)) {
		return wrong("read %d with %+v: %d bytes, and the first batch has %d", offset, o, len(data), len(first))
	}
	for ; len(data) > 0; i++ {
		want := record.Batch(w.whole.batches[i])
		n := min(len(data), len(want))
		if !bytes.Equal(data[:n], want[:n]) || want.LastOffset() >= o.UpTo {
			return wrong("read %d with %+v: not the batch at %d", offset, o, want.BaseOffset())
		}
		data = data[n:]
		if n == len(want) {
			next = want.NextOffset()
		}
	}
	return w.checkAborted(s.AbortedTxns, offset, next)
}

// checkAborted wants all aborted transactions that overlap [from, to), and none that the log lacks.
func (w *tieredPair) checkAborted(got []index.AbortedTxn, from, to int64) error {
	all, err := w.whole.log.collectAborted(w.whole.log.view.Load().segments, 0, w.log.EndOffset())
	must.Succeed(w.t, err)
	same := func(a index.AbortedTxn) func(index.AbortedTxn) bool {
		return func(b index.AbortedTxn) bool { return a.FirstOffset == b.FirstOffset && a.LastOffset == b.LastOffset }
	}
	for _, one := range all {
		if from < to && one.LastOffset >= from && one.FirstOffset < to && !slices.ContainsFunc(got, same(one)) {
			return wrong("the offsets [%d, %d) lack the abort %+v", from, to, one)
		}
	}
	for _, one := range got {
		if !slices.ContainsFunc(all, same(one)) {
			return wrong("the offsets [%d, %d) have the abort %+v of another branch", from, to, one)
		}
	}
	if got == nil {
		return wrong("no list of aborts at %d", from)
	}
	return nil
}

func eachTieredPair(t *testing.T, n int, test func(*tieredPair)) {
	for seed := range trial.Seeds(t, n) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { test(newTieredPair(t, seed)) })
	}
}

func TestBothTiersBehaveAsOneLog(t *testing.T) {
	eachTieredPair(t, 6, func(w *tieredPair) {
		t, tiers := w.t, w.log.TieredLog(w.t.Context())
		page, err := tiers.Reader()
		must.Succeed(t, err)
		offline, err := OpenReader(w.described(true))
		must.Succeed(t, err)
		for _, ask := range w.queries(80) {
			w.fakeTier.reset()
			own := ask(w.log)
			if own != nil && !errors.Is(own, ErrRemote) || w.fakeTier.uses > 0 {
				t.Fatalf("the log itself: %v, after %d uses of the store", own, w.fakeTier.uses)
			}
			must.Succeed(t, ask(tiers))
			if own == nil && w.fakeTier.uses > 0 {
				t.Fatal("the store was used for an answer that the log had")
			}
			must.Succeed(t, errors.Join(ask(page), ask(offline)))
		}
		for _, r := range []*Reader{page, offline} {
			w.checkStretches(r)
		}
		if m := &w.log.o.Metrics.Segment; m.IndexesRebuilt.Load()+m.Corruptions.Load()+m.SummariesBuilt.Load() > 0 {
			t.Errorf("%d rebuilds, %d damages", m.IndexesRebuilt.Load(), m.Corruptions.Load())
		}
	})
}

// checkStretches reads the remote stretches of random spans from the store, and wants all records of each span in them.
func (w *tieredPair) checkStretches(r *Reader) {
	start, local := w.log.StartOffset(), w.log.FirstBaseOffset()
	for range 5 {
		earliest, covered := pick(w.rng, w.rows...).ts, map[int64]bool{}
		must.Succeed(w.t, r.EachStretch(earliest, earliest+1000, start, local, func(s Stretch) error {
			d := w.fakeTier.copies[slices.IndexFunc(w.fakeTier.copies,
				func(d segment.Remote) bool { return d.Base == s.Segment })]
			sc := record.NewScanner(bytes.NewReader(filesOf(d)[layout.Log]), s.Pos, s.End)
			for sc.Next() {
				for offset := sc.Header().BaseOffset; offset <= sc.Header().LastOffset; offset++ {
					covered[offset] = offset >= s.From
					if offset >= min(d.Next, local) || offset >= s.To {
						return wrong("%+v has the offset %d", s, offset)
					}
				}
			}
			return sc.Err()
		}))
		for _, one := range w.rows[min(start, local):local] {
			if earliest <= one.ts && one.ts <= earliest+1000 && !covered[one.offset] {
				w.t.Fatalf("no stretch from %d on has offset %d", earliest, one.offset)
			}
		}
	}
}

// The store fails at each of its uses in turn, with errors that mean something else if they come from a disk.
func TestFailingStoreIsNeverCorruption(t *testing.T) {
	failures := []error{segment.ErrRemoteFailed, fs.ErrNotExist, io.EOF, io.ErrUnexpectedEOF, &record.CorruptError{}}
	eachTieredPair(t, 3, func(w *tieredPair) {
		tiers := w.log.TieredLog(w.t.Context())
		for _, ask := range w.queries(25) {
			for failAt := int64(1); ; failAt += 1 + failAt/20 {
				w.fakeTier.reset()
				failure := pick(w.rng, failures...)
				w.fakeTier.before = func() error {
					if w.fakeTier.uses != failAt {
						return nil
					}
					return failure
				}
				err := ask(tiers)
				if err != nil && (!errors.Is(err, segment.ErrRemoteFailed) || errors.Is(err, ErrCorruptMessage) ||
					errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.EOF)) {
					w.t.Fatalf("%q at use %d gave %v", failure, failAt, err)
				}
				if w.fakeTier.uses < failAt {
					must.Succeed(w.t, err)
					break
				}
			}
		}
		if m := &w.log.o.Metrics.Segment; m.IndexesRebuilt.Load()+m.Corruptions.Load()+m.BadBatches.Load() > 0 {
			w.t.Errorf("%d rebuilds, %d damages", m.IndexesRebuilt.Load(), m.Corruptions.Load())
		}
	})
}

func TestWrongRemoteIndexesGiveRightResults(t *testing.T) {
	eachTieredPair(t, 6, func(w *tieredPair) {
		for _, d := range w.fakeTier.copies {
			suffix := pick(w.rng, layout.OffsetIndex, layout.TimeIndex)
			data := filesOf(d)[suffix]
			if len(data) == 0 {
				continue
			}
			at := w.rng.IntN(len(data))
			switch w.rng.IntN(4) {
			case 0:
				data[at] ^= 1 << w.rng.IntN(8)
			case 1:
				clear(data[at:min(at+512, len(data))])
			case 2:
				filesOf(d)[suffix] = data[:at]
			case 3:
				for i := range data {
					data[i] = byte(w.rng.Uint32())
				}
			}
		}
		for _, ask := range w.queries(100) {
			must.Succeed(w.t, ask(w.log.TieredLog(w.t.Context())))
		}
		if n := w.log.o.Metrics.Segment.Corruptions.Load(); n > 0 {
			w.t.Errorf("%d damages", n)
		}
	})
}

// With a segment gone from the metadata, a result is right or says what is missing.
func TestGapIsNeverSkipped(t *testing.T) {
	eachTieredPair(t, 3, func(w *tieredPair) {
		queries, all, rejected := w.queries(100), w.fakeTier.copies, 0
		start, local := w.log.StartOffset(), w.log.FirstBaseOffset()
		for i, d := range all {
			if d.Next <= start || d.Base >= local || start >= local {
				continue
			}
			w.fakeTier.copies = slices.Delete(slices.Clone(all), i, i+1)
			if i%5 == 4 {
				w.fakeTier.copies = nil
			}
			if _, _, err := w.log.TieredLog(w.t.Context()).MaxTimestamp(local); !errors.Is(err, segment.ErrRemoteFailed) {
				w.t.Fatalf("largest timestamp: %v", err)
			}
			for _, ask := range queries[1:] {
				if err := ask(w.log); err != nil && !errors.Is(err, ErrRemote) {
					w.t.Fatal(err)
				}
				if err := ask(w.log.TieredLog(w.t.Context())); errors.Is(err, segment.ErrRemoteFailed) {
					rejected++
				} else {
					must.Succeed(w.t, err)
				}
			}
		}
		if rejected == 0 && start < local {
			w.t.Error("no question met a gap")
		}
	})
}
