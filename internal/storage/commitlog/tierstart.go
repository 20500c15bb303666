package commitlog

import (
	"fmt"
	"slices"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/segment"
)

// switchTiering replaces the configs if they switch remote storage on or off. Either way, the log and its leader
// epochs begin at the local start afterwards.
func (l *Log) switchTiering(c *Config) {
	l.mu.Lock()
	defer l.unlock()
	defer l.setConfig(c) // stored last, so that an untiered log never appears to start below its first segment
	if l.writable() != nil || l.Tiered() == c.RemoteStorageEnable {
		return
	}
	l.moveStartInMemory(l.FirstBaseOffset())
	l.epochs.TruncateFromStart(l.StartOffset())
	l.writer.epochsPending = l.writer.epochsPending || l.epochs.Dirty()
	l.afterUnlock(func() {
		l.startMoved()
		_ = l.FlushEpochs() // an error has already marked the log as failed
	})
}

// ExtendEpochs puts the epochs of remote segments before the known ones, down to the log start offset. It is for a
// tiered log that has lost its leader-epoch-checkpoint, and could restore only the epochs of its local batches.
func (l *Log) ExtendEpochs(older []checkpoint.EpochEntry) error {
	l.mu.Lock()
	err := l.writable()
	if err == nil && l.epochs.Prepend(checkpoint.EpochsIn(older, l.StartOffset(), l.EndOffset())) {
		l.writer.epochsPending = true
	}
	l.mu.Unlock()
	if err != nil {
		return err
	}
	return l.FlushEpochs()
}

// StartFromTier empties the log and continues it at localStart, after a remote segment with the given leader epochs and
// producer snapshot. start is the leader's log start offset. If the arguments are invalid, the log stays as it is.
//
// A crash leaves a prefix of the old log, an empty log without epochs, or the complete new one.
func (l *Log) StartFromTier(start, localStart int64, epochs []checkpoint.EpochEntry, snapshot []byte) error {
	if !l.Tiered() || start < 0 || start > localStart {
		return fmt.Errorf("%s cannot continue at offset %d with the log start offset %d while remote.storage.enable is %t",
			l.name, localStart, start, l.Tiered())
	}
	if _, err := producerstate.DecodeSnapshot(snapshot); err != nil {
		return fmt.Errorf("the remote producer snapshot of %s at offset %d: %w", l.name, localStart, err)
	}
	if epochs = checkpoint.EpochsIn(epochs, start, localStart); len(epochs) == 0 && start < localStart {
		return fmt.Errorf("the remote segment of %s before offset %d has no leader epoch", l.name, localStart)
	}
	return l.continueAfter(remotePart{start, localStart, epochs, snapshot})
}

// RecordsEnd returns the log end offset or, if Open skipped lost records at the end of the log, their first offset.
// Remote storage may still have those records.
func (l *Log) RecordsEnd() int64 {
	v := l.view.Load()
	if lost := l.lostTail; v.generation == 0 && v.end == lost.to {
		return lost.from
	}
	return v.end
}

// SkipTo advances the log end offset past lost records. It never lowers the log end offset. In a partition's only
// replica, the skipped offsets become a hole.
func (l *Log) SkipTo(next int64) error {
	l.lockAll()
	defer l.unlockAll()
	end := l.EndOffset()
	if err := l.writable(); err != nil || next <= end {
		return err
	}
	last := l.view.Load().active()
	size := l.view.Load().endPos
	leavesHole := l.o.FindHoles
	if leavesHole {
		if err := l.markHole(end); err != nil {
			return l.failUnlessFull("mark the lost records of "+l.name, err)
		}
	}
	if err := l.roll(next); err != nil {
		return l.failUnlessFull("roll "+l.name, err)
	}
	if leavesHole {
		gaps, err := last.Gaps(size, next)
		if err != nil {
			return l.fail("mark the lost records of "+l.name, err)
		}
		last.SetHoles(slices.Concat(last.Holes(), gaps[len(gaps)-1:]))
		l.o.Logger.Error(missingWithoutReplica, "first_offset", end, "next_offset", next)
	}
	l.publish(func(v *logView) { v.end = next })
	return nil
}

func (l *Log) continueAfter(p remotePart) error {
	l.lockAll()
	defer l.unlockAll()
	if err := l.writable(); err != nil {
		return err
	}
	l.noteTruncation(p.start)
	if err := l.restartTiered(p, l.dropSegment); err != nil {
		return l.fail("start from remote storage in "+l.name, err)
	}
	return nil
}

// remotePart holds the state that an empty local log needs about the records [start, end) in remote storage.
type remotePart struct {
	start, end int64
	epochs     []checkpoint.EpochEntry
	snapshot   []byte // nil if no producer is known
}

// restartTiered replaces the whole log with an empty segment that follows a remote part. Everything below the first
// segment of a tiered log is assumed to be uploaded and described by its epochs. The old segments are therefore deleted
// newest first, and the new segment is created last.
func (l *Log) restartTiered(p remotePart, drop dropFunc) error {
	v := l.view.Load()
	if err := l.dropFromEnd(v.segments, drop); err != nil {
		return err
	}
	if err := l.installRemotePart(p); err != nil {
		return err
	}
	fresh, err := segment.Create(l.env, p.end, l.segmentConfig(l.config()))
	if err != nil {
		return err
	}
	l.writer.active = fresh
	l.view.Store(&logView{segments: []*segment.Segment{fresh.Segment}, start: new(l.start().At(p.start)),
		end: p.end, generation: v.generation + 1})
	l.unlistedGaps.Store(nil)
	l.highWatermark.Store(p.end)
	l.refreshFirstUnstable()
	if err := l.o.FS.SyncDir(l.Dir()); err != nil {
		return err
	}
	l.recoveryPoint.Store(p.end)
	if err := l.dropUndecided(func(layout.Undecided) bool { return true }); err != nil {
		return err
	}
	return l.removeUnusedMarkers()
}

// installRemotePart durably replaces the leader epochs and the producer state.
func (l *Log) installRemotePart(p remotePart) error {
	producers := l.writer.producers
	if err := producers.TruncateFully(p.end); err != nil {
		return err
	}
	l.epochs.Clear()
	l.epochs.Prepend(p.epochs)
	if err := l.epochs.Flush(); err != nil {
		return err
	}
	if p.snapshot != nil {
		if err := producers.Restore(p.end, p.snapshot, l.now()); err != nil {
			return err
		}
	}
	return l.o.FS.SyncDir(l.Dir())
}
