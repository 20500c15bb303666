package segment

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/search/filter"
	"tidemark/test/harness/must"
	"tidemark/test/harness/trial"
)

// randomSegment returns an active segment with aborts, and batches of several sizes. Timestamps repeat, and go back by
// less than disorder.
func randomSegment(t *testing.T, seed uint64, disorder int64) *Segment {
	d, rng := newDisk(t), rand.New(rand.NewPCG(seed, 0))
	env := d.env()
	env.Pages = nil // a cached page would hide the fault
	env.Files.SetLimit(1)
	s := must.Value(segmentOf(Create(env, 100, diskConfig)))
	for i, ts := int64(0), int64(1000); i < 20; i++ {
		ts += rng.Int64N(3)
		if i%7 == 4 && disorder > 1 {
			must.Succeed(t, appendAbort(s, abortMarker(t, 100+2*i, i)))
		} else {
			add(t, s, sized(t, 100+2*i, 256<<rng.IntN(2), ts-rng.Int64N(disorder), ts-rng.Int64N(disorder)))
		}
	}
	return s
}

// flipStates turn an active segment into one whose indexes are already trusted.
var flipStates = map[string]func(*testing.T, *Segment) *Segment{
	"active": func(_ *testing.T, s *Segment) *Segment { return s },
	"rolled": func(t *testing.T, s *Segment) *Segment { must.Succeed(t, writerOf(s).Finish()); return s },
	"activated": func(t *testing.T, s *Segment) *Segment {
		s = restart(t, s)
		must.Succeed(t, errors.Join(keepWriter(s.Activate(140)), s.ensureCompared()))
		return s
	},
	"sealed": func(t *testing.T, s *Segment) *Segment {
		s = sealed(t, s)
		must.Succeed(t, s.ensureEnds())
		return s
	},
}

// useRandomly does every kind of operation in a random order, so that each is at times the first to meet a fault. It
// returns the results as text.
func useRandomly(t *testing.T, s *Segment, seed uint64, withBounds bool) string {
	var out strings.Builder
	rng, next := rand.New(rand.NewPCG(seed, 1)), int64(140)
	note := func(results ...any) { fmt.Fprintln(&out, results...) }
	truncate := func(how func(offset, pos int64) (*Writer, error)) {
		next -= rng.Int64N(12)
		pos := must.Value(s.TruncationPosition(next, sizeOf(t, s)))
		s = must.Value(segmentOf(how(next, pos)))
		note(s.LargestTimestamp())
		add(t, s, sized(t, next, 600, 1040))
		must.Succeed(t, appendAbort(s, abortMarker(t, next+1, 99)))
		next += 2
	}
	all := func(use func(i, size int64)) func() {
		return func() {
			for _, i := range rng.Perm(42) {
				use(int64(i), sizeOf(t, s))
			}
		}
	}
	operations := []func(){
		all(func(i, size int64) { note(s.OffsetForTime(1000+i, 0, size, nil)) }),
		all(func(i, size int64) {
			note(s.Stretches(filter.Filter{To: next, Earliest: 1000 + i, Latest: 2000}, size, next, &IndexStats{}))
		}),
		all(func(i, _ int64) { note(s.CollectAborted(100+i, 103+i)) }),
		all(func(i, size int64) {
			at, ok, err := s.Find(100+i, size)
			part := must.Value(s.Read(at, size, size, next))
			note(at, ok, err, part.End)
			if ok && withBounds { // a rebuild may move the bound, but never below the batch
				bound, found, err := s.UpperBound(at.Pos)
				note(!found || bound >= at.LastOffset, err)
			}
		}),
		func() { note(s.MaxTimestamp(sizeOf(t, s))) },
		func() { note(s.findEnd(sizeOf(t, s))) },
		func() { note(queries["batches"](s, sizeOf(t, s))) },
		func() { truncate(s.Truncate) },
		func() {
			truncate(func(offset, pos int64) (*Writer, error) { return s.Replace(pos).Truncate(offset, pos) })
		},
	}
	for _, i := range rng.Perm(len(operations)) {
		operations[i]()
	}
	note(s.Corruption(), s.env.Metrics.Corruptions.Load())
	writers.Clear()
	return out.String()
}

// eachFlip compares the results with and without a flipped bit, for a sample of the bits of an index.
func eachFlip(t *testing.T, kind string, withBounds bool, prepare func(seed uint64) *Segment) {
	const maxBits = 8 * 144
	step := uint64(trial.Count(17, 53))
	for seed := uint64(0); seed < maxBits; seed += step {
		s := prepare(seed)
		data := content(t, s, kind)
		bit := int(seed) % (8 * len(bytes.TrimRight(data, "\x00")))
		corrupt(t, s, kind, func(b []byte) []byte { b[bit/8] ^= 1 << (bit % 8); return b })
		if got, want := useRandomly(t, s, seed, withBounds), useRandomly(t, prepare(seed), seed, withBounds); got != want {
			t.Fatalf("seed %d, bit %d of %s:\n%s\nwant:\n%s", seed, bit, kind, got, want)
		}
	}
}

func TestFlippedIndexBitChangesNoResult(t *testing.T) {
	for name, state := range flipStates {
		for _, kind := range fileKinds[1:] {
			t.Run(name+kind, func(t *testing.T) {
				eachFlip(t, kind, true, func(seed uint64) *Segment { return state(t, randomSegment(t, seed, 5)) })
			})
		}
	}
}

// After a restart, no checksum covers the middle of a large index, so only the batches can reveal a wrong entry.
func TestFlippedIndexBitIsNoticedWithoutChecksums(t *testing.T) {
	for kind := range entrySize {
		eachFlip(t, kind, false, func(seed uint64) *Segment {
			s := restart(t, randomSegment(t, seed, 1))
			must.Succeed(t, errors.Join(s.ensureEnds(), s.Unload()))
			must.Value(s.files().times.Len()) // loads the last entry, as the check of the ends does
			s.SetSealed()
			s.setTxnTrust(compared)
			return s
		})
	}
}

func TestIndexThatChangedBeforeTheRollGetsNoSeal(t *testing.T) {
	for _, kind := range fileKinds[1:] {
		s := flipStates["rolled"](t, randomSegment(t, 1, 5))
		want := content(t, s, kind)
		corrupt(t, s, kind, flip(33))
		if _, ok, _ := s.Seal(); ok {
			t.Errorf("%s was sealed", kind)
		}
		if !bytes.Equal(content(t, sealed(t, s), kind), want) {
			t.Errorf("the scrub has not restored %s", kind)
		}
	}
}

func TestEntryForSeveralBatchesNeedsNoRebuild(t *testing.T) {
	s := unsealed(t, 20)
	corrupt(t, s, layout.OffsetIndex, func(b []byte) []byte { b[index.OffsetEntrySize+3] += 4; return b })
	for i := range int64(20) {
		wantFound(t, s, 1000+i, 100+2*i)
	}
	wantTrust(t, s, compared, 0)
}
