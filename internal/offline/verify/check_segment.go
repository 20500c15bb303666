package verify

import (
	"errors"
	"io"
	"math"
	"path/filepath"
	"slices"
	"sync"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/index"
	"tidemark/record"
	"tidemark/vfs"
)

// segmentPlan holds the input for the check of one segment.
type segmentPlan struct {
	fs        vfs.FS
	target    target.Target
	base      int64
	nextBase  int64 // base offset of the next segment, or -1
	logStart  int64 // 0 if it is unknown
	inUse     bool  // a broker is running, so the last segment may grow
	clean     bool  // the partition was closed by a clean shutdown
	epochs    []checkpoint.EpochEntry
	snapshots []int64 // ascending
	progress  func(bytes int64)

	remote       bool // a remote segment; its start and end snapshots may be from different replicas
	logCompacted bool // the cleaner may have removed batches from the earlier segments
}

func (p *segmentPlan) last() bool { return p.nextBase < 0 }

// mayGrow reports whether this is the active segment of a running broker, whose files may end in the middle of a write.
func (p *segmentPlan) mayGrow() bool { return p.inUse && p.last() }

func (p *segmentPlan) hasSnapshot(at int64) bool {
	_, ok := slices.BinarySearch(p.snapshots, at)
	return ok
}

func (p *segmentPlan) path(suffix string) string {
	return filepath.Join(p.target.Dir, layout.FileName(p.base, suffix))
}

// maxOffset returns the largest offset that the segment may hold.
func (p *segmentPlan) maxOffset() int64 {
	if p.last() {
		return p.base + math.MaxInt32
	}
	return min(p.nextBase-1, p.base+math.MaxInt32)
}

// SegmentReport holds the result of the check of one segment. Its exported part is what a repair needs to know.
type SegmentReport struct {
	Base            int64
	Batches         int64
	Compacted       bool // a batch shows signs of compaction
	Corrupt         bool
	LeastStep       int64 // smallest distance between indexed positions; 0 without entries
	LongestRun      int64 // most consecutive bytes without an index entry
	Ranges          []BadRange
	EpochMismatches []EpochMismatch

	findings    []Finding
	placeholder bool  // records were given up; unlike compaction, that explains no gap
	firstOffset int64 // base offset of the first batch, or -1
	next        int64 // the offset after the last valid batch
	records     int64
	bytes       int64
	largest     index.TimeEntry
	gaps        int64
	firstGap    [2]int64 // offsets [from, to)
	firstGapPos int64
	producers   bool  // a batch has a producer id
	hasEpochs   bool  // a batch has a leader epoch
	runStart    int64 // position of the longest run
	largestSize int64
	hasIndex    bool
}

// Has reports whether the segment has a finding of one of the kinds.
func (r *SegmentReport) Has(kinds ...Kind) bool {
	return slices.ContainsFunc(r.findings, func(f Finding) bool { return slices.Contains(kinds, f.Kind) })
}

// segmentCheck reads a log file once and advances through its indexes in step.
type segmentCheck struct {
	*segmentPlan
	report  SegmentReport
	finds   findings
	file    vfs.File
	size    int64
	name    string
	offsets offsetCheck
	times   timeCheck
	txns    producerCheck
	epoch   int // index into epochs
	it      *record.Iterator

	firstBatchLast int64 // the last offset of the first valid batch
	firstBatchMs   int64 // its largest timestamp

	unknown bool // corruption precedes the current batch, so its expected base offset is unknown
	// inside is the position of a valid batch within a batch that has a wrong checksum and length, or 0.
	inside int64
}

// A running broker may truncate, replace or remove a file between two reads. A finding in a directory in use therefore
// counts only if checksInUse checks in a row fail.
const checksInUse = 3

// check checks the segment. If a running broker has deleted it, the report is empty.
func (p *segmentPlan) check() (r SegmentReport, err error) {
	for attempt := 1; ; attempt++ {
		r, err = checkSegment(p)
		if !p.inUse || err == nil && len(r.findings) == 0 {
			return r, err
		}
		exists, listErr := p.refresh()
		switch {
		case listErr != nil:
			return r, listErr
		case !exists:
			return SegmentReport{Base: p.base, firstOffset: -1, next: p.base, Corrupt: true}, nil
		case attempt == checksInUse:
			return r, err
		}
	}
}

// refresh lists the directory again and reports whether the segment still exists.
func (p *segmentPlan) refresh() (exists bool, err error) {
	f, err := rawlog.ListDir(p.fs, p.target.Dir)
	if err != nil {
		return false, rawlog.IgnoreAbsent(err)
	}
	i, exists := slices.BinarySearch(f.Logs, p.base)
	if exists {
		p.nextBase = f.NextBase(i)
		p.snapshots = f.Snapshots
		p.progress = nil
	}
	return exists, nil
}

// checkSegment checks the log and the indexes of one segment. It returns only I/O errors.
func checkSegment(p *segmentPlan) (SegmentReport, error) {
	c := &segmentCheck{segmentPlan: p, name: p.path(layout.Log)}
	c.finds.target = p.target
	c.report = SegmentReport{Base: p.base, firstOffset: -1, next: p.base,
		largest: index.TimeEntry{Timestamp: -1, Offset: p.base}}
	f, err := p.fs.Open(c.name)
	if err != nil {
		return c.report, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return c.report, err
	}
	c.file, c.size = f, info.Size()
	if err := c.openIndexes(); err != nil {
		return c.report, err
	}
	defer c.offsets.Close()
	defer c.times.Close()
	c.txns.start(c)
	if err := c.walk(); err != nil {
		return c.report, err
	}
	c.offsets.finish(c)
	c.times.finish(c)
	c.checkZeroEntry()
	if err := c.txns.finish(c); err != nil {
		return c.report, err
	}
	c.report.findings = c.finds.sorted()
	if c.report.Has(SegmentEmpty) { // the log is at fault, not the indexes
		c.report.findings = slices.DeleteFunc(c.report.findings, func(f Finding) bool { return f.Kind != SegmentEmpty })
	}
	return c.report, nil
}

// segmentBuffers holds the buffers that are reused from one segment to the next.
type segmentBuffers struct {
	sc record.Scanner
	it record.Iterator
}

var walkers = sync.Pool{New: func() any { return new(segmentBuffers) }}

// walk checks all batches, and continues after corruption with the next good one. It does not use a batchlog.Reader,
// which would skip a batch with wrong offsets; verify must describe such a batch so that repair can restore it.
func (c *segmentCheck) walk() error {
	w := walkers.Get().(*segmentBuffers)
	defer walkers.Put(w)
	defer w.sc.Reset(nil, 0, 0) // the pool must not keep the file alive
	sc := &w.sc
	sc.File = c.name
	sc.MaxBatchBytes = rawlog.MaxDecodedBytes
	c.it = &w.it
	for from := int64(0); from < c.size; {
		sc.Reset(c.file, from, c.size)
		c.inside = 0
		for c.inside == 0 && sc.Next() {
			if err := c.batch(sc); err != nil {
				return err
			}
		}
		if c.inside > 0 {
			from = c.inside
			continue
		}
		err := sc.Err()
		if err == nil {
			return nil
		}
		var corruption *record.CorruptError
		if !errors.As(err, &corruption) {
			return err
		}
		if c.mayGrow() && corruption.Incomplete {
			return nil // an append is under way
		}
		at := sc.Pos()
		next, ok, err := c.search().After(at)
		if err != nil {
			return c.readError(err)
		}
		if !ok {
			return c.badTail(at, corruption)
		}
		c.badMiddle(at, next.Pos, corruption)
		from = next.Pos
	}
	return nil
}

func (c *segmentCheck) add(s Severity, k Kind, pos, offset int64, what, breaks, repair string) *Finding {
	return c.finds.add(Finding{
		Severity: s, Kind: k, File: c.name, Pos: pos, Offset: offset, What: what, Breaks: breaks, Repair: repair,
		Base: c.base,
	})
}

// readError ignores errors that a running broker causes by truncating the file, and returns all others.
func (c *segmentCheck) readError(err error) error {
	if c.inUse && (rawlog.IsCorruption(err) || errors.Is(err, io.ErrUnexpectedEOF)) {
		return nil
	}
	return err
}
