package segment

import (
	"errors"
	"fmt"
	"math"
	"testing"
	"time"

	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs/faultfs"
)

// A change writes to the files of a stored segment. apply returns the segment that has the files afterwards.
type change struct {
	disk   *disk
	active bool
	apply  func(*Segment) (*Segment, error)
}

// start returns the flushed segment before the change.
func (c change) start(t *testing.T) (*disk, *Segment) {
	d := c.disk.clone()
	s := d.open()
	if c.active {
		must.Succeed(t, errors.Join(keepWriter(s.Activate(140)), s.Flush(), s.CloseFiles()))
	}
	return d, s
}

func changes(t *testing.T) map[string]change {
	d := storedSegment(t, 200)
	inPlace := func(steps ...func(*Segment) error) func(*Segment) (*Segment, error) {
		return func(s *Segment) (*Segment, error) {
			for _, step := range steps {
				if err := step(s); err != nil {
					return s, err
				}
			}
			return s, nil
		}
	}
	write := func(s *Segment) error { return appendBatch(s, sized(t, 140, 600, 2000)) }
	abort := func(s *Segment) error { return appendAbort(s, abortMarker(t, 141, 7)) }
	check := func(s *Segment) error { return s.ensureCompared() }
	finish := func(s *Segment) error { return writerOf(s).Finish() }
	return map[string]change{
		"activate": {d, false, inPlace(func(s *Segment) error { return keepWriter(s.Activate(140)) })},
		"append":   {d, true, inPlace(write, abort)},
		"finish":   {d, true, inPlace(write, (*Segment).Flush, finish)},
		"truncate": {d, false, inPlace(check, func(s *Segment) error { return keepWriter(s.Truncate(106, 600)) })},
		"replace":  {d, true, func(s *Segment) (*Segment, error) { return segmentOf(s.Replace(600).Truncate(106, 600)) }},
		"cut": {d.with(t, layout.Log, addZeros(9)), false,
			inPlace(func(s *Segment) error { return s.truncateTail(sizeOf(t, d.open())) })},
		"recover": {d.with(t, layout.Log, shorten(1000)), false, inPlace(func(s *Segment) error {
			_, err := s.Recover(true, 0, func(h record.Header, _ func() ([]byte, error)) error {
				if h.IsControl() {
					return s.AppendAborted(abortEntry(h))
				}
				return nil
			})
			return err
		})},
		"rebuild offset index":      {d.with(t, layout.OffsetIndex, removed), false, inPlace(check)},
		"rebuild time index":        {d.with(t, layout.TimeIndex, removed), false, inPlace(check)},
		"rebuild transaction index": {d.with(t, layout.TxnIndex, flip(9)), false, inPlace(check)},
		"recheck":                   {d.with(t, layout.OffsetIndex, flip(15)), false, inPlace(recheck)},
		"rename":                    {d, false, inPlace(func(s *Segment) error { return s.Rename(SwapSuffix) })},
		"delete":                    {d, false, inPlace((*Segment).Delete)},
		"set aside":                 {d, false, inPlace(func(s *Segment) error { return (Recovering{s}).SetAside("aside") })},
		"copy a part": {d, false, inPlace(func(s *Segment) error {
			return (Recovering{s}).CopyPart(Part{102, 200, 400})
		})},
		"keep": {d, false, inPlace(func(s *Segment) error {
			_, err := SaveCutFile(s.env.Files.FS(), s.Log(), "/d/cut", 0, 300)
			return err
		})},
	}
}

// eachFailure calls run with an injector that fails the first call, then the second, until run makes no more calls.
func eachFailure(t *testing.T, run func(inject faultfs.Func)) {
	t.Helper()
	n := int64(1)
	defer func() {
		if t.Failed() {
			t.Logf("file system call %d had failed", n)
		}
	}()
	for ; ; n++ {
		nth := &faultfs.Nth{N: n}
		run(nth.Inject)
		if !nth.Fired() || t.Failed() {
			return
		}
	}
}

func TestChangeIsCompleteOrReportsTheIOError(t *testing.T) {
	for name, c := range changes(t) {
		t.Run(name, func(t *testing.T) {
			reference, s := c.start(t)
			s, err := c.apply(s)
			must.Succeed(t, err)
			want, known := reference.files(t), s.CachedInfo()
			eachFailure(t, func(inject faultfs.Func) {
				d, s := c.start(t)
				d.inject = inject
				if s, err = c.apply(s); err == nil {
					err = s.Flush()
				}
				if errors.Is(err, faultfs.ErrInjected) {
					return
				}
				must.Succeed(t, err)
				d.wantFiles(t, want)
				d.wantDurable(t)
				if s.CachedInfo().Largest != known.Largest || s.Corrupt() {
					t.Errorf("%+v, want %+v", s.CachedInfo(), known)
				}
			})
		})
	}
}

func one[A any](a A, err error) (string, error)         { return fmt.Sprint(a), err }
func two[A, B any](a A, b B, err error) (string, error) { return fmt.Sprint(a, b), err }

// queries read a stored segment of a size, and return the result as text.
var queries = map[string]func(s *Segment, size int64) (string, error){
	"largest":       func(s *Segment, _ int64) (string, error) { return one(s.LargestTimestamp()) },
	"max timestamp": func(s *Segment, size int64) (string, error) { return two(s.MaxTimestamp(size)) },
	"early time":    func(s *Segment, size int64) (string, error) { return two(s.OffsetForTime(1007, 0, size, nil)) },
	"late time":     func(s *Segment, size int64) (string, error) { return two(s.OffsetForTime(1011, 0, size, nil)) },
	"time and start": func(s *Segment, size int64) (string, error) {
		return two(s.OffsetForTime(1005, 126, size, nil))
	},
	"offset":       func(s *Segment, size int64) (string, error) { return two(s.Find(123, size)) },
	"cut position": func(s *Segment, size int64) (string, error) { return one(s.TruncationPosition(117, size)) },
	"aborts":       func(s *Segment, _ int64) (string, error) { return two(s.CollectAborted(0, math.MaxInt64)) },
	"quick end":    func(s *Segment, size int64) (string, error) { return two(s.QuickEnd(size)) },
	"prove":        func(s *Segment, size int64) (string, error) { return one(s.verify(0, size, size)) },
	"parts":        func(s *Segment, _ int64) (string, error) { return one((Recovering{s}).Parts()) },
	"first batch":  func(s *Segment, _ int64) (string, error) { return one(s.FirstBatchTimestamp()) },
	"upper bound":  func(s *Segment, _ int64) (string, error) { return two(s.UpperBound(600)) },
	"end": func(s *Segment, size int64) (string, error) {
		next, pos, corruption, err := s.findEnd(size)
		return fmt.Sprint(next, pos, corruption), err
	},
	"next offset": func(s *Segment, _ int64) (string, error) {
		return one(ScanNextOffset(s.env.Files, s.LogName(), 100))
	},
	"batches": func(s *Segment, size int64) (string, error) {
		var offsets []int64
		err := s.Batches(111, size, func(h record.Header, load func() ([]byte, error)) error {
			offsets = append(offsets, h.BaseOffset)
			_, err := load()
			return err
		})
		return one(offsets, err)
	},
	"seal": func(s *Segment, _ int64) (string, error) {
		if err := scrub(s); err != nil {
			return "", err
		}
		seal, ok, err := s.Seal()
		return fmt.Sprint(ok, seal.First, seal.Last, seal.LastPos, seal.Largest, seal.Indexes[2], len(seal.Corruption)), err
	},
}

// An I/O error must not be mistaken for the end of the log or for corruption, and must not outlast the call.
func TestQueryIsCorrectOrReportsTheIOError(t *testing.T) {
	small, large := storedSegment(t, 200), storedSegment(t, 4000)
	outdated := large.clone()
	must.Succeed(t, outdated.open().SetLastModified(time.Unix(1, 0)))
	for state, stored := range map[string]*disk{
		"intact":               small,
		"no time index":        small.with(t, layout.TimeIndex, removed),
		"short time index":     small.with(t, layout.TimeIndex, shorten(12)),
		"wrong offset index":   small.with(t, layout.OffsetIndex, flip(15)),
		"no transaction index": small.with(t, layout.TxnIndex, removed),
		"corrupt header":       small.with(t, layout.Log, flip(200+16)),
		"summary":              large,
		"outdated summary":     outdated,
	} {
		size := sizeOf(t, stored.open())
		for name, query := range queries {
			t.Run(state+"/"+name, func(t *testing.T) {
				want, err := query(stored.clone().open(), size)
				must.Succeed(t, err)
				eachFailure(t, func(inject faultfs.Func) {
					d := stored.clone()
					s := d.open()
					d.inject = inject
					got, err := query(s, size)
					if errors.Is(err, faultfs.ErrInjected) {
						got, err = query(s, size)
					}
					if got != want || err != nil || s.Corrupt() && state != "corrupt header" {
						t.Errorf("%s, %v, damage %v; want %s", got, err, s.Corruption(), want)
					}
				})
			})
		}
	}
}

func TestCorruptIndexChangesNoResult(t *testing.T) {
	intact := storedSegment(t, 200)
	size := sizeOf(t, intact.open())
	results := func(d *disk, active bool) (all string) {
		s := d.open()
		if active {
			must.Succeed(t, keepWriter(s.Activate(140)))
		}
		all = fmt.Sprintln(s.LargestTimestamp()) + fmt.Sprintln(s.findEnd(size))
		for i := range int64(21) {
			all += fmt.Sprintln(s.OffsetForTime(1000+i, 0, size, nil)) + fmt.Sprintln(s.Find(100+2*i, size))
		}
		return all + fmt.Sprintln(s.MaxTimestamp(size)) + fmt.Sprint(s.Corruption())
	}
	want := results(intact.clone(), false)
	for _, kind := range []string{layout.OffsetIndex, layout.TimeIndex} {
		for i := range content(t, intact.open(), kind) {
			for name, change := range map[string]fault{"flip": flip(i), "shorten": shorten(i + 1), "zeros": addZeros(i)} {
				for _, active := range []bool{false, true} {
					if got := results(intact.with(t, kind, change), active); got != want {
						t.Fatalf("%s, %s %d, active %v:\n%s\nwant:\n%s", kind, name, i, active, got, want)
					}
				}
			}
		}
	}
}
