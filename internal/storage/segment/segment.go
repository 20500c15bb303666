package segment

import (
	"fmt"
	"math"
	"sync/atomic"

	"tidemark/internal/base/locks"
	"tidemark/internal/storage/format/batchlog"
)

// Config holds the topic configs that concern a segment. They are fixed when the segment is created or opened.
type Config struct {
	IndexIntervalBytes int64
	MaxIndexBytes      int64 // segment.index.bytes
	PreallocateBytes   int64 // initial length of a new .log file
	JitterMs           int64 // the segment rolls this much earlier than segment.ms
}

// Segment is one .log file with its indexes. Get one from [Create], [Open] or [OpenRemote].
//
// Its good batches have increasing offsets, with gaps allowed, and every one of them satisfies
//
//	base ≤ offset < limit   and   offset − base < 2³¹
//
// The second bound comes from the index format. An old Kafka could exceed it; such a segment is split if it is read at
// startup, and otherwise it is served as it is.
type Segment struct {
	env     *Env
	base    int64
	cfg     Config
	backend backend
	clip    int64 // batches that reach this offset are not part of the log; batchlog.NoLimit unless [Remote.Clipped]

	refs atomic.Int32
	// size is the length of the log without preallocated space; -1 until Size loads it. An append raises it before it
	// writes index entries, so no entry points beyond it.
	size atomic.Int64
	// limit is the base offset of the next segment; 0 if there is none, and the offsets then have no such bound. The log
	// sets it when it lists, rolls or compacts, and a truncation clears it.
	limit atomic.Int64

	current published[fileSet]
	content published[contentInfo]
	tail    atomic.Pointer[tail] // nil unless the segment is active
	names   nameGuard
	summary summaryStore

	// checkMu is held for the whole of a check or rebuild, so that readers share one. No append, roll or flush needs it.
	// A rebuild of the transaction index reads earlier segments, so never lock a later segment while holding it.
	checkMu locks.Mutex
	// mu is held to append to the files, and to replace, rename or remove them. Only the writer may read the disk while
	// holding it. It comes after checkMu, and before names.mu and the locks of the packages index and filecache.
	mu    locks.Mutex
	flush flushState
}

func newSegment(env *Env, base int64, cfg Config, files fileSet) *Segment {
	s := &Segment{env: env, base: base, cfg: cfg, clip: batchlog.NoLimit}
	s.backend = localSegment{s}
	s.summary.init(env, base, &s.names, files.present)
	files.generation = env.Pages.NewGeneration()
	s.current.value.Store(&files)
	s.content.value.Store(&unreadContent)
	s.refs.Store(1)
	return s
}

// Open returns the segment of an existing .log file. It does no I/O, so that startup time does not depend on
// the number of segments.
func Open(env *Env, base int64, cfg Config, present PresentFiles) *Segment {
	s := newSegment(env, base, cfg, fileSet{indexSet: indexSet{present: present}})
	s.names.setSuffix("")
	s.size.Store(-1)
	return s
}

// BaseOffset returns the offset in the names of the files. No batch of the segment lies below it.
func (s *Segment) BaseOffset() int64 { return s.base }

// CanHold reports whether an index entry can store the offset, which it does in 31 bits relative to the base offset.
func (s *Segment) CanHold(offset int64) bool {
	return offset >= s.base && offset-s.base <= math.MaxInt32
}

// SetLimit sets the base offset of the next segment, or 0 if there is none. A batch that reaches it counts as corrupt.
func (s *Segment) SetLimit(next int64) { s.limit.Store(next) }

// Limit returns the offset from [Segment.SetLimit].
func (s *Segment) Limit() int64 { return s.limit.Load() }

// Size returns the length of the log in bytes. Before recovery, that includes any garbage that a crash left at the end.
func (s *Segment) Size() (int64, error) {
	if n := s.size.Load(); n >= 0 {
		return n, nil
	}
	if _, err := s.loadSize(); err != nil {
		return 0, err
	}
	return s.size.Load(), nil
}

// Acquire takes a reference. It returns false if the segment is gone, which means that the caller's list of segments is
// out of date.
func (s *Segment) Acquire() bool {
	for {
		n := s.refs.Load()
		if n <= 0 {
			return false
		}
		if s.refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// Shared reports whether there is more than one reference.
func (s *Segment) Shared() bool { return s.refs.Load() > 1 }

// Release drops a reference. The last one closes the files and, after [Segment.Delete], removes them. If the removal
// fails, the next startup does it.
func (s *Segment) Release() {
	n := s.refs.Add(-1)
	if n < 0 {
		panic(fmt.Sprintf("segment %020d: released too often", s.base))
	}
	if n > 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.closeFilesLocked(); err != nil {
		s.env.Logger.Warn("cannot close the files of a segment", "segment", s.base, "error", err)
	}
	if f := s.current.load(); f.successor != nil {
		f.successor.segment.Release()
	} else if f.deleted {
		if err := removeFiles(s.env, s.base, f.suffix); err != nil {
			s.env.Logger.Warn("cannot remove the files of a deleted segment; will retry at the next startup",
				"segment", s.base, "error", err)
		}
	}
}
