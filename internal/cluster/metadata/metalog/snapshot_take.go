package metalog

import (
	"errors"
	"slices"
)

// SnapshotIfDue takes a snapshot of the replay's image if enough bytes or time have accumulated, or if a record calls
// for one. It then applies retention to the snapshots and the log. It reports whether it took a snapshot. The image
// must hold only committed records. Each call also lets the reserve grow with the number of partitions.
func (l *Log) SnapshotIfDue(r *Replay) (SnapshotID, bool, error) {
	if l.reserve.target.Load() > 0 {
		l.ReserveFor(r.Image())
	}
	now := l.o.Clock()
	regular := r.uncovered.bytes >= l.o.SnapshotBytes ||
		l.o.SnapshotInterval > 0 && now.Sub(l.snapshotAt) >= l.o.SnapshotInterval
	if !regular && !r.uncovered.urgent || l.InMemory() {
		return SnapshotID{}, false, nil
	}
	id, taken, err := l.Snapshot(r)
	if err != nil || !taken {
		return SnapshotID{}, false, err
	}
	if !regular {
		err = l.replaceUrgent(id)
	}
	return id, true, errors.Join(err, l.retain(now))
}

// longReplayBytes is the length of log that takes about a tenth of a second to replay.
const longReplayBytes = 1 << 20

// ShortenNextReplay takes a snapshot at shutdown if the log has grown a lot since the last one. Every restart logs two
// records for each partition, so the startup of a large node would otherwise get slower until a snapshot is due.
func (l *Log) ShortenNextReplay(r *Replay) {
	if r.uncovered.bytes < longReplayBytes || l.InMemory() {
		return
	}
	if _, _, err := l.Snapshot(r); err != nil {
		l.o.Logger.Warn("cannot write a snapshot of the metadata; the next startup will replay the log", "error", err)
	}
}

// Snapshot takes a snapshot of the replay's image, unless one already exists. It also does nothing while a metadata
// transaction is open, because the image may then end in the middle of a batch.
func (l *Log) Snapshot(r *Replay) (id SnapshotID, taken bool, err error) {
	if id = r.snapshotID(); id.EndOffset <= l.LatestSnapshot().EndOffset || id.EndOffset != r.Next() {
		return id, false, nil
	}
	now := l.o.Clock()
	if err := r.writeSnapshot(l.fs(), l.snapshotFile(id), now); err != nil {
		return id, false, err
	}
	l.setSnapshots(append(slices.Clip(l.Snapshots()), id), l.Start().EndOffset > 0)
	r.uncovered = snapshotBacklog{}
	l.snapshotAt = now
	l.o.Logger.Info("metadata snapshot taken", "file", l.snapshotFile(id), "partitions", r.image.NumPartitions())
	return id, true, nil
}

// replaceUrgent is called after a snapshot that a record has triggered early, such as the deletion of a user. It
// deletes the previous snapshot if that was an early one too, so that they do not pile up, unless the log no longer
// holds its records.
func (l *Log) replaceUrgent(newest SnapshotID) error {
	list := l.Snapshots()
	previous := l.lastUrgent
	l.lastUrgent = newest
	i := len(list) - 2
	if i < 0 || list[i] != previous || previous.EndOffset == 0 || !l.logCoversNewest(list[:i+1]) {
		return nil
	}
	l.setSnapshots(slices.Concat(list[:i], list[i+1:]), l.Start().EndOffset > 0)
	return l.removeSnapshot(previous)
}
