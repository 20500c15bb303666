package quorum

import (
	"errors"
	"io/fs"
	"path/filepath"
	"time"
)

// snapshotState tracks the existing snapshots and when the next one is due.
type snapshotState struct {
	list       []SnapshotID // oldest first
	bytesSince int64        // log bytes after the newest snapshot
	takenAt    time.Time    // time of the last snapshot, or of Open

	uncoveredRemoval bool            // a removal needs a snapshot; see removals.go
	configured       map[string]bool // the topics whose configs have changed after the newest snapshot
	afterRemoval     *SnapshotID     // the last snapshot that coverRemovals took
}

// MaybeSnapshot takes a snapshot if enough bytes or time have accumulated, and then applies retention to the snapshots
// and the log. It reports whether it took a snapshot. The broker calls it periodically.
func (q *Quorum) MaybeSnapshot() (SnapshotID, bool, error) {
	<-q.turn
	defer q.turn.release()
	if q.unwritten.disk != nil {
		return SnapshotID{}, false, q.failure
	}
	return q.snapshotIfDue()
}

func (j *journal) snapshotIfDue() (SnapshotID, bool, error) {
	s := &j.snapshots
	now := j.o.Clock()
	due := s.uncoveredRemoval || s.bytesSince >= j.o.SnapshotBytes ||
		j.o.SnapshotInterval > 0 && now.Sub(s.takenAt) >= j.o.SnapshotInterval
	if j.failure != nil || !due {
		return SnapshotID{}, false, j.failure
	}
	id, taken, err := j.snapshot(now)
	if err != nil || !taken {
		return SnapshotID{}, false, err
	}
	return id, true, j.retain(now)
}

// longReplayBytes is the length of log that takes about a tenth of a second to replay.
const longReplayBytes = 1 << 20

// shortenNextReplay takes a snapshot at a stop if much has been logged since the last one. Every restart logs two
// records for each partition, so the starts of a large node would otherwise get slower until a snapshot is due.
func (j *journal) shortenNextReplay() {
	if j.snapshots.bytesSince < longReplayBytes {
		return
	}
	if _, _, err := j.snapshot(j.o.Clock()); err != nil {
		j.o.Logger.Warn("cannot write a snapshot of the metadata; the next start will replay the log", "error", err)
	}
}

func (j *journal) snapshot(now time.Time) (SnapshotID, bool, error) {
	image := j.Image()
	id := SnapshotID{image.Offset() + 1, image.Epoch()}
	s := &j.snapshots
	if n := len(s.list); n > 0 && s.list[n-1].EndOffset >= id.EndOffset {
		return id, false, nil
	}
	name := filepath.Join(j.dir, id.FileName())
	err := writeSnapshot(j.o.FS, name, id.Epoch, image.TimestampMs(), now, j.voters, image.Records())
	if err != nil {
		return id, false, err
	}
	s.list = append(s.list, id)
	s.bytesSince, s.takenAt, s.uncoveredRemoval, s.configured = 0, now, false, nil
	j.o.Logger.Info("metadata snapshot taken", "file", name, "partitions", image.NumPartitions())
	return id, true, nil
}

// retain removes the oldest snapshot and the log before the next one, as long as the total size or the snapshot's age
// exceeds its limit. It always keeps the newest snapshot.
func (j *journal) retain(now time.Time) error {
	for len(j.snapshots.list) > 1 {
		tooMuch, err := j.tooLarge()
		if err == nil && !tooMuch {
			tooMuch, err = j.tooOld(now)
		}
		if err != nil || !tooMuch {
			return err
		}
		if err := j.dropOldest(now); err != nil {
			return err
		}
	}
	return nil
}

func (j *journal) tooLarge() (bool, error) {
	if j.o.MaxRetentionBytes < 0 {
		return false, nil
	}
	total, err := j.log.SizeBytes()
	if err != nil {
		return false, err
	}
	for _, id := range j.snapshots.list {
		info, err := j.o.FS.Stat(filepath.Join(j.dir, id.FileName()))
		if err != nil {
			return false, err
		}
		total += info.Size()
	}
	return total > j.o.MaxRetentionBytes, nil
}

func (j *journal) tooOld(now time.Time) (bool, error) {
	if j.o.MaxRetention < 0 {
		return false, nil
	}
	content, err := readSnapshot(j.o.FS, filepath.Join(j.dir, j.snapshots.list[0].FileName()))
	if err != nil {
		return false, err
	}
	return now.UnixMilli()-content.lastTimestampMs > j.o.MaxRetention.Milliseconds(), nil
}

func (j *journal) dropOldest(now time.Time) error {
	oldest, next := j.snapshots.list[0], j.snapshots.list[1]
	if next.EndOffset > j.log.StartOffset() {
		if err := j.log.SetStartOffset(next.EndOffset); err != nil {
			return err
		}
		if _, err := j.log.DeleteOldSegments(now); err != nil {
			return err
		}
	}
	err := j.o.FS.Remove(filepath.Join(j.dir, oldest.FileName()))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	j.snapshots.list = j.snapshots.list[1:]
	return nil
}
