package commitlog

import (
	"tidemark/internal/storage/index/summary"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// SegmentOutline holds the facts about a segment that are available without reading its files.
type SegmentOutline struct {
	BaseOffset int64
	NextOffset int64 // the base of the next segment, or the log end offset
	SizeBytes  int64
	segment.CachedInfo
}

// Outline describes the segments, oldest first. Unlike [Reader.Segments] it verifies nothing. Its only I/O is to load
// the segment sizes that are not cached yet.
func (r *Reader) Outline() ([]SegmentOutline, error) {
	for {
		v := r.view.Load()
		if out, err := v.outline(); !r.outdated(v, err) {
			return out, err
		}
	}
}

func (v *logView) outline() ([]SegmentOutline, error) {
	out := make([]SegmentOutline, len(v.segments))
	for i, s := range v.segments {
		size, err := v.endOf(i)
		if err != nil {
			return nil, err
		}
		out[i] = SegmentOutline{BaseOffset: s.BaseOffset(), NextOffset: v.end, SizeBytes: size, CachedInfo: s.CachedInfo()}
		if i > 0 {
			out[i-1].NextOffset = s.BaseOffset()
		}
	}
	return out, nil
}

// DataOutline is [segment.Segment.DataOutline] for the local segment with a base offset. It returns [ErrClosed] if that
// segment has been removed.
func (r *Reader) DataOutline(base int64) ([]summary.Block, error) {
	v := r.view.Load()
	i := max(v.floor(base), 0)
	s := v.segments[i]
	if s.BaseOffset() != base || !r.acquire(v, s) {
		return nil, ErrClosed
	}
	defer s.Release()
	end, err := v.endOf(i)
	if err != nil {
		return nil, err
	}
	return s.DataOutline(end)
}

// FS returns the file system as the log sees it, which includes the indexes that were rebuilt in memory.
func (r *Reader) FS() vfs.FS { return r.o.FS }
