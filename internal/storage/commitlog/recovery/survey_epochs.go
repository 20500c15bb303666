package recovery

import (
	"context"
	"errors"

	"tidemark/internal/storage/commitlog/internal/logstart"
	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/leaderepoch"
	"tidemark/record"
	"tidemark/vfs"
)

// epochState holds the leader epochs, which the survey corrects in memory.
type epochState struct {
	*checkpoint.LeaderEpochs
	file        epochFile
	stale       bool                   // the batches have an epoch that the checkpoint lacks
	candidate   *checkpoint.EpochEntry // see noteEpoch
	unconfirmed logstart.Unconfirmed   // see checkStart
}

// epochFile is the condition of leader-epoch-checkpoint.
type epochFile uint8

const (
	epochsUsable     epochFile = iota
	epochsDisordered           // its entries are out of order, so it is certainly wrong
	epochsEmptied              // it is complete but has no entries, as after all records were deleted
	epochsLost                 // it is missing or cut off, although the batches have epochs
	epochsMalformed
)

// readEpochs reads leader-epoch-checkpoint, and compares it with the log start offset. If the file is malformed, or is
// empty although the batches have epochs, it restores the epochs from the batches.
//
// Kafka takes the log directory offline for a malformed file, and leaves an empty file empty.
func (r *Recovery) readEpochs() error {
	dir := r.o.Dir
	stored, err := checkpoint.OpenLeaderEpochs(dir.FS, r.epochsPath())
	var old []byte
	switch {
	case errors.As(err, new(*checkpoint.MalformedError)):
		r.epochs.file = epochsMalformed
		if old, err = vfs.ReadFile(dir.FS, r.epochsPath()); err != nil {
			return err
		}
	case err != nil:
		return err
	case len(stored.Entries()) > 0 || !leaderepoch.InUse(dir.FS, dir.Path, r.found.Logs, r.o.Kind.InCluster()):
		r.epochs.LeaderEpochs = stored
		if stored.Dirty() {
			r.epochs.file = epochsDisordered
		}
		r.checkStart()
		return r.extendEpochs()
	default:
		r.epochs.file = epochsLost
		if info, err := dir.FS.Stat(r.epochsPath()); err == nil && info.Size() >= checkpoint.MinTextBytes {
			r.epochs.file = epochsEmptied
		}
	}
	entries, err := leaderepoch.Restore(dir.FS, dir.Path, old)
	if err != nil {
		return err
	}
	r.epochs.LeaderEpochs = checkpoint.NewLeaderEpochs(dir.FS, r.epochsPath(), entries)
	if r.epochs.file != epochsEmptied {
		r.checkStart()
	}
	return nil
}

// checkStart lowers the log start offset of a replica to what the leader epochs confirm.
func (r *Recovery) checkStart() {
	s := &r.survey
	first, hasEpochs := r.epochs.Earliest()
	// A start marker confirms the offset in place of leader epochs that did not fit on the disk.
	confirmed := s.StartVerified || r.found.Has(layout.StartMarkerName(s.StartOffset))
	if s.Kind != Replica || confirmed || !hasEpochs || len(r.found.Logs) == 0 {
		return
	}
	firstBase := r.found.Logs[0]
	start, higher := logstart.Evidence{FirstBase: firstBase, Checkpoint: s.StartOffset, FirstEpoch: first.StartOffset,
		CheckpointLost: s.StartLost, EpochsLost: r.epochs.file != epochsUsable, Tiered: s.Tiered}.Compare()
	if higher.Offset > s.StartOffset {
		// The epochs also begin late after batches in an old format, after a gap, and at the first local segment.
		h, err := leaderepoch.FirstHeader(r.o.Dir.FS, r.o.Dir.Path, firstBase)
		remote := higher.Offset < firstBase
		if !remote && (err != nil || !leaderepoch.Has(h) || h.BaseOffset >= higher.Offset) {
			return
		}
	}
	s.StartOffset = start
	r.epochs.unconfirmed = higher
}

// extendEpochs restores the epochs of a replica's oldest records. Those epochs are dropped as soon as the log start
// offset rises, but a crash resets that offset to its last checkpoint. Without them, two replicas could diverge there
// unnoticed.
func (r *Recovery) extendEpochs() error {
	dir := r.o.Dir
	logs := r.found.Logs
	first, ok := r.epochs.Earliest()
	if !r.o.Kind.InCluster() || !ok || len(logs) == 0 || first.StartOffset <= max(r.survey.StartOffset, logs[0]) {
		return nil
	}
	if h, err := leaderepoch.FirstHeader(dir.FS, dir.Path, logs[0]); err != nil || h.SizeBytes > 0 && h.Magic < 2 {
		return err // magic 0 and 1 have no epochs, so every startup would scan them again
	}
	entries, err := leaderepoch.Restore(dir.FS, dir.Path, nil)
	if err != nil {
		return err
	}
	r.epochs.Prepend(entries)
	return nil
}

// noteEpoch adds the leader epochs that the checkpoint lacks. No checksum covers that field, so a new epoch counts only
// if the next batch has no lower one. Otherwise reads will find that its batch contradicts the cache.
//
// For example, if the checkpoint ends with epoch 5, batches with the epochs 5, 6, 6 add epoch 6, but 5, 70, 5 add
// nothing. The candidate holds a new epoch until the next batch decides.
func (e *epochState) noteEpoch(h record.Header) error {
	if !leaderepoch.Has(h) {
		return nil
	}
	if c := e.candidate; c != nil && h.BaseOffset > c.StartOffset && h.LeaderEpoch >= c.Epoch {
		e.stale = true
		if _, err := e.Note(c.Epoch, c.StartOffset); err != nil {
			return err
		}
	}
	e.candidate = nil
	if latest, known := e.Latest(); !known || h.LeaderEpoch > latest.Epoch {
		e.candidate = &checkpoint.EpochEntry{Epoch: h.LeaderEpoch, StartOffset: h.BaseOffset}
	}
	return nil
}

// trustsEpochCheckpoint reports whether the checkpoint has been complete so far, and a batch that contradicts it can be
// fetched again.
func (r *Recovery) trustsEpochCheckpoint() bool {
	return r.o.Kind == Replica && !r.epochs.stale && len(r.epochs.Entries()) > 0
}

// compareEpochs finishes the leader epochs after the batches were read. In a cluster, fetches and elections rely on the
// last epoch, so it is compared with its batch. Any contradiction leads to a comparison of all epochs, because batches
// that look corrupt under wrong epochs must not be taken for torn writes.
func (r *Recovery) compareEpochs() error {
	if c := r.epochs.candidate; c != nil && !r.trustsEpochCheckpoint() { // only the last batch has this epoch
		if _, err := r.epochs.Note(c.Epoch, c.StartOffset); err != nil {
			return err
		}
	}
	if !r.o.Kind.InCluster() || len(r.segments) == 0 {
		return nil
	}
	good := r.goodBatches()
	entries := checkpoint.EpochsIn(r.epochs.Entries(), good.LogStart, good.End)
	last, found, err := lastHeader(good)
	if err != nil {
		return err
	}
	if found && leaderepoch.Contradicts(last, entries) || r.epochs.file == epochsDisordered {
		r.o.EpochCheck.Doubt()
	}
	if !r.o.EpochCheck.Pending() {
		return nil
	}
	defer r.o.EpochCheck.Finish()
	spans, err := leaderepoch.FindWrong(context.Background(), good, entries, r.epochs.file == epochsDisordered)
	if err != nil || len(spans) == 0 {
		return err
	}
	for _, span := range spans {
		leaderepoch.Correct(r.epochs.LeaderEpochs, span, r.o.Dir.Logger)
	}
	for _, s := range good.Segments {
		if err := s.RetryEpochs(); err != nil {
			return err
		}
	}
	return nil
}

// goodBatches returns the log up to the first bad tail that no good batch follows.
func (r *Recovery) goodBatches() *logview.Snapshot {
	all := r.survey.Segments[:r.survey.firstOverlap()]
	last := lastWithBatches(all)
	for last < len(all)-1 && all[last].Tail.Bytes == 0 {
		last++
	}
	return &logview.Snapshot{Segments: r.segments[:last+1], LogStart: r.survey.logStart(all[0].Base),
		End: all[last].Next, EndPos: all[last].GoodBytes}
}

func lastHeader(v *logview.Snapshot) (record.Header, bool, error) {
	i := v.Floor(v.End - 1)
	if i < 0 || v.End <= v.LogStart {
		return record.Header{}, false, nil
	}
	end, err := v.EndOf(i)
	if err != nil {
		return record.Header{}, false, err
	}
	return v.Segments[i].HeaderOf(v.End-1, end)
}
