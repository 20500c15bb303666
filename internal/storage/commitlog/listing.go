package commitlog

import (
	"context"

	"tidemark/internal/storage/commitlog/internal/logfiles"
	"tidemark/internal/storage/segment"
)

// files returns the partition directory under its current path.
func (r *Reader) files() logfiles.Dir {
	return logfiles.Dir{FS: r.o.FS, Files: r.o.Files, Path: r.Dir(), Logger: r.o.Logger, Offline: r.offline}
}

func (r *Reader) openSegments(found *logfiles.Listing) []*segment.Segment {
	out := make([]*segment.Segment, len(found.Logs), len(found.Logs)+1)
	for i := range found.Logs {
		out[i] = r.openSegment(found, i)
	}
	return out
}

// openSegment returns segment i of a listing without touching its files.
func (r *Reader) openSegment(found *logfiles.Listing, i int) *segment.Segment {
	if d := r.described(found, i); d != nil {
		return segment.OpenRemote(context.Background(), r.remote.env(r.env), *d, r.described(found, i-1)).Segment
	}
	c := r.segmentConfig(r.config())
	c.PreallocateBytes = 0
	s := segment.Open(r.env, found.Logs[i], c, found.Present[found.Logs[i]])
	if i+1 < len(found.Logs) {
		s.SetLimit(found.Logs[i+1])
	}
	return s
}

// described returns the metadata of segment i from Options.Described, clipped at the next segment, or nil.
func (r *Reader) described(found *logfiles.Listing, i int) *segment.Remote {
	if r.o.Described == nil || !r.offline || i < 0 {
		return nil
	}
	d, ok := r.o.Described(found.Logs[i])
	if !ok {
		return nil
	}
	if i+1 < len(found.Logs) {
		d = d.Until(found.Logs[i+1])
	}
	return &d
}
