package recovery

import (
	"errors"
	"io/fs"
	"os"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog/internal/deletedfiles"
	"tidemark/internal/storage/commitlog/internal/logstart"
	"tidemark/internal/storage/commitlog/internal/manifest"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// Result is the log that a plan has left. The caller must flush it unless the shutdown was clean.
type Result struct {
	// Repeat, if not nil, means that the caller must start a new recovery with these facts. All other fields are empty.
	Repeat *LastRun

	Segments []*segment.Segment // at least one; the caller releases them
	// Producers is an empty state that knows the snapshots and savepoints.
	Producers *producerstate.Manager
	Manifest  manifest.Tracker
	// Unconfirmed is a higher log start offset that only one file has.
	Unconfirmed logstart.Unconfirmed
}

// Apply carries out the plan for this recovery's survey, except for its truncation and its holes, which need the open
// log. It returns only I/O errors.
//
// The evidence of a loss outlives the crash of a recovery: markers are durable before the files that prove them are
// replaced, and truncated bytes are saved before they are removed.
func (r *Recovery) Apply(p *Plan) (*Result, error) {
	again := r.o.LastRun
	switch p.Repeat {
	case WithoutManifest:
		return &Result{Repeat: &again}, r.removeManifest()
	case AfterSwap:
		return &Result{Repeat: &again}, r.o.Dir.Resolve(p.Leftovers)
	}
	a := applier{Recovery: r, plan: p, manifest: manifest.NewTracker(&r.survey.Known)}
	for _, step := range a.steps() {
		if err := step(); err != nil {
			return nil, err
		}
		if a.splitInto != nil {
			again.splitInto = slices.Concat(again.splitInto, a.splitInto)
			again.KeepIntact = true // a split moves the gaps of a segment to the ends of its parts
			return &Result{Repeat: &again}, nil
		}
	}
	if p.Repeat == WithoutStart {
		r.o.Dir.Logger.Warn("the log ends before its start offset; taking that offset from the leader",
			"start", r.survey.StartOffset)
		again.StartOffset = 0
		return &Result{Repeat: &again}, nil
	}
	if err := a.addActiveSegment(); err != nil {
		return nil, err
	}
	result := &Result{Segments: r.segments, Producers: a.producers, Manifest: a.manifest,
		Unconfirmed: r.epochs.unconfirmed}
	r.segments = nil
	return result, nil
}

// applier carries out one plan.
type applier struct {
	*Recovery
	plan      *Plan
	manifest  manifest.Tracker
	producers *producerstate.Manager // set by storeDerived
	splitInto []int64                // set by splitOverflow
}

// steps returns the changes in their order. After a crash, a split has to wait until the torn tail is gone. After a
// clean shutdown it comes first, because the later steps remove the evidence of where the log ended, which the next
// round needs.
func (a *applier) steps() []func() error {
	first := []func() error{a.markLosses, a.removeLeftovers, a.createMetadataFiles, a.recreateSegments}
	if a.o.Clean {
		return append(first, a.splitOverflow, a.storeDerived, a.endSegments)
	}
	return append(first, a.storeDerived, a.endSegments, a.splitOverflow)
}

func (a *applier) splitOverflow() (err error) {
	if a.plan.Repeat != AfterSplit {
		return nil
	}
	if err := a.epochs.Flush(); err != nil { // restored epochs must keep the offsets that the split drops
		return err
	}
	a.splitInto, err = a.split(a.plan.Split)
	return err
}

func (r *Recovery) removeManifest() error {
	if err := deletedfiles.RemoveDurably(r.o.Dir.FS, r.o.Dir.Path, verification.File); err != nil {
		return err
	}
	return deletedfiles.RemoveDurably(r.o.Dir.FS, r.o.Dir.Path, layout.ManifestFile)
}

func (a *applier) markLosses() error {
	for _, offset := range a.plan.HoleMarkers {
		if err := a.manifest.MarkHole(a.o.Dir.FS, a.o.Dir.Path, offset, ""); err != nil {
			return err
		}
	}
	for _, u := range a.derived.undecided {
		if err := a.o.Host.MarkUndecided(u); err != nil {
			return err
		}
	}
	return nil
}

func (a *applier) removeLeftovers() error {
	dir := a.o.Dir
	if err := dir.Resolve(a.plan.Leftovers); err != nil {
		return err
	}
	for _, name := range a.plan.Remove {
		if _, _, own := layout.ParseOwnFile(name); !own { // Kafka leaves our files behind when it deletes a segment
			dir.Logger.Warn("removing an index file that has no log file", "file", name)
		}
		if err := dir.FS.Remove(dir.Join(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// createMetadataFiles creates partition.metadata and an empty leader-epoch-checkpoint if they are missing, so that the
// topic id is on disk before any data. A new directory is not synced here, because the first flush of data syncs it.
func (a *applier) createMetadataFiles() error {
	dir := a.o.Dir
	if !a.found.Has(checkpoint.PartitionMetadataFile) && a.o.TopicID != kafka.ZeroUUID {
		write := checkpoint.WritePartitionMetadata
		if len(a.found.Logs) == 0 {
			write = checkpoint.AddPartitionMetadata
		}
		if err := write(dir.FS, dir.Join(checkpoint.PartitionMetadataFile), a.o.TopicID); err != nil {
			return err
		}
	}
	if err := a.setAsideEpochs(); err != nil || a.found.Has(checkpoint.LeaderEpochFile) {
		return err
	}
	f, err := dir.FS.OpenFile(a.epochsPath(), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	return f.Close()
}

// setAsideEpochs reports an unusable leader-epoch-checkpoint, and keeps a malformed one under another name. The open
// log writes the restored epochs.
func (a *applier) setAsideEpochs() (err error) {
	var kept string
	switch a.epochs.file {
	case epochsMalformed:
		if kept, err = vfs.SetAside(a.o.Dir.FS, a.epochsPath()); err != nil {
			return err
		}
	case epochsLost:
	default:
		return nil
	}
	a.o.Dir.Logger.Warn("the leader epoch checkpoint is unusable; restoring it from the batches",
		"file", a.epochsPath(), "epochs", len(a.epochs.Entries()), "kept", kept)
	return nil
}

// recreateSegments creates an empty file for each missing segment. For retention, a segment that was lost before others
// is as old as the next one that exists.
func (a *applier) recreateSegments() error {
	for _, base := range a.plan.Recreate {
		err := vfs.WriteFileAtomic(a.o.Dir.FS, a.logPath(base), nil)
		if modified := a.survey.Segments[a.floor(base)].NextModified; err == nil && !modified.IsZero() {
			err = a.o.Dir.FS.Chtimes(a.logPath(base), modified)
		}
		if err != nil {
			return err
		}
	}
	for _, base := range a.survey.Changed {
		if err := a.o.Seals.Invalidate(base); err != nil {
			return err
		}
	}
	return nil
}
