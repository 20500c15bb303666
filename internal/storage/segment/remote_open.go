package segment

import (
	"context"
	"sync"
	"time"

	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/index"
	"tidemark/vfs"
)

// RemoteEnv holds what the remote segments of one log share.
type RemoteEnv struct {
	// env has no callbacks, because nothing in a remote segment concerns the log's writer or its background jobs. It has
	// no page cache, because the segments live for one call.
	env   Env
	memos remoteMemos
}

// NewRemoteEnv takes the logger, clock, metrics and memory limits from the environment of the local segments.
func NewRemoteEnv(local *Env) *RemoteEnv {
	e := &RemoteEnv{env: Env{
		Files: filecache.New(vfs.NewMem(), 1), Logger: local.Logger.With("remote", true), Clock: local.Clock,
		Metrics: local.Metrics, MaxDecompressedBytes: local.MaxDecompressedBytes, Memory: local.Memory,
		BatchMemory: local.BatchMemory,
	}}
	e.env.SetDir("")
	return e
}

// RemoteSegment is a segment in object storage. It is the backend of its Segment, and adds the methods that make no
// sense for a local one.
type RemoteSegment struct {
	*Segment
	shared   *RemoteEnv
	meta     Remote
	previous *Remote         // nil if unknown
	ctx      context.Context // context for all object storage requests

	// opened maps suffixes to *storedFile. Each file is opened once, so that the store's cache sees one reader.
	opened sync.Map
}

// Until returns d clipped at the given offset, which means that later records in its files are ignored.
func (d Remote) Until(next int64) Remote {
	if next < d.Next {
		d.Next = next
		d.Clipped = true
	}
	return d
}

// Before returns d with read-ahead continuing into the files of the next segment.
func (d Remote) Before(next RemoteFiles) Remote {
	if files, ok := d.Files.(ChainedFiles); ok {
		d.Files = files.Before(next)
	}
	return d
}

// OpenRemote returns a read-only segment that uses ctx for its requests. It does no I/O, and need not be released. The
// previous segment may be nil; knowing it saves requests.
//
// [Segment.Size] and [Segment.LargestTimestamp] use the metadata, so they are upper bounds if the segment is clipped.
func OpenRemote(ctx context.Context, env *RemoteEnv, d Remote, previous *Remote) *RemoteSegment {
	s := newSegment(&env.env, d.Base, Config{}, fileSet{})
	r := &RemoteSegment{Segment: s, shared: env, meta: d, previous: previous, ctx: ctx}
	s.backend = r
	s.size.Store(d.SizeBytes)
	if d.Clipped {
		s.clip = d.Next
	} else {
		s.limit.Store(d.Next)
	}
	s.setLargest(index.TimeEntry{Timestamp: d.LargestTimestamp, Offset: d.Base})
	r.setInitialTrust()
	return r
}

// setInitialTrust sets the [trustLevel] of the indexes before their first use. Checking a whole index would download
// the log, so it treats the segment as sealed, unless an earlier call has found the indexes to be wrong.
func (s *RemoteSegment) setInitialTrust() {
	level := endsChecked
	found := s.memo()
	if found.rebuild != nil {
		level = unchecked
	}
	if found.corruption != nil {
		s.content.update(func(f *contentInfo) { f.corruption = *found.corruption })
	}
	s.current.update(func(f *fileSet) {
		f.level = level
		f.txnLevel = compared
		f.seal = sealStored
	})
}

// previousLargest returns the largest timestamp of the previous segment, as an estimate of where this segment's
// timestamps begin. It returns index.Unknown if there is none, or if it is above this segment's largest one.
func (s *RemoteSegment) previousLargest() int64 {
	if p := s.previous; p != nil && 0 <= p.LargestTimestamp && p.LargestTimestamp <= s.meta.LargestTimestamp {
		return p.LargestTimestamp
	}
	return index.Unknown
}

func (s *RemoteSegment) describe(info CachedInfo) CachedInfo {
	info.Remote = true
	info.IndexesChecked = s.trusts(compared) // any lower level is only assumed
	return info
}

func (s *RemoteSegment) extent(_, next int64) (int64, int64, error) {
	pos, err := s.clippedSize()
	return pos, min(next, s.meta.Next), err
}

func (s *RemoteSegment) quickEnd(end int64) (next, pos int64, err error) {
	return s.meta.Next, end, nil
}

func (s *RemoteSegment) lastModified() (time.Time, error) {
	return time.UnixMilli(s.meta.LargestTimestamp), nil
}

// clippedSize returns the number of bytes of a remote segment that belong to the log.
func (s *RemoteSegment) clippedSize() (int64, error) {
	r := &s.meta
	if !r.Clipped {
		return r.SizeBytes, nil
	}
	if found := s.memo(); found.clipOffset == r.Next {
		return found.clipPos, nil
	}
	sc, err := s.seek(r.Next-1, r.SizeBytes, scanOptions{pastClip: true, skipCorruption: true})
	if err != nil {
		return 0, err
	}
	defer sc.close()
	pos := r.SizeBytes
	if sc.advanceTo(r.Next) {
		pos = sc.Pos()
	}
	if err := sc.ioErr(); err != nil {
		return 0, err
	}
	s.updateMemo(func(f *remoteMemo) {
		f.clipOffset = r.Next
		f.clipPos = pos
	})
	return pos, nil
}
