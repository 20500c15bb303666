package repair

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/integrity/leaderepoch"
	"tidemark/vfs"
)

// snapshotWriter rebuilds the snapshots of a partition in ascending order, with a single replay of the log.
type snapshotWriter struct {
	target   target.Target
	start    int64            // where the replay begins
	segments []rawlog.Segment // listed by the first write, because earlier steps change the log
	replay   *rawlog.Replay
}

// write rebuilds the snapshot at an offset, or removes it if the log ends before that offset.
func (w *snapshotWriter) write(fsys vfs.FS, at int64) (err error) {
	t := w.target
	if w.replay == nil {
		if w.segments, err = t.ListSegments(fsys); err != nil {
			return err
		}
		if w.replay, err = rawlog.ReplayFrom(fsys, t.Dir, t.TopicPartition(), w.start); err != nil {
			return err
		}
	}
	segments := w.segments[rawlog.SegmentFor(w.segments, at):]
	c := rawlog.NewCursor(fsys, segments, rawlog.Options{OnCorruption: rawlog.AlreadyReported})
	defer c.Close()
	end := int64(0)
	for end < at && c.Next() {
		end = c.Header().NextOffset()
	}
	if err := c.Err(); err != nil {
		return err
	}
	name := filepath.Join(t.Dir, producerstate.SnapshotName(at))
	if at > end && end > 0 {
		return RemoveDurably(fsys, name)
	}
	if err := w.replay.Advance(fsys, w.segments, at, rawlog.AlreadyReported); err != nil {
		return fmt.Errorf("replay producers up to offset %d: %w", at, err)
	}
	return vfs.WriteFileAtomic(fsys, name, producerstate.EncodeSnapshot(w.replay.Producers()))
}

// planEpochs rebuilds the leader epochs from the batches. It skips tiered topics: Kafka finds remote segments by their
// epochs, and deletes them if the file no longer lists those epochs.
func (p *partitionPlan) planEpochs() {
	if p.keepEpochs || p.tiered || p.target.Segments != nil || !p.has(-1, verify.EpochsMissing, verify.EpochsWrong) {
		return
	}
	name := p.path(checkpoint.LeaderEpochFile)
	p.steps = append(p.steps, step{
		action: Action{File: name, What: "rebuild the leader epochs from the batches", WriteBytes: 4096},
		do:     func(fsys vfs.FS) error { return writeEpochs(fsys, p.target) },
	})
	p.markFixed(func(f verify.Finding) bool { return f.Kind == verify.EpochsMissing || f.Kind == verify.EpochsWrong })
}

func writeEpochs(fsys vfs.FS, t target.Target) error {
	name := filepath.Join(t.Dir, checkpoint.LeaderEpochFile)
	old, err := vfs.ReadFile(fsys, name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	entries, err := leaderepoch.Restore(fsys, t.Dir, old)
	if err != nil {
		return err
	}
	// A replica serves deleted records again if its first epoch contradicts the log start offset and no peer confirms it.
	entries = checkpoint.EpochsIn(entries, startAtCleanShutdown(fsys, t), -1)
	return checkpoint.NewLeaderEpochs(fsys, name, entries).Flush()
}

// startAtCleanShutdown returns the checkpointed log start offset, or 0 if it may be wrong. After a crash, the entry can
// describe an earlier log of the same name.
func startAtCleanShutdown(fsys vfs.FS, t target.Target) int64 {
	if _, err := fsys.Stat(filepath.Join(t.LogDir, checkpoint.CleanShutdownFile)); err != nil {
		return 0
	}
	return target.StartOffset(fsys, t)
}

// planSnapshots rebuilds producer snapshots from the log, if there is a known state to start from.
func (p *partitionPlan) planSnapshots() {
	var needed []int64
	for _, f := range p.found {
		if f.Kind == verify.SnapshotMissing || f.Kind == verify.SnapshotCorrupt || f.Kind == verify.SnapshotStale {
			needed = append(needed, f.Offset)
		}
	}
	if len(needed) == 0 || len(p.listing.Logs) == 0 || p.target.Segments != nil {
		return
	}
	slices.Sort(needed)
	start, known := p.goodSnapshot(needed)
	if !known {
		return
	}
	writer := &snapshotWriter{target: p.target, start: start}
	for _, at := range needed {
		p.steps = append(p.steps, step{
			action: Action{
				File: p.path(producerstate.SnapshotName(at)), WriteBytes: 64 << 10,
				What: fmt.Sprintf("rebuild the producer snapshot from the log, starting at offset %d", start),
			},
			do: func(fsys vfs.FS) error { return writer.write(fsys, at) },
		})
	}
	p.markFixed(func(f verify.Finding) bool {
		return f.Kind == verify.SnapshotMissing || f.Kind == verify.SnapshotCorrupt || f.Kind == verify.SnapshotStale
	})
}

// goodSnapshot returns the offset from which producers can be replayed: the last segment start before needed[0] that
// has a readable snapshot, or 0 if the log starts there.
func (p *partitionPlan) goodSnapshot(needed []int64) (at int64, ok bool) {
	for _, base := range slices.Backward(p.listing.Logs) {
		if base >= needed[0] || !slices.Contains(p.listing.Snapshots, base) {
			continue
		}
		if _, err := rawlog.ReadSnapshot(p.fs, p.target.Dir, base); err == nil {
			return base, true
		}
	}
	return 0, p.listing.Logs[0] == 0
}

// planTopicID rewrites partition.metadata if the metadata log has the topic's id. It skips a stray directory, which may
// belong to an earlier topic of the same name and must not be attached to the current one.
func (p *partitionPlan) planTopicID() {
	id, known := p.settings.TopicID(p.target)
	if !known || p.target.State == layout.Stray || !p.has(-1, verify.MetadataWrong) || len(p.listing.Logs) == 0 {
		return
	}
	name := p.path(checkpoint.PartitionMetadataFile)
	p.steps = append(p.steps, step{
		action: Action{File: name, What: "rewrite it with the topic id from the metadata log", WriteBytes: 43},
		do:     func(fsys vfs.FS) error { return checkpoint.WritePartitionMetadata(fsys, name, id) },
	})
	p.markFixed(func(f verify.Finding) bool { return f.Kind == verify.MetadataWrong })
}
