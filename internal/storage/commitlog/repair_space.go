package commitlog

import (
	"fmt"
	"sync/atomic"

	"tidemark/internal/storage/segment"
)

// Repairs, backfills and cut-* copies can wait, but appends cannot. They therefore reserve disk space before they
// write, and remove their temporary files if appends need that space meanwhile.

// ReservedSpace counts the bytes that the repairs on one file system are about to write.
type ReservedSpace struct{ bytes atomic.Int64 }

// SpaceError means that a repair was put off because it would leave too little disk space for appends. It wraps
// [ErrDiskFull], because the log is unchanged and the caller should retry.
type SpaceError struct {
	Bytes int64 // a lower bound, because the size of a backfill is not known in advance
	atMs  int64
}

func (e *SpaceError) Error() string {
	return fmt.Sprintf("it needs at least %d bytes of free disk space in addition to the reserve for appends", e.Bytes)
}

func (e *SpaceError) Unwrap() error { return ErrDiskFull }

// spaceWaitMs is how long a refusal is remembered. A repair that is still needed is retried sooner.
const spaceWaitMs = 60_000

// spaceWait holds the last refusal of a log.
type spaceWait struct{ refused atomic.Pointer[SpaceError] }

// AwaitedSpace returns the number of bytes for which a repair of this log is waiting, or 0.
func (l *Log) AwaitedSpace() int64 {
	if e := l.space.refused.Load(); e != nil && l.now()-e.atMs < spaceWaitMs {
		return e.Bytes
	}
	return 0
}

// reservation is disk space that other repairs leave free.
type reservation struct {
	log         *Log
	total, left int64
	unchecked   int64 // bytes written since the free space was last checked
}

// reserveSpace reserves room for a write, or returns a *SpaceError. written is the size of the temporary files that the
// caller has already, and removes after an error.
func (l *Log) reserveSpace(bytes, written int64) (*reservation, error) {
	r := &reservation{log: l, total: written + bytes, left: bytes}
	if err := r.check(l.o.Reserved.bytes.Add(bytes)); err != nil {
		r.release()
		return nil, err
	}
	l.space.refused.Store(nil)
	return r, nil
}

// CheckSpaceForCopy returns a *SpaceError unless a copy of this log, of which written bytes exist, may grow by bytes. A
// new copy waits for the space that the last one needed.
func (l *Log) CheckSpaceForCopy(bytes, written int64) error {
	if written == 0 {
		bytes = max(bytes, l.AwaitedSpace())
	}
	r, err := l.reserveSpace(bytes, written)
	if err == nil {
		r.release()
	}
	return err
}

// checkAwaitedSpace fails while the space that the last attempt needed is still missing. It saves an attempt from
// fetching its batches in vain.
func (l *Log) checkAwaitedSpace() error {
	r := reservation{log: l, total: l.AwaitedSpace()}
	return r.check(l.o.Reserved.bytes.Load() + r.total)
}

func (r *reservation) check(allReserved int64) error {
	l := r.log
	if r.total == 0 || l.o.ShortOfSpace == nil || !l.o.ShortOfSpace(allReserved) {
		return nil
	}
	if l.AwaitedSpace() == 0 {
		l.o.Logger.Warn("a repair is waiting for disk space, and continues when enough is free", "bytes", r.total)
	}
	err := &SpaceError{Bytes: r.total, atMs: l.now()}
	l.space.refused.Store(err)
	return err
}

// use is called before a part of the reserved bytes is written. It fails if others have taken the space.
func (r *reservation) use(bytes int64) error {
	if r.unchecked += bytes; r.unchecked < repairBufferBytes {
		return nil
	}
	used := min(r.unchecked, r.left)
	r.left, r.unchecked = r.left-used, 0
	return r.check(r.log.o.Reserved.bytes.Add(-used))
}

func (r *reservation) release() {
	r.log.o.Reserved.bytes.Add(-r.left)
	r.left = 0
}

// spaceNeeded estimates the size of the replacements, their indexes and the cut-* files.
func (r *repair) spaceNeeded(old []*segment.Segment) (int64, error) {
	var batches, cut int64
	for i, s := range old {
		if !r.copying {
			size, err := s.Size()
			if err != nil {
				return 0, err
			}
			batches += size
		}
		for _, p := range r.patches[i] {
			batches += p.content.bytes - (p.End - p.Pos)
		}
		for _, c := range s.Corruption() {
			cut += c.End - c.Pos
		}
	}
	const entryBytes, smallestBatch = 8 + 12, 61 // one entry in the offset index and one in the time index
	return batches + batches/max(int64(r.log.Config().IndexIntervalBytes), smallestBatch)*entryBytes + cut, nil
}

// reserveTail reserves room for cut-* copies of everything from a position in segment i on.
func (l *Log) reserveTail(v *logView, i int, pos int64) (*reservation, error) {
	bytes := -pos
	for ; i < len(v.segments); i++ {
		end, err := v.endOf(i)
		if err != nil {
			return nil, err
		}
		bytes += end
	}
	return l.reserveSpace(bytes, 0)
}
