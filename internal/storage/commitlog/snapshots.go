package commitlog

import (
	"errors"
	"io/fs"
	"slices"

	"tidemark/internal/storage/producerstate"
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

// scrubSnapshot replaces a replica's producer snapshot at the start of segment i if it is corrupt or missing. It waits
// for pending repairs, because a replay would skip their batches.
func (l *Log) scrubSnapshot(v *logView, i int) {
	base := v.segments[i].BaseOffset()
	if !l.o.Replicated || base <= l.StartOffset() || l.env.Corruptions() > 0 && l.corruptFrom(0) {
		return
	}
	l.mu.Lock() // a roll publishes the segment before it writes the snapshot
	needed := slices.Contains(l.writer.producers.Snapshots(), base) || len(l.writer.producers.ActiveProducers()) > 0
	l.mu.Unlock()
	if !needed {
		return
	}
	if _, err := l.snapshotBefore(v, i); err != nil && !errors.Is(err, errGone) && !l.closed.Load() {
		l.o.Logger.Warn("cannot rebuild a producer snapshot", "offset", base, "error", err)
	}
}

// replayBefore builds the producer snapshot for the start of segment i in memory, without changing any file.
func (l *Log) replayBefore(v *logView, i int) ([]byte, error) {
	found, err := l.list()
	if err != nil {
		return nil, err
	}
	before, err := l.acquireBefore(v.segments[i])
	if err != nil {
		return nil, err
	}
	defer release(before)
	replay := replayer{log: &l.Reader, producers: l.newProducers(vfs.Overlay(l.o.FS), found.snapshots)}
	if err := replay.load(before, 0, v.segments[i].BaseOffset()); err != nil {
		return nil, err
	}
	return producerstate.EncodeSnapshot(replay.producers.ActiveProducers()), nil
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
