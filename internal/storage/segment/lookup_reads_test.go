package segment

import (
	"encoding/binary"
	"io/fs"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index/summary"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// coldSegment is a file system with one segment, whose log is computed on demand. It counts the requests that
// would reach a disk below a page cache without read-ahead.
type coldSegment struct {
	vfs.FS
	batch          record.Batch
	times, offsets []int64 // of each batch

	cached   map[cachedPage]bool
	requests int
	logCalls int // reads of the log, and advice for it
}

type cachedPage struct {
	file   string
	number int64
}

// traffic returns the time in ms and the offsets between one batch and the next.
type traffic func() (ms float64, offsets int64)

// burstyTraffic pauses about once in so many batches. Each burst has its own rate and number of offsets per batch.
func burstyTraffic(batches int, maxStepMs float64) traffic {
	rng, ms, offsets := rand.New(rand.NewPCG(1, 1)), maxStepMs, int64(10)
	return func() (float64, int64) {
		if rng.IntN(batches) == 0 {
			ms, offsets = maxStepMs*(0.2+0.8*rng.Float64()), 1+rng.Int64N(40)
			return 1e6 * rng.ExpFloat64(), offsets
		}
		return ms * (0.5 + rng.Float64()), offsets
	}
}

func newColdSegment(t *testing.T, batchBytes int, logBytes int64, next traffic) *coldSegment {
	c := &coldSegment{FS: newDisk(t).Mem, batch: sized(t, 0, batchBytes, 1), cached: map[cachedPage]bool{}}
	var offsetIndex, timeIndex []byte
	be, sum, now, offset, indexed := binary.BigEndian, summary.New(0), 1e12, int64(0), int64(0)
	indexedPos := int64(0)
	for c.size() < logBytes {
		ts, pos := int64(now), c.size()
		c.times, c.offsets = append(c.times, ts), append(c.offsets, offset)
		sum.Add(summary.Batch{Pos: pos, BaseOffset: offset, LastOffset: offset, Smallest: ts, Largest: ts})
		hasEntry := pos-indexedPos > 4096
		if hasEntry {
			indexedPos = pos
			offsetIndex = be.AppendUint32(be.AppendUint32(offsetIndex, uint32(offset)), uint32(pos))
		}
		if hasEntry && ts > indexed {
			timeIndex, indexed = be.AppendUint32(be.AppendUint64(timeIndex, uint64(ts)), uint32(c.offsetFor(ts))), ts
		}
		ms, offsets := next()
		now, offset = now+ms, offset+offsets
	}
	write := func(name string, data []byte) { must.Succeed(t, vfs.WriteFileAtomic(c.FS, "/d/"+name, data)) }
	write(layout.FileName(0, layout.Log), nil)
	write(layout.FileName(0, layout.OffsetIndex), offsetIndex)
	write(layout.FileName(0, layout.TimeIndex), timeIndex)
	write(layout.SummaryName(0), must.Value(sum.Encode(must.Value(c.open(t, 0).fingerprint(c.size()-int64(batchBytes))))))
	return c
}

func (c *coldSegment) size() int64 { return int64(len(c.times) * len(c.batch)) }

func (c *coldSegment) offsetFor(ts int64) int64 {
	i, _ := slices.BinarySearch(c.times, ts)
	return c.offsets[i]
}

// open opens the segment as a new broker process does, without a seal.
func (c *coldSegment) open(t *testing.T, extra PresentFiles) *Segment {
	env := testEnv(t)
	env.Files, env.DeferChecks = filecache.New(c, 8), true
	s := Open(env, 0, Config{IndexIntervalBytes: 4096, MaxIndexBytes: 10 << 20}, HasIndex|HasTime|extra)
	s.size.Store(c.size())
	return s
}

// count empties the page cache, and returns the requests of use.
func (c *coldSegment) count(use func()) float64 {
	clear(c.cached)
	c.requests = 0
	use()
	return float64(c.requests)
}

func (c *coldSegment) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := c.FS.OpenFile(name, flag, perm)
	return coldSegmentFile{f, c, name}, err
}

type coldSegmentFile struct {
	vfs.File
	of   *coldSegment
	name string
}

// WillNeed counts a request for each run of missing pages.
func (f coldSegmentFile) WillNeed(pos, n int64) error {
	if strings.HasSuffix(f.name, layout.Log) {
		f.of.logCalls++
	}
	for p, inRun := (cachedPage{f.name, pos / pageBytes}), false; p.number*pageBytes < pos+n; p.number++ {
		missing := !f.of.cached[p]
		if missing && !inRun {
			f.of.requests++
		}
		f.of.cached[p], inRun = true, missing
	}
	return nil
}

func (f coldSegmentFile) ReadAt(p []byte, pos int64) (n int, err error) {
	_ = f.WillNeed(pos, int64(len(p)))
	if !strings.HasSuffix(f.name, layout.Log) {
		return f.File.ReadAt(p, pos)
	}
	for c := f.of; n < len(p); {
		at := int(pos) + n
		c.batch.SetBaseOffset(c.offsets[at/len(c.batch)])
		c.batch.SetMaxTimestamp(c.times[at/len(c.batch)], record.LogAppendTime)
		n += copy(p[n:], c.batch[at%len(c.batch):])
	}
	return n, nil
}

// The first lookup includes the check of the ends of the files. Half of the targets are any time, which in bursty
// traffic is usually a pause. The limits are for the means.
func TestColdLookupNeedsFewDiskReads(t *testing.T) {
	const starts, lookups, never = 20, 5, 1 << 40
	for _, shape := range []struct {
		name         string
		batchBytes   int
		traffic      traffic
		first, later float64
	}{
		{"steady", 4200, burstyTraffic(never, 10), 7, 3.5},
		{"large batches", 16 << 10, burstyTraffic(never, 10), 7, 3.5},
		{"bursts", 4200, burstyTraffic(10_000, 10), 8.5, 5},
		{"equal timestamps", 4200, burstyTraffic(10_000, 0.05), 10.5, 5}, // a gap in the time index loads the summary
	} {
		c, rng := newColdSegment(t, shape.batchBytes, 1<<30, shape.traffic), rand.New(rand.NewPCG(1, 2))
		byTime := func(s *Segment) {
			ts := c.times[rng.IntN(len(c.times))]
			if rng.IntN(2) == 0 {
				ts = c.times[0] + rng.Int64N(c.times[len(c.times)-1]-c.times[0])
			}
			wantFound(t, s, ts, c.offsetFor(ts))
		}
		byOffset := func(s *Segment) {
			offset := c.offsets[rng.IntN(len(c.offsets))]
			at, _, err := s.Find(offset, c.size())
			bound, ok, boundErr := s.UpperBound(at.Pos + 1<<20)
			if at.LastOffset != offset || err != nil || ok && bound <= offset || boundErr != nil {
				t.Errorf("offset %d: %+v, %v; upper bound %d, %v", offset, at, err, bound, boundErr)
			}
		}
		for _, kind := range []struct {
			name   string
			files  PresentFiles
			lookUp func(*Segment)
		}{{"by time", 0, byTime}, {"by time with a summary", HasSummary, byTime}, {"by offset", 0, byOffset}} {
			var first, later float64
			for range starts {
				s := c.open(t, kind.files)
				first += c.count(func() { kind.lookUp(s) }) / starts
				for range lookups {
					later += c.count(func() { kind.lookUp(s) }) / starts / lookups
				}
				s.Release()
			}
			t.Logf("%s, %s: %.1f reads at first, %.1f later", shape.name, kind.name, first, later)
			if first > shape.first || later > shape.later {
				t.Errorf("want at most %.1f and %.1f", shape.first, shape.later)
			}
		}
	}
}

func TestLookupAmongSmallBatchesNeedsOneSystemCall(t *testing.T) {
	const batches = 200
	for _, batchBytes := range []int{300, 1100, 4000, 8000} {
		c := newColdSegment(t, batchBytes, batches*int64(batchBytes), func() (float64, int64) { return 10, 1 })
		s := c.open(t, 0)
		wantFound(t, s, c.times[batches-1], c.offsets[batches-1]) // the first use checks the indexes
		for i, ts := range c.times {
			c.logCalls = 0
			wantFound(t, s, ts, c.offsets[i])
			byTime := c.logCalls
			at, _, err := s.Find(c.offsets[i], c.size())
			if byOffset := c.logCalls - byTime; at.LastOffset != c.offsets[i] || err != nil || byTime != 1 || byOffset != 1 {
				t.Fatalf("batch %d of %d bytes: %d and %d calls: %+v, %v", i, batchBytes, byTime, byOffset, at, err)
			}
		}
		s.Release()
	}
}
