package commitlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"tidemark/internal/storage/segment"
)

var (
	errKeyIndexOff = errors.New("the log needs no key index")
	errAlmostFull  = fmt.Errorf("%w: the remaining space is reserved for appends", syscall.ENOSPC)
)

func (l *Log) wantsKeyIndexes() bool {
	return l.cfg.Load().KeyIndex && !l.closed.Load() && l.failure.Load() == nil
}

// requestKeyIndexes is called whenever an inactive segment may lack its key index. Any lock may be held.
func (l *Log) requestKeyIndexes() {
	if l.o.KeyIndexesNeeded != nil && l.wantsKeyIndexes() {
		l.o.KeyIndexesNeeded(l)
	}
}

// BuildKeyIndexes gives every inactive segment a key index, newest first, as long as Config.KeyIndex is set. It calls
// pace, which may be nil, with the bytes that it reads. It returns the first failure, which never affects the log. Only
// a full disk keeps it from trying the other segments.
func (l *Log) BuildKeyIndexes(ctx context.Context, pace func(bytes int64)) (first error) {
	segments := l.view.Load().segments
	for _, s := range slices.Backward(segments[:len(segments)-1]) {
		if ctx.Err() != nil || !l.wantsKeyIndexes() {
			break
		}
		if s.KeyIndexed() || !l.acquireInactive(s) {
			continue
		}
		err := l.buildKeyIndex(ctx, s, pace)
		s.Release()
		l.afterRead()
		if first = cmp.Or(first, err); IsFull(err) {
			break
		}
	}
	return cmp.Or(ctx.Err(), first)
}

// acquireInactive takes a reference on s if it is still an inactive segment of the log.
func (l *Log) acquireInactive(s *segment.Segment) bool {
	for {
		v := l.view.Load()
		if i := v.floor(s.BaseOffset()); i < 0 || v.segments[i] != s || s == v.active() {
			return false
		}
		if l.acquire(v, s) {
			return true
		}
		if !l.outdated(v, errGone) {
			return false
		}
	}
}

func (l *Log) buildKeyIndex(ctx context.Context, s *segment.Segment, pace func(int64)) error {
	err := s.EnsureKeyIndex(ctx, func(bytes int64) error {
		if pace != nil {
			pace(bytes)
		}
		if !l.wantsKeyIndexes() {
			return errKeyIndexOff
		}
		return l.checkRoomForKeyIndex(s)
	})
	if err == nil || errors.Is(err, segment.ErrNotInLog) || errors.Is(err, errKeyIndexOff) || s.Deleted() ||
		l.closed.Load() {
		return nil
	}
	return fmt.Errorf("segment %020d: %w", s.BaseOffset(), err)
}

// checkRoomForKeyIndex assumes an eighth of the segment's size, which is enough for records of 32 bytes.
func (l *Log) checkRoomForKeyIndex(s *segment.Segment) error {
	size, err := s.Size()
	if err == nil && l.o.ShortOfSpace != nil && l.o.ShortOfSpace(size/8) {
		return errAlmostFull
	}
	return err
}

// attachKeyIndex adds the key index to an upload, and builds it first if it is missing or corrupt. If that fails, the
// upload continues without it, because the upload may be what frees a full disk.
func (u *Upload) attachKeyIndex(ctx context.Context, s *segment.Segment) error {
	content, file, ok := s.OpenKeyIndex()
	if !ok && u.log.wantsKeyIndexes() {
		if err := u.log.buildKeyIndex(ctx, s, nil); err != nil && ctx.Err() == nil {
			u.log.o.Logger.Warn("cannot build a key index; uploading the segment without it", "error", err)
		}
		content, file, _ = s.OpenKeyIndex()
	}
	u.KeyIndex, u.keyIndexFile = content, file
	return ctx.Err()
}

// KeyIndexesPending counts the segments that [Log.BuildKeyIndexes] has yet to index or check. It takes no lock.
func (l *Log) KeyIndexesPending() (n int64) {
	if !l.wantsKeyIndexes() {
		return 0
	}
	segments := l.view.Load().segments
	for _, s := range segments[:len(segments)-1] {
		if !s.KeyIndexed() {
			n++
		}
	}
	return n
}
