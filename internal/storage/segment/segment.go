package segment

import (
	"fmt"
	"math"
	"os"
	"sync/atomic"

	"tidemark/internal/storage/batchlog"
	"tidemark/internal/storage/layout"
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

	refs   atomic.Int32
	active atomic.Bool // true from Create, Activate or Truncate until Finish
	// size is the length of the log without preallocated space; -1 until Size loads it. Write raises it before
	// Index raises writer.indexedTo, so no index entry of an append points beyond it. Only Undo, a truncation and
	// recovery lower it.
	size atomic.Int64
	// limit is the base offset of the next segment; 0 if there is none, and the offsets then have no such bound. The log
	// sets it when it lists, rolls or compacts, and a truncation clears it.
	limit atomic.Int64

	fresh           freshState
	openTxn         atomic.Pointer[int64] // see OpenTxn
	stepsGeneration atomic.Uint64         // cache key of this segment's [timeSteps] in env.Pages

	// Each group below has its own mutex, and the type's comment gives its rules. Take the mutexes in this order, and
	// those of the packages index and filecache after them. A rebuild of the transaction index reads earlier segments
	// while it holds check.mu and writer.mu, so never lock a later segment while holding one of these two.
	flush      flushState
	check      checkState
	writer     writerState
	pending    pendingTxns
	corruption corruptionState
	verified   verifiedState
	largest    largestState
	names      nameGuard
	summary    summaryStore
	disk       diskState
	unreadable atomic.Pointer[unreadableState] // nil until a read fails
}

func newSegment(env *Env, base int64, cfg Config, present PresentFiles) *Segment {
	s := &Segment{env: env, base: base, cfg: cfg, clip: batchlog.NoLimit}
	s.backend = localSegment{s}
	s.summary.init(env, base, &s.names, present)
	s.dropTimeSteps()
	s.refs.Store(1)
	return s
}

// Open returns the segment of an existing .log file. It does no I/O, so that startup time does not depend on
// the number of segments.
func Open(env *Env, base int64, cfg Config, present PresentFiles) *Segment {
	s := newSegment(env, base, cfg, present)
	s.names.setSuffix("")
	s.disk.presentAtOpen = present
	s.disk.present.Store(uint32(present))
	s.size.Store(-1)
	s.writer.createdMs = env.Clock().UnixMilli()
	return s
}

// Create creates an empty, active segment. The .index file appears with the first [Segment.Write].
func Create(env *Env, base int64, cfg Config) (*Segment, error) { return create(env, base, cfg, "") }

// create is like Create, but appends a suffix to the file names.
func create(env *Env, base int64, cfg Config, suffix string) (*Segment, error) {
	s := newSegment(env, base, cfg, 0)
	s.names.setSuffix(suffix)
	s.disk.suffix = suffix
	s.trustOwnIndexes()
	s.active.Store(true)
	s.flush.dirty.Store(true)
	s.setVerifiedFrom(0)
	s.largest.known, s.largest.entry = true, s.noLargest()
	s.writer.createdMs = env.Clock().UnixMilli()
	if err := s.createFiles(); err != nil {
		// If appends continue in the previous segment, a leftover file would make its records above base look corrupt.
		s.Discard()
		return nil, fmt.Errorf("create segment %020d: %w", base, err)
	}
	return s, nil
}

func (s *Segment) createFiles() error {
	f := s.files()
	log := s.env.Files.File(f.log.Name(), os.O_RDWR|os.O_CREATE)
	if _, err := log.Acquire(); err != nil {
		return err
	}
	defer log.Release()
	f.log = log
	if s.cfg.PreallocateBytes > 0 {
		if err := log.Truncate(s.cfg.PreallocateBytes); err != nil {
			return err
		}
		s.writer.preallocated = true
	}
	if err := f.times.Grow(); err != nil {
		return err
	}
	s.setPresent(HasTime)
	return nil
}

// BaseOffset returns the offset in the names of the files. No batch of the segment lies below it.
func (s *Segment) BaseOffset() int64 { return s.base }

// CanHold reports whether an index entry can store the offset, which it does in 31 bits relative to the base offset.
func (s *Segment) CanHold(offset int64) bool {
	return offset >= s.base && offset-s.base <= math.MaxInt32
}

// SetLimit sets the base offset of the next segment, or 0 if there is none. A batch that reaches it counts as corrupt.
func (s *Segment) SetLimit(next int64) { s.limit.Store(next) }

// Size returns the length of the log in bytes. Before recovery, that includes any garbage that a crash left at the end.
func (s *Segment) Size() (int64, error) {
	if n := s.size.Load(); n >= 0 {
		return n, nil
	}
	info, err := s.env.Files.FS().Stat(s.path(layout.Log))
	if err != nil {
		return 0, err
	}
	s.size.CompareAndSwap(-1, info.Size())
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
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	if err := s.closeFilesLocked(); err != nil {
		s.env.Logger.Warn("cannot close the files of a segment", "segment", s.base, "error", err)
	}
	if s.disk.deleted {
		if err := removeFiles(s.env, s.base, s.disk.suffix); err != nil {
			s.env.Logger.Warn("cannot remove the files of a deleted segment; will retry at the next startup",
				"segment", s.base, "error", err)
		}
	}
}
