package metalog

import (
	"errors"
	"fmt"
	"path/filepath"

	"tidemark/internal/kafka/metadata"
)

var errNoSnapshot = errors.New("no snapshot covers the earlier records")

// Start returns the position before the first record that can be read. It is zero if the log begins at offset 0.
func (l *Log) Start() SnapshotID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.start
}

// Snapshots returns the snapshots, oldest first. The result must not be changed.
func (l *Log) Snapshots() []SnapshotID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.snapshots
}

// LatestSnapshot returns the newest snapshot, or zero.
func (l *Log) LatestSnapshot() SnapshotID {
	if list := l.Snapshots(); len(list) > 0 {
		return list[len(list)-1]
	}
	return SnapshotID{}
}

// setSnapshots replaces the list. truncated means that the records before its first snapshot are being deleted.
func (l *Log) setSnapshots(list []SnapshotID, truncated bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.snapshots = list
	l.start = SnapshotID{}
	if truncated {
		l.start = list[0]
	}
}

func (l *Log) snapshotFile(id SnapshotID) string { return filepath.Join(l.dir, id.FileName()) }

// keepSnapshots sets the log's snapshots, and deletes any that end before the log start offset.
func (l *Log) keepSnapshots(list []SnapshotID) error {
	start := l.segments().StartOffset()
	for len(list) > 0 && list[0].EndOffset < start {
		if err := l.removeSnapshot(list[0]); err != nil {
			return err
		}
		list = list[1:]
	}
	if start > 0 && len(list) == 0 {
		return fmt.Errorf("the log begins at offset %d and %w", start, errNoSnapshot)
	}
	l.setSnapshots(list, start > 0)
	return nil
}

// loadSnapshot returns a replay positioned at the newest snapshot of a list. It sets a corrupt snapshot aside if the
// previous snapshot and the log hold the same records.
func (l *Log) loadSnapshot(list []SnapshotID) (*Replay, error) {
	l.snapshotAt = l.o.Clock()
	for {
		if err := l.keepSnapshots(list); err != nil {
			return nil, err
		}
		if list = l.Snapshots(); len(list) == 0 {
			return newReplay(metadata.NewImage(), Voters{}), nil
		}
		id := l.LatestSnapshot()
		content, err := readSnapshot(l.fs(), l.snapshotFile(id))
		if err == nil {
			return newReplay(content.baseOfLog(l.fs(), l.dir, id), content.voters), nil
		}
		if !hasCorruptData(err) || !l.logCoversNewest(list) {
			return nil, err
		}
		if err := l.setAside(l.snapshotFile(id), err); err != nil {
			return nil, err
		}
		list = list[:len(list)-1]
	}
}

// logCoversNewest reports whether the log holds every record between the previous snapshot and the newest one.
func (l *Log) logCoversNewest(list []SnapshotID) bool {
	var from int64
	last := list[len(list)-1]
	if len(list) > 1 {
		from = list[len(list)-2].EndOffset
	}
	return l.segments().StartOffset() <= from && last.EndOffset <= l.EndOffset()
}

// restartAtNewest empties the log and restarts it after the newest snapshot in the list.
func (l *Log) restartAtNewest(list []SnapshotID) error {
	if err := l.segments().TruncateFully(list[len(list)-1].EndOffset); err != nil {
		return err
	}
	return l.keepSnapshots(list)
}

// ReloadIfBehind returns a replay at the newest snapshot if the log no longer reaches back to r, and otherwise nil.
func (l *Log) ReloadIfBehind(r *Replay) (*Replay, error) {
	if r.Next() >= l.Start().EndOffset {
		return nil, nil
	}
	return l.loadSnapshot(l.Snapshots())
}
