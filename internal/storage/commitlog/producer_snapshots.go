package commitlog

import (
	"errors"
	"io/fs"
	"slices"

	"tidemark/internal/storage/commitlog/internal/replay"
	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/vfs"
)

// snapshotBefore returns the producer snapshot at the base offset of segment i. If the file is missing or corrupt, it
// replays the preceding local segments and stores the result for the next caller. The caller holds no lock.
func (l *Log) snapshotBefore(v *logView, i int) ([]byte, error) {
	base := v.segments[i].BaseOffset()
	data, err := vfs.ReadFile(l.o.FS, l.path(producerstate.SnapshotName(base)))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if _, err := producerstate.DecodeSnapshot(data); err == nil {
		return data, nil
	}
	l.o.Logger.Info("rebuilding a producer snapshot", "offset", base)
	if data, err = l.replayBefore(v, i); err != nil {
		return nil, err
	}
	if err := l.addSnapshot(v, base, data); err != nil {
		return nil, err
	}
	// No flush or recovery covers a snapshot below the recovery point.
	if err := l.syncSnapshot(base); err != nil && !IsFull(err) {
		return nil, err
	}
	return data, nil
}

// ProducerSnapshot returns the content of the producer snapshot at the start of segment i, and first rebuilds a file
// that is missing or corrupt. The error is ErrChanged, ErrClosed or an I/O error.
func (l *Log) ProducerSnapshot(view *logview.Snapshot, i int) ([]byte, error) {
	data, err := l.snapshotBefore(viewOf(view), i)
	return data, l.translateError(view, err)
}

// ExpectsProducerSnapshot reports whether a replica should have an intact producer snapshot at a base offset. That is
// never so while a repair is pending, because a replay would skip its batches.
func (l *Log) ExpectsProducerSnapshot(base int64) bool {
	if !l.o.Kind.InCluster() || base <= l.StartOffset() || l.env.Corruptions() > 0 && l.corruptFrom(0) {
		return false
	}
	l.mu.Lock() // a roll publishes the segment before it writes the snapshot
	defer l.mu.Unlock()
	return slices.Contains(l.writer.producers.Snapshots(), base) || len(l.writer.producers.ActiveProducers()) > 0
}

// replayBefore builds the producer snapshot for the start of segment i in memory, without changing any file.
func (l *Log) replayBefore(v *logView, i int) ([]byte, error) {
	found, err := l.files().List()
	if err != nil {
		return nil, err
	}
	before, err := l.acquireBefore(v.segments[i], 0)
	if err != nil {
		return nil, err
	}
	defer release(before)
	replayer := l.newReplayer(l.newProducers(vfs.Overlay(l.o.FS), found.Snapshots))
	if err := replayer.Load(before, 0, v.segments[i].BaseOffset()); err != nil {
		return nil, err
	}
	return producerstate.EncodeSnapshot(replayer.Producers.ActiveProducers()), nil
}

// addSnapshot stores a snapshot that was rebuilt from the segments in v, unless the disk is full. It returns errGone if
// segments have been removed since, because the replay may then have missed them.
func (l *Log) addSnapshot(v *logView, offset int64, data []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.writable(); err != nil {
		return err
	}
	if now := l.view.Load(); now.generation != v.generation || now.segments[0] != v.segments[0] {
		return errGone
	}
	if err := l.writer.producers.AddSnapshot(offset, data); err != nil && !IsFull(err) {
		return l.fail("write a producer snapshot of "+l.name, err)
	}
	return nil
}

// loadProducers removes the stray snapshots of a log that is being opened, and restores its producer state.
//
// If there is no snapshot after a clean shutdown, Kafka assumes an old log and starts with an empty state. This code
// replays the whole log instead, because otherwise consumers could see records of open transactions.
func (l *Log) loadProducers() error {
	v := l.view.Load()
	var keep []int64
	for _, s := range v.segments {
		keep = append(keep, s.BaseOffset())
	}
	// Snapshots stay only at base offsets, with one exception: inside a large active segment, a truncation of the
	// uncommitted records would start its replay at the last committed snapshot.
	committed := l.lastCommittedSnapshot()
	inActive := v.active().BaseOffset() < committed && committed < v.end
	if l.HasPeers() && v.endPos > producerstate.SavepointBytes && inActive {
		keep = append(keep, committed)
	}
	if err := l.writer.producers.RemoveStraySnapshots(keep); err != nil {
		return err
	}
	return l.reloadProducers(v.end)
}

// lastCommittedSnapshot returns the offset of the last snapshot at or below the checkpointed high watermark, or -1.
func (l *Log) lastCommittedSnapshot() int64 {
	for _, offset := range slices.Backward(l.writer.producers.Snapshots()) {
		if offset <= l.o.HighWatermark {
			return offset
		}
	}
	return -1
}

// reloadProducers brings the writer's producer state to the log end offset, and writes a snapshot there.
func (l *Log) reloadProducers(end int64) error {
	segments := l.currentSegments()
	replayer := l.newReplayer(l.writer.producers)
	replayer.SnapshotAt = replay.SnapshotOffsets(segments)
	if err := replayer.Load(segments, l.StartOffset(), end); err != nil {
		return err
	}
	l.refreshFirstUnstable()
	return nil
}
