package commitlog

import (
	"errors"
	"fmt"

	"tidemark/internal/storage/commitlog/internal/logfiles"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// OpenReader opens the log in a partition directory for reading, even while a broker uses it. It changes nothing on
// disk: it rebuilds bad indexes and completes interrupted replacements in memory, and it skips corruption. The log ends
// after the last good batch of the last segment. OpenReader returns only I/O errors.
//
// To share descriptors between logs, set Options.Files to a cache on a [vfs.Overlay]. That overlay then replaces
// Options.FS.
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
	markers, err := r.coverMissing(found)
	if err != nil {
		return err
	}
	r.loadUndecided(layout.ParseUndecided(found.Others...))
	segments := r.openSegments(found)
	end, endPos, err := endOfLastSegment(segments[len(segments)-1])
	if err != nil {
		release(segments)
		return err
	}
	r.view.Store(&logView{segments: segments, start: r.start(), end: end, endPos: endPos})
	r.setStart(r.start().At(max(r.o.StartOffset, segments[0].BaseOffset())))
	if r.Tiered() && r.o.Tier != nil {
		r.setStart(r.start().At(r.o.StartOffset))
	}
	if err := r.setHoles(r.offlineMarkers(markers, found, new(dataloss.Log))); err != nil {
		release(segments)
		return err
	}
	return nil
}

// listOffline lists the directory as Open would leave it, so the listing has at least one segment.
func (r *Reader) listOffline() (*logfiles.Listing, error) {
	found, err := r.files().List()
	if err != nil {
		return nil, err
	}
	if found, err = r.files().FinishSwap(found); err != nil || len(found.Logs) > 0 {
		return found, err
	}
	first, err := segment.Create(r.env, r.o.StartOffset, r.segmentConfig(r.config()))
	if err != nil {
		return nil, err
	}
	first.Release()
	return r.files().List()
}

// endOfLastSegment returns the offset and the position after the last batch of the last segment.
func endOfLastSegment(last *segment.Segment) (end, pos int64, err error) {
	size, err := last.Size()
	if err != nil {
		return 0, 0, err
	}
	return last.QuickEnd(size)
}

// ReplayLastStableOffset returns the last stable offset of a log from [OpenReader], which has no producer state. It
// replays the batches after the newest producer snapshot, and writes only to memory.
func (r *Reader) ReplayLastStableOffset() (int64, error) {
	found, err := r.files().List()
	if err != nil {
		return 0, err
	}
	v := r.view.Load()
	for i, s := range v.segments {
		if !r.acquire(v, s) {
			release(v.segments[:i])
			return 0, ErrClosed
		}
	}
	defer release(v.segments)
	replayer := r.newReplayer(r.newProducers(vfs.Overlay(r.o.FS), found.Snapshots))
	if err := replayer.Load(v.segments, r.StartOffset(), v.end); err != nil {
		return 0, err
	}
	if first, open := replayer.Producers.FirstUndecidedOffset(); open {
		return max(first, r.StartOffset()), nil
	}
	return v.end, nil
}

// EachSegment calls fn for every segment in a partition directory, oldest first, and stops at the first error. It
// returns the log start and end offsets. Unlike [Reader.Segments], it loads only one segment at a time.
func EachSegment(o Options, fn func(SegmentInfo) error) (start, end int64, err error) {
	o.Files = nil
	r := newOffline(o)
	found, err := r.listOffline()
	if err != nil {
		return 0, 0, fmt.Errorf("list log %s: %w", r.name, err)
	}
	start = max(r.o.StartOffset, found.Logs[0])
	for i, base := range found.Logs {
		info, err := r.describeListed(found, i)
		if err != nil {
			return 0, 0, fmt.Errorf("describe segment %020d: %w", base, err)
		}
		if err := fn(info); err != nil {
			return 0, 0, err
		}
		end = info.NextOffset
	}
	return start, end, nil
}

func (r *Reader) describeListed(found *logfiles.Listing, i int) (SegmentInfo, error) {
	s := r.openSegment(found, i)
	defer s.Release()
	size, err := s.Size()
	if err != nil {
		return SegmentInfo{}, err
	}
	active := i == len(found.Logs)-1
	var next int64
	if active {
		if next, size, err = endOfLastSegment(s); err != nil {
			return SegmentInfo{}, err
		}
	} else {
		next = found.Logs[i+1]
	}
	info, err := describeSegment(s, size, next, active)
	return info, errors.Join(err, s.Unload())
}

// UnloadSegment closes the files of an inactive segment and frees its indexes if they were rebuilt in memory. Use it
// when one goroutine reads a log from [OpenReader] front to back. On a [Log] it does nothing.
func (r *Reader) UnloadSegment(base int64) error {
	v := r.view.Load()
	if i := v.floor(base); r.offline && i >= 0 && i < len(v.segments)-1 && v.segments[i].BaseOffset() == base {
		return v.segments[i].Unload()
	}
	return nil
}
