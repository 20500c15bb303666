package metalog

import (
	"errors"
	"io/fs"
	"time"
)

// retain removes the oldest snapshot and the log before the next one, as long as the total size or the snapshot's age
// exceeds its limit. It always keeps the newest snapshot.
func (l *Log) retain(now time.Time) error {
	for len(l.Snapshots()) > 1 {
		tooMuch, err := l.tooLarge()
		if err == nil && !tooMuch {
			tooMuch, err = l.tooOld(now)
		}
		if err != nil || !tooMuch {
			return err
		}
		if err := l.dropOldest(now); err != nil {
			return err
		}
	}
	return nil
}

func (l *Log) tooLarge() (bool, error) {
	if l.o.MaxRetentionBytes < 0 {
		return false, nil
	}
	total, err := l.segments().SizeBytes()
	if err != nil {
		return false, err
	}
	for _, id := range l.Snapshots() {
		info, err := l.fs().Stat(l.snapshotFile(id))
		if err != nil {
			return false, err
		}
		total += info.Size()
	}
	return total > l.o.MaxRetentionBytes, nil
}

func (l *Log) tooOld(now time.Time) (bool, error) {
	if l.o.MaxRetention < 0 {
		return false, nil
	}
	oldest := l.snapshotFile(l.Snapshots()[0])
	content, err := readSnapshot(l.fs(), oldest)
	if IsCorruption(err) { // it must not block retention, and its records are at least as old as the file
		info, err := l.fs().Stat(oldest)
		return err == nil && now.Sub(info.ModTime()) > l.o.MaxRetention, err
	}
	if err != nil {
		return false, err
	}
	return now.UnixMilli()-content.lastTimestampMs > l.o.MaxRetention.Milliseconds(), nil
}

// dropOldest removes the oldest snapshot and the log before the next one. It advances Start first, so that a concurrent
// reader whose read fails can tell that retention was the cause.
func (l *Log) dropOldest(now time.Time) error {
	list := l.Snapshots()
	l.setSnapshots(list[1:], true)
	if err := l.segments().SetStartOffset(list[1].EndOffset); err != nil {
		return err
	}
	if _, err := l.segments().DeleteOldSegments(now); err != nil {
		return err
	}
	return l.removeSnapshot(list[0])
}

// removeSnapshot accepts a missing file. An attempt to return to the disk may have renamed it as part of a corrupt log.
func (l *Log) removeSnapshot(id SnapshotID) error {
	if err := l.fs().Remove(l.snapshotFile(id)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
