package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"tidemark/internal/checkpoint"
	"tidemark/internal/segment"
)

// Open opens the log in a partition's folder, making an empty one when there is none; the folder itself must be
// there. After a clean stop it lists the folder and looks at the last segment only. Otherwise every batch from the
// segment that holds the recovery point on is read and checked: the log ends behind the last good one. What lies there
// is kept in cut-* files. Errors are the disk's.
func Open(o Options) (*Log, error) {
	l := newLog(o)
	if err := l.load(); err != nil {
		release(l.opening.segments)
		return nil, fmt.Errorf("open log %s: %w", l.name, err)
	}
	l.opening.segments = nil
	return l, nil
}

// load does all of Open.
func (l *Log) load() error {
	found, err := l.list()
	if err != nil {
		return err
	}
	if found, err = l.finishSwap(found); err != nil {
		return err
	}
	if err := l.removeOrphans(found); err != nil {
		return err
	}
	if err := l.makeSmallFiles(found); err != nil {
		return err
	}
	if l.epochs, err = l.openEpochs(found); err != nil {
		return err
	}
	l.opening.knownEnd = l.knownEnd(found)
	segments, err := l.openAll(found)
	if err != nil {
		return err
	}
	return l.finishOpen(segments)
}

// makeSmallFiles writes partition.metadata and an empty leader-epoch-checkpoint into a folder that has none, so that
// the topic id is on disk before any data is. In a new folder both names become durable with the first flush of data,
// which syncs the folder.
func (l *Log) makeSmallFiles(found *listing) error {
	if !slices.Contains(found.others, checkpoint.PartitionMetadataFile) && l.o.TopicID != [16]byte{} {
		write := checkpoint.WritePartitionMetadata
		if len(found.logs) == 0 {
			write = checkpoint.AddPartitionMetadata
		}
		if err := write(l.o.FS, l.path(checkpoint.PartitionMetadataFile), l.o.TopicID); err != nil {
			return err
		}
	}
	if slices.Contains(found.others, checkpoint.LeaderEpochFile) {
		return nil
	}
	f, err := l.o.FS.OpenFile(l.path(checkpoint.LeaderEpochFile), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	return f.Close()
}

// openAll opens the segments of a listing, recovers them unless the log was closed in good order, and splits those
// whose offsets lie too far apart, as often as it takes.
func (l *Log) openAll(found *listing) (segments []*segment.Segment, err error) {
	var split []int64 // bases of segments that have no indexes yet
	for {
		l.writer.producers = l.newProducers(l.o.FS, found.snapshots)
		segments = l.openSegments(found)
		l.opening.segments = segments
		from := len(segments)
		if !l.o.Clean {
			from = max((&view{segments: segments}).floor(l.o.RecoveryPoint), 0)
		}
		if err := l.recoverParts(segments[:from], segments, split); err != nil {
			return nil, err
		}
		if !l.o.Clean {
			if segments, err = l.recoverSegments(segments, from); err != nil {
				return nil, err
			}
		}
		wide, err := l.findWide(found, segments, from)
		if wide == nil || err != nil {
			return segments, err
		}
		bases, err := l.split(wide)
		if bases == nil || err != nil {
			return segments, err
		}
		release(segments)
		split = append(split, bases...)
		l.opening.segments = nil
		if found, err = l.list(); err == nil {
			found, err = l.finishSwap(found)
		}
		if err != nil {
			return nil, err
		}
	}
}

// settle finds the ends of a log whose segments are in order, and makes the last one fit for appends.
func (l *Log) finishOpen(segments []*segment.Segment) error {
	e, err := l.establishEnd(segments)
	if err != nil {
		return err
	}
	if e.offset < l.o.StartOffset {
		l.o.Logger.Warn("the log ends before its start offset; its segments are kept aside",
			"end", e.offset, "start", l.o.StartOffset)
		if segments, err = l.setAsideAll(segments); err != nil {
			return err
		}
		l.epochs.Clear()
		e.offset = l.o.StartOffset
	}
	if len(segments) == 0 || e.needsRoll {
		if segments, err = l.addSegment(segments, e.offset); err != nil {
			return err
		}
		e.pos = 0
	}
	end := e.offset
	l.opening.segments = segments
	l.view.Store(&view{segments: segments, end: end, endPos: e.pos})
	l.start.Store(max(l.o.StartOffset, segments[0].BaseOffset()))
	l.highWatermark.Store(l.start.Load())
	l.recoveryPoint.Store(min(l.o.RecoveryPoint, end))
	if l.o.Clean {
		l.recoveryPoint.Store(end)
	}
	if err := segments[len(segments)-1].Activate(end); err != nil {
		return err
	}
	l.epochs.TruncateFromEnd(end)
	l.epochs.TruncateFromStart(l.o.StartOffset)
	if err := l.epochs.Flush(); err != nil {
		return err
	}
	if err := l.sealRecovered(segments[:len(segments)-1]); err != nil {
		return err
	}
	if err := l.loadProducers(end); err != nil {
		return err
	}
	return l.isolateDamageAtOpen()
}

// sealRecovered seals the segments that recovery proved. Older seals of theirs must not be taken for true: where the
// new ones cannot be stored, all go.
func (l *Log) sealRecovered(segments []*segment.Segment) error {
	for _, s := range segments {
		if !s.Proven() {
			continue
		}
		if l.seal(s); s.Sealed() {
			continue
		}
		err := l.o.FS.Remove(l.path(SealsFile))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		l.seals.forget()
	}
	return nil
}
