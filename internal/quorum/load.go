package quorum

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"tidemark/internal/commitlog"
	"tidemark/internal/layout"
	"tidemark/internal/metadata"
	"tidemark/record"
)

// readChunkBytes limits the size of one read from the log.
const readChunkBytes = 1 << 20

// load opens the log, and replays the newest snapshot and the records after it.
func (q *Quorum) load() error {
	list, err := listSnapshots(q.o.FS, q.dir)
	if err != nil {
		return err
	}
	err = q.replayAll(list, q.o.Clean)
	var damage *record.CorruptError
	inLog := errors.As(err, &damage) && filepath.Ext(damage.File) != layout.MetadataSnapshot
	if q.o.Clean && q.log != nil && inLog {
		q.o.Logger.Warn("metadata log is damaged despite a clean stop; recovering it", "error", err)
		if err := q.log.Abandon(); err != nil {
			return err
		}
		err = q.replayAll(list, false)
	}
	return err
}

func (q *Quorum) replayAll(list []SnapshotID, clean bool) error {
	q.log, q.voters, q.snapshots = nil, voters{}, snapshotState{}
	if !clean {
		if err := q.refuseDamage(); err != nil {
			return err
		}
	}
	log, err := commitlog.Open(q.logOptions(clean))
	if err != nil {
		return err
	}
	q.setLog(log)
	if list, err = q.dropOldSnapshots(list); err != nil {
		return err
	}
	base, list, err := q.loadSnapshot(list)
	if err != nil {
		return err
	}
	q.snapshots.list, q.snapshots.takenAt = list, q.o.Clock()
	q.loader = metadata.NewLoader(base)
	if err := q.replayLog(base.Offset() + 1); err != nil {
		return err
	}
	q.image.Store(q.loader.Publish().Image())
	return nil
}

func (q *Quorum) logOptions(clean bool) commitlog.Options {
	config := commitlog.DefaultConfig()
	config.SegmentBytes, config.SegmentMs = q.o.SegmentBytes, q.o.SegmentMs
	config.MaxMessageBytes = maxBatchBytes
	config.RetentionMs, config.RetentionBytes = -1, -1
	return commitlog.Options{
		FS: q.o.FS, Dir: q.dir, Topic: layout.MetadataTopic, TopicID: topicID, Config: config, Clean: clean,
		Gapless: true,
		Clock:   q.o.Clock, Logger: q.o.Logger, Files: q.o.Files, Pages: q.o.Pages,
		Background: q.o.Background, After: q.o.After, Failed: q.o.Failed, Metrics: q.o.Metrics,
	}
}

// dropOldSnapshots removes snapshots that end before the log begins.
func (q *Quorum) dropOldSnapshots(list []SnapshotID) ([]SnapshotID, error) {
	start := q.log.StartOffset()
	for len(list) > 0 && list[0].EndOffset < start {
		if err := q.o.FS.Remove(filepath.Join(q.dir, list[0].FileName())); err != nil {
			return nil, err
		}
		list = list[1:]
	}
	if start > 0 && len(list) == 0 {
		return nil, fmt.Errorf("the log begins at offset %d and no snapshot covers the earlier records", start)
	}
	return list, nil
}

// replayLog replays the log from an offset on.
func (q *Quorum) replayLog(offset int64) error {
	end := q.log.EndOffset()
	var buf []byte
	for offset < end {
		slice, err := q.log.Read(offset, commitlog.ReadOptions{MaxBytes: readChunkBytes, MinOneBatch: true, UpTo: end})
		if err != nil {
			return err
		}
		buf, err = slice.AppendTo(buf[:0])
		slice.Release()
		if err != nil {
			return err
		}
		next, n, err := q.replayChunk(buf, offset)
		if err != nil {
			return err
		}
		if next == offset {
			return &record.CorruptError{Offset: offset, Pos: slice.Pos, Reason: "no whole batch can be read here"}
		}
		offset = next
		q.snapshots.bytesSince += n
	}
	return nil
}

// replayChunk replays the complete batches of a chunk, starting at offset. It returns the next offset and the number of
// bytes replayed.
func (q *Quorum) replayChunk(chunk []byte, offset int64) (next int64, n int64, err error) {
	for len(chunk) > 0 {
		h, entry, rest, err := record.NextEntry(chunk)
		if errors.Is(err, record.ErrShort) {
			break
		}
		if err != nil {
			return offset, n, err
		}
		if !record.ValidCRC(entry) {
			return offset, n, &record.CorruptError{Offset: h.BaseOffset, Reason: "the checksum of a batch is wrong"}
		}
		chunk = rest
		if h.LastOffset < offset {
			continue
		}
		if err := q.replayBatch(h, entry); err != nil {
			return offset, n, fmt.Errorf("batch at offset %d: %w", h.BaseOffset, err)
		}
		offset, n = h.NextOffset(), n+int64(h.SizeBytes)
	}
	return offset, n, nil
}

func (q *Quorum) replayBatch(h record.Header, entry []byte) error {
	b, err := decodeBatch(h, entry, func(m record.ControlMessage) error { q.voters.note(m); return nil }, nil)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(b.Records, removesCredential) {
		q.snapshots.uncoveredRemoval = true
	}
	return q.loader.Replay(b)
}

// loadSnapshot returns the image of the newest snapshot, or an empty image, and the remaining snapshots. It sets a
// damaged snapshot aside if the previous snapshot and the log hold the same records.
//
// If the log ends before the snapshot, for example because its files were lost, it restarts at the snapshot's end.
func (q *Quorum) loadSnapshot(list []SnapshotID) (*metadata.Image, []SnapshotID, error) {
	for len(list) > 0 {
		id := list[len(list)-1]
		name := filepath.Join(q.dir, id.FileName())
		content, err := readSnapshot(q.o.FS, name)
		if isDamage(err) && q.logCoversNewest(list) {
			if err := q.setAside(name, err); err != nil {
				return nil, nil, err
			}
			list = list[:len(list)-1]
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		epoch, _ := q.log.LatestEpoch()
		if id.Epoch > epoch || id.EndOffset > q.log.EndOffset() {
			if err := q.log.TruncateFully(id.EndOffset); err != nil {
				return nil, nil, err
			}
		}
		q.voters = content.voters
		return content.at(id), list, nil
	}
	return metadata.NewImage(), nil, nil
}

// logCoversNewest reports whether the log holds every record between the previous snapshot and the newest one.
func (q *Quorum) logCoversNewest(list []SnapshotID) bool {
	from, last := int64(0), list[len(list)-1]
	if len(list) > 1 {
		from = list[len(list)-2].EndOffset
	}
	return q.log.StartOffset() <= from && last.EndOffset <= q.log.EndOffset()
}
