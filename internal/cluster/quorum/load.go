package quorum

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/layout"
	"tidemark/record"
	"tidemark/vfs"
)

// readChunkBytes limits the size of one read from the log.
const readChunkBytes = 1 << 20

var errNoSnapshot = errors.New("no snapshot covers the earlier records")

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
	q.log = nil
	if !clean {
		if err := q.refuseDamage(); err != nil {
			return err
		}
	}
	next, err := q.openLog(list, clean)
	if err != nil {
		return err
	}
	end, preview := q.log.EndOffset(), q.o.Preview
	q.o.Preview = nil
	if preview != nil && preview.from == next && preview.end == end {
		q.loader, q.voters = metadata.NewLoader(preview.image), preview.voters
		s, seen := &q.snapshots, preview.snapshots
		s.bytesSince, s.uncoveredRemoval, s.configured = seen.bytesSince, seen.uncoveredRemoval, seen.configured
	} else if _, err := q.replayLog(next, end); err != nil {
		return err
	}
	q.image.Store(q.loader.Publish().Image())
	if q.previewing && q.loader.TransactionStart() < 0 { // the image lacks the records of an open transaction
		r := &Replay{from: next, end: end, image: q.Image(), voters: q.voters, snapshots: q.snapshots}
		r.voters.last, r.snapshots.configured = slices.Clone(r.voters.last), maps.Clone(r.snapshots.configured)
		q.replayed = r
	}
	return nil
}

// Replay is the state that the records in [from, end) of a metadata log add up to.
type Replay struct {
	from, end int64
	image     *metadata.Image
	voters    voters
	snapshots snapshotState
}

// Preview returns the image that [Open] would publish, and changes nothing on disk. Its errors are those of Open. As
// long as the log directory stays locked, replay may be passed to Open once, as Options.Preview. It can be nil.
func Preview(o Options) (image *metadata.Image, replay *Replay, err error) {
	o.Logger = nil
	q := &Quorum{journal: newJournal(o.forPreview()), previewing: true}
	if err := q.start(); err != nil {
		return nil, nil, err
	}
	return q.Image(), q.replayed, q.Close()
}

// forPreview returns options that keep every change in memory, and that share nothing with a later real start.
func (o Options) forPreview() Options {
	o.FS, o.Files, o.Pages = vfs.Overlay(o.FS), nil, nil
	o.Background, o.After, o.Metrics = nil, nil, nil
	return o
}

// openLog opens the log and starts the loader at the newest snapshot. It returns the offset of the first record that
// the snapshot does not cover.
func (j *journal) openLog(list []SnapshotID, clean bool) (next int64, err error) {
	j.voters = voters{}
	log, err := commitlog.Open(j.logOptions(clean))
	if err != nil {
		return 0, err
	}
	j.setLog(log)
	if list, err = j.dropOldSnapshots(list); err != nil {
		return 0, err
	}
	base, list, err := j.loadSnapshot(list)
	if err != nil {
		return 0, err
	}
	j.snapshots = snapshotState{list: list, takenAt: j.o.Clock()}
	j.loader = metadata.NewLoader(base)
	return base.Offset() + 1, nil
}

func (j *journal) logOptions(clean bool) commitlog.Options {
	config := commitlog.DefaultConfig()
	config.SegmentBytes, config.SegmentMs = j.o.SegmentBytes, j.o.SegmentMs
	config.MaxMessageBytes = maxBatchBytes
	config.RetentionMs, config.RetentionBytes = -1, -1
	return commitlog.Options{
		FS: j.o.FS, Dir: j.dir, Topic: kafka.MetadataTopic, TopicID: kafka.MetadataTopicID, Config: config, Clean: clean,
		Gapless: true,
		Clock:   j.o.Clock, Logger: j.o.Logger, Files: j.o.Files, Pages: j.o.Pages,
		Background: j.o.Background, After: j.o.After, Failed: j.o.Failed, Metrics: j.o.Metrics,
	}
}

// dropOldSnapshots removes snapshots that end before the log begins.
func (j *journal) dropOldSnapshots(list []SnapshotID) ([]SnapshotID, error) {
	start := j.log.StartOffset()
	for len(list) > 0 && list[0].EndOffset < start {
		if err := j.o.FS.Remove(filepath.Join(j.dir, list[0].FileName())); err != nil {
			return nil, err
		}
		list = list[1:]
	}
	if start > 0 && len(list) == 0 {
		return nil, fmt.Errorf("the log begins at offset %d and %w", start, errNoSnapshot)
	}
	return list, nil
}

// replayLog replays the batches from offset up to end, and returns the next offset.
func (j *journal) replayLog(offset, end int64) (int64, error) {
	return j.readLog(offset, end, func(h record.Header, entry []byte) error {
		j.snapshots.bytesSince += int64(h.SizeBytes)
		return j.replayBatch(h, entry)
	})
}

// readLog calls each for the batches from offset up to end, and returns the next offset.
func (j *journal) readLog(offset, end int64, each func(record.Header, []byte) error) (int64, error) {
	var buf []byte
	for offset < end {
		slice, err := j.log.Read(offset, commitlog.ReadOptions{MaxBytes: readChunkBytes, MinOneBatch: true, UpTo: end})
		if err != nil {
			return offset, err
		}
		buf, err = slice.AppendTo(buf[:0])
		slice.Release()
		if err != nil {
			return offset, err
		}
		next, err := readChunk(buf, offset, each)
		if err != nil {
			return next, err
		}
		if next == offset {
			return offset, &record.CorruptError{Offset: offset, Pos: slice.Pos, Reason: "no whole batch can be read here"}
		}
		offset = next
	}
	return offset, nil
}

// readChunk calls each for the complete batches of a chunk, starting at offset. It returns the next offset.
func readChunk(chunk []byte, offset int64, each func(record.Header, []byte) error) (int64, error) {
	for len(chunk) > 0 {
		h, entry, rest, err := record.NextEntry(chunk)
		if errors.Is(err, record.ErrShort) {
			break
		}
		if err != nil {
			return offset, err
		}
		if !record.ValidCRC(entry) {
			return offset, &record.CorruptError{Offset: h.BaseOffset, Reason: "the checksum of a batch is wrong"}
		}
		chunk = rest
		if h.LastOffset < offset {
			continue
		}
		if err := each(h, entry); err != nil {
			return offset, fmt.Errorf("batch at offset %d: %w", h.BaseOffset, err)
		}
		offset = h.NextOffset()
	}
	return offset, nil
}

func (j *journal) replayBatch(h record.Header, entry []byte) error {
	b, err := decodeBatch(h, entry, func(m record.ControlMessage) error { j.voters.note(m); return nil }, nil)
	if err != nil {
		return err
	}
	j.snapshots.noteRemovals(b.Records)
	return j.loader.Replay(b)
}

// loadSnapshot returns the image of the newest snapshot, or an empty image, and the remaining snapshots. It sets a
// damaged snapshot aside if the previous snapshot and the log hold the same records.
//
// If the log ends before the snapshot, for example because its files were lost, it restarts at the snapshot's end.
func (j *journal) loadSnapshot(list []SnapshotID) (*metadata.Image, []SnapshotID, error) {
	for len(list) > 0 {
		id := list[len(list)-1]
		name := filepath.Join(j.dir, id.FileName())
		content, err := readSnapshot(j.o.FS, name)
		if isDamage(err) && j.logCoversNewest(list) {
			if err := j.setAside(name, err); err != nil {
				return nil, nil, err
			}
			list = list[:len(list)-1]
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		epoch, _ := j.log.LatestEpoch()
		if id.Epoch > epoch || id.EndOffset > j.log.EndOffset() {
			if err := j.log.TruncateFully(id.EndOffset); err != nil {
				return nil, nil, err
			}
		}
		j.voters = content.voters
		return content.at(id), list, nil
	}
	return metadata.NewImage(), nil, nil
}

// logCoversNewest reports whether the log holds every record between the previous snapshot and the newest one.
func (j *journal) logCoversNewest(list []SnapshotID) bool {
	from, last := int64(0), list[len(list)-1]
	if len(list) > 1 {
		from = list[len(list)-2].EndOffset
	}
	return j.log.StartOffset() <= from && last.EndOffset <= j.log.EndOffset()
}
