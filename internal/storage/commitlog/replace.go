package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/segment"
)

// ErrChanged is returned by [Log.ReplaceSegments] if retention or a truncation has removed or changed the old segments
// in the meantime. The log is left as it was.
var ErrChanged = errors.New("the segments changed during compaction")

// NewReplacement creates an empty segment for [Log.ReplaceSegments]. Its files end in .cleaned, so Open removes them
// after a crash. The caller passes I/O errors to [Log.ReplaceFailed].
func (l *Log) NewReplacement(base int64) (*segment.Segment, error) {
	if l.closed.Load() {
		return nil, ErrClosed
	}
	return segment.CreateCleaned(l.env, base, l.segmentConfig(l.cfg.Load()))
}

// ReplaceFailed reports an I/O error that occurred while writing a replacement. If the disk is full, the result wraps
// ErrDiskFull. Otherwise the log fails and the result wraps ErrFailed. A closed log just returns ErrClosed.
func (l *Log) ReplaceFailed(err error) error { return l.failUnlessFull("compact "+l.name, err) }

// ReplaceSegments replaces old, a run of consecutive inactive segments, with fresh. The fresh segments must come from
// [Log.NewReplacement] and be finished. Both lists are sorted and start at the same offset. The old files are removed
// after file.delete.delay.ms, once their last reader is done, and so are producer snapshots that no longer match a base
// offset.
//
// Each step is durable before the next begins, so both Kafka and [Open] can recover from a crash at any point. The
// replacement takes effect when the last .cleaned file is renamed to .swap.
//
// The log owns the fresh segments even if the call fails. It removes them, unless they may already be valid .swap files
// on disk; in that case the next Open decides.
//
// The error is ErrChanged, ErrClosed, or an I/O error as from [Log.ReplaceFailed]. From the first rename on, a full
// disk fails the log too.
func (l *Log) ReplaceSegments(old, fresh []*segment.Segment) error {
	err := l.replaceSegments(old, fresh)
	if err == nil {
		l.o.Metrics.SegmentsCompacted.Add(int64(len(old)))
	}
	return err
}

func (l *Log) replaceSegments(old, fresh []*segment.Segment) error {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	if err := l.prepareReplacement(old, fresh); err != nil {
		for _, s := range fresh {
			s.Discard()
		}
		return err
	}
	var replaced []removedSegment
	err := l.renameToSwap(fresh)
	if err != nil {
		err = l.fail("compact "+l.name, err)
	} else {
		replaced, err = l.putInPlace(old, fresh)
	}
	if err != nil {
		for _, s := range fresh {
			if errors.Is(err, ErrFailed) {
				s.Release()
			} else {
				s.Discard()
			}
		}
		return err
	}
	l.removeLater(replaced)
	if err := l.renameToPlain(fresh); err != nil {
		return l.fail("compact "+l.name, err)
	}
	for _, s := range fresh {
		l.seal(s)
	}
	if err := l.saveManifest(); err != nil {
		return l.ReplaceFailed(err)
	}
	return nil
}

// prepareReplacement makes the fresh segments durable. It also removes the .cleaned files of earlier attempts, because
// they would make Open discard the new .swap files.
func (l *Log) prepareReplacement(old, fresh []*segment.Segment) error {
	l.mu.Lock()
	err := l.replaceable(old)
	l.mu.Unlock()
	if err != nil {
		return err
	}
	for _, s := range fresh {
		if err := s.Flush(); err != nil {
			return l.ReplaceFailed(err)
		}
	}
	if err := l.removeCleaned(fresh); err != nil {
		return l.ReplaceFailed(err)
	}
	if !l.o.Replicated {
		return nil
	}
	if err := l.saveManifest(old...); err != nil {
		return l.ReplaceFailed(err)
	}
	for _, s := range old { // a leftover verification record would make its segment look lost
		if err := l.seals.invalidate(s.BaseOffset(), l.now()); err != nil {
			return l.ReplaceFailed(err)
		}
	}
	return nil
}

// removeCleaned removes .cleaned files that belong to none of these segments.
func (l *Log) removeCleaned(fresh []*segment.Segment) error {
	found, err := l.list()
	if err != nil {
		return err
	}
	for _, name := range found.others {
		base, _, ok := layout.ParseFile(name)
		if !ok || !strings.HasSuffix(name, segment.CleanedSuffix) || startsAt(fresh, base) {
			continue
		}
		if err := l.o.FS.Remove(l.path(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

func startsAt(segments []*segment.Segment, base int64) bool {
	return slices.ContainsFunc(segments, func(s *segment.Segment) bool { return s.BaseOffset() == base })
}

// replaceable returns an error unless old is still a run of inactive segments in the log. The caller holds mu.
func (l *Log) replaceable(old []*segment.Segment) error {
	if err := l.writable(); err != nil {
		return err
	}
	if i := l.indexOf(old); i < 0 || i+len(old) >= len(l.view.Load().segments) {
		return ErrChanged
	}
	return nil
}

// indexOf returns the index of a run of segments in the log's segment list, or -1.
func (l *Log) indexOf(some []*segment.Segment) int {
	segments := l.view.Load().segments
	i := slices.Index(segments, some[0])
	if i < 0 || i+len(some) > len(segments) || !slices.Equal(segments[i:i+len(some)], some) {
		return -1
	}
	return i
}

// renameToSwap durably renames the fresh segments to .swap. After that, Open would complete the replacement.
func (l *Log) renameToSwap(fresh []*segment.Segment) error {
	return l.renameAllToSwap(len(fresh), func(i int) error { return fresh[i].Rename(segment.SwapSuffix) })
}

// renameAllToSwap renames n replacements, sorted by base offset, from .cleaned to .swap. Open discards the .swap files
// from the lowest .cleaned file on. Renaming the first replacement last therefore commits all of them at once.
func (l *Log) renameAllToSwap(n int, rename func(i int) error) error {
	for i := n - 1; i >= 0; i-- {
		if n > 1 { // no rename may reach the disk before the .cleaned files or the previous rename
			if err := l.o.FS.SyncDir(l.Dir()); err != nil {
				return err
			}
		}
		if err := rename(i); err != nil {
			return err
		}
	}
	return l.o.FS.SyncDir(l.Dir())
}

// putInPlace renames the old files to *.deleted and publishes the replacements. On error, the segment list is
// unchanged. Appends continue during the renames. renameMu blocks everything that could remove the old segments
// meanwhile.
func (l *Log) putInPlace(old, fresh []*segment.Segment) ([]removedSegment, error) {
	l.deleting.renameMu.Lock()
	defer l.deleting.renameMu.Unlock()
	replaced, err := l.detachReplaced(old, fresh)
	if err != nil {
		return nil, errors.Join(err, l.renameToCleaned(fresh))
	}
	for i := range replaced {
		if err := l.markDeleted(&replaced[i]); err != nil {
			return nil, l.fail("compact "+l.name, err)
		}
	}
	l.publishReplacement(old, fresh)
	return replaced, nil
}

// detachReplaced returns the files to delete. A producer snapshot stays if a replacement has the same base offset.
func (l *Log) detachReplaced(old, fresh []*segment.Segment) ([]removedSegment, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.replaceable(old); err != nil {
		return nil, err
	}
	replaced := make([]removedSegment, len(old))
	for i, s := range old {
		replaced[i].segment = s
		if !startsAt(fresh, s.BaseOffset()) {
			replaced[i].snapshot = l.writer.producers.DetachSnapshot(s.BaseOffset())
		}
	}
	return replaced, nil
}

func (l *Log) publishReplacement(old, fresh []*segment.Segment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range old {
		l.scrub.unreadable.Delete(s.BaseOffset())
	}
	// A repair can bring segments that were compacted further than those that a future log has copied so far.
	l.writer.truncatedForFuture = min(l.writer.truncatedForFuture, old[0].BaseOffset())
	v := *l.view.Load()
	i := l.indexOf(old)
	limits := append(slices.Clone(fresh[1:]), v.segments[i+len(old)])
	for n, s := range fresh {
		s.SetLimit(limits[n].BaseOffset())
	}
	v.segments = slices.Concat(v.segments[:i], fresh, v.segments[i+len(old):])
	v.generation++
	l.view.Store(&v)
}

// renameToCleaned undoes renameToSwap. The old segments must still be untouched.
func (l *Log) renameToCleaned(fresh []*segment.Segment) error {
	var err error
	for _, s := range fresh {
		err = errors.Join(err, s.Rename(segment.CleanedSuffix), l.o.FS.SyncDir(l.Dir()))
	}
	if err != nil {
		return l.fail("compact "+l.name, err)
	}
	return nil
}

// renameToPlain gives the replacements their final names, once the renaming of the old files is durable. They must
// reach the disk in order, because Open removes a segment that lies between two .swap files.
func (l *Log) renameToPlain(fresh []*segment.Segment) error {
	for _, s := range fresh {
		if err := l.o.FS.SyncDir(l.Dir()); err != nil {
			return err
		}
		if err := s.Rename(""); err != nil {
			return fmt.Errorf("put segment %020d in place: %w", s.BaseOffset(), err)
		}
	}
	return l.o.FS.SyncDir(l.Dir())
}
