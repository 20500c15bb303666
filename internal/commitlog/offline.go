package commitlog

import (
	"errors"
	"fmt"
	"sync/atomic"

	"tidemark/internal/segment"
	"tidemark/vfs"
)

// OpenTolerant opens the log in a partition's folder to be looked into, also while a broker has it in use. Nothing on
// disk is changed, and damage is no error: what opening would mend (indexes that are missing or wrong, a replacement of
// segments that was not completed) is mended in memory, and what cannot be read is passed over. The state of producers
// is not loaded: [Log.ActiveProducers] has none, and transactions do not hold back [Log.LastStableOffset].
//
// The log ends at the first bytes of its last segment that are no batch. Errors are the disk's.
//
// Options.Files, when given, must be on a [vfs.Overlay], which is then used in place of Options.FS: several logs share
// the descriptors so.
func OpenReader(o Options) (*Reader, error) {
	r := newOffline(o)
	if err := r.loadOffline(); err != nil {
		return nil, fmt.Errorf("open log %s: %w", r.name, err)
	}
	return r, nil
}

func newOffline(o Options) *Reader {
	if o.Files != nil {
		o.FS = o.Files.FS()
	} else {
		o.FS = vfs.Overlay(o.FS)
	}
	o.Pages = nil
	r := &Reader{offline: true}
	r.init(o)
	return r
}

func (r *Reader) loadOffline() error {
	found, err := r.listOffline()
	if err != nil {
		return err
	}
	segments := r.openSegments(found)
	end, endPos, err := endOf(segments[len(segments)-1])
	if err != nil {
		release(segments)
		return err
	}
	r.view.Store(&view{segments: segments, end: end, endPos: endPos})
	r.start.Store(max(r.o.StartOffset, segments[0].BaseOffset()))
	return nil
}

// listTolerant lists the folder as its owner would find it after a start: with one segment at least.
func (r *Reader) listOffline() (*listing, error) {
	found, err := r.list()
	if err != nil {
		return nil, err
	}
	if found, err = r.finishSwap(found); err != nil || len(found.logs) > 0 {
		return found, err
	}
	first, err := segment.Create(r.env, r.o.StartOffset, r.segmentConfig(r.cfg.Load()))
	if err != nil {
		return nil, err
	}
	first.Release()
	return r.list()
}

// endOf is the offset and the position behind the last batch of a log's last segment.
func endOf(last *segment.Segment) (end, pos int64, err error) {
	size, err := last.Size()
	if err != nil {
		return 0, 0, err
	}
	end, pos, _, err = last.End(size)
	return end, pos, err
}

// EachSegment calls a function for each segment of the log in a partition's folder, oldest first, with what
// [Log.Segments] tells of a log opened with [OpenTolerant]; but memory does not grow with the segments, apart from
// their base offsets. It returns where the log starts and ends. It ends with the function's error.
func EachSegment(o Options, each func(SegmentInfo) error) (start, end int64, err error) {
	o.Files = nil
	r := newOffline(o)
	found, err := r.listOffline()
	if err != nil {
		return 0, 0, fmt.Errorf("list log %s: %w", r.name, err)
	}
	start = max(r.o.StartOffset, found.logs[0])
	for i, base := range found.logs {
		info, err := r.describeListed(found, i)
		if err != nil {
			return 0, 0, fmt.Errorf("look at segment %020d: %w", base, err)
		}
		if err := each(info); err != nil {
			return 0, 0, err
		}
		end = info.NextOffset
	}
	return start, end, nil
}

// lookAt describes one segment of a listing.
func (r *Reader) describeListed(found *listing, i int) (SegmentInfo, error) {
	s := r.openSegment(found, i)
	defer s.Release()
	size, err := s.Size()
	if err != nil {
		return SegmentInfo{}, err
	}
	next, active := int64(0), i == len(found.logs)-1
	if active {
		if next, size, err = endOf(s); err != nil {
			return SegmentInfo{}, err
		}
	} else {
		next = found.logs[i+1]
	}
	info, err := describeSegment(s, size)
	info.NextOffset, info.Active = next, active
	return info, errors.Join(err, s.Unload())
}

// RestSegment closes the files of the segment with a base offset and drops what was mended of it in memory, for one who
// reads a log opened with [OpenTolerant] alone and from front to back. Errors are the disk's.
func (r *Reader) UnloadSegment(base int64) error {
	v := r.view.Load()
	if i := v.floor(base); r.offline && i >= 0 && i < len(v.segments)-1 && v.segments[i].BaseOffset() == base {
		return v.segments[i].Unload()
	}
	return nil
}

// LoadMaxima reads the largest timestamp of every segment, several side by side, so that a look-up of the largest does
// not read them one after another. Errors are the disk's.
func (r *Reader) LoadMaxima() error {
	segments := r.view.Load().segments
	return inParallel(parallelReads, len(segments), func(i int) error {
		if _, err := segments[i].Largest(); err != nil || i == len(segments)-1 {
			return err
		}
		return segments[i].Unload()
	})
}

// maximaReaders is how many segments are read at once.
const parallelReads = 4

// OffsetForTimeOnce is [Reader.OffsetForTime] over the whole log, for a caller of [OpenReader] that makes a single
// look-up and does not share the Reader. It skips the old segments without checking their indexes, because that check
// only pays off over many look-ups.
func (r *Reader) OffsetForTimeOnce(ts int64, trace *Trace) (Found, bool, error) {
	first, err := r.countOlder(ts)
	if err != nil {
		return Found{}, false, err
	}
	if trace == nil {
		trace = new(Trace)
	}
	trace.reset()
	trace.SegmentsConsidered = first
	v := r.view.Load()
	f, ok, err := r.searchFrom(v, first, ts, v.end, trace)
	return f, ok, closedError(err)
}

// countOlder returns how many segments at the start of the log hold only records older than ts. It accepts the last
// time index entry of a segment if the last batch confirms it, and otherwise checks the indexes. If an index overstates
// its largest timestamp, the search merely starts too early.
func (r *Reader) countOlder(ts int64) (int, error) {
	segments := r.view.Load().segments
	n := atomic.Int64{}
	n.Store(int64(len(segments) - 1))
	err := inParallel(parallelReads, len(segments)-1, func(i int) error {
		if int64(i) >= n.Load() {
			return nil
		}
		largest, confirmed, err := segments[i].PeekLargest(segments[i+1].BaseOffset(), ts)
		if err == nil && !confirmed {
			if largest, err = segments[i].Largest(); err == nil {
				err = segments[i].Unload()
			}
		}
		if err != nil || largest < ts {
			return err
		}
		for { // lower n to i
			if now := n.Load(); int64(i) >= now || n.CompareAndSwap(now, int64(i)) {
				return nil
			}
		}
	})
	return int(n.Load()), err
}
