package repair

import (
	"fmt"
	"path/filepath"
	"slices"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/vfs"
)

// partitionPlan collects the steps that repair one partition.
type partitionPlan struct {
	fs         vfs.FS
	target     target.Target
	cfg        commitlog.Config
	found      []verify.Finding
	fixed      []bool // for each finding, whether a step fixes it
	reports    []verify.SegmentReport
	listing    *rawlog.Listing
	segments   []rawlog.Segment // those of listing
	steps      []step
	settings   *target.Settings
	replayed   replayedSegments
	keepEpochs bool // the leader epoch checkpoint must not be rewritten
	tiered     bool // a part of the log may be in remote storage
}

func newPartitionPlan(fsys vfs.FS, t target.Target, s *target.Settings, found []verify.Finding,
	reports []verify.SegmentReport) *partitionPlan {
	p := &partitionPlan{fs: fsys, target: t, found: found, fixed: make([]bool, len(found)), reports: reports,
		settings: s}
	cfg, set := s.Topic(t)
	if _, known := set["index.interval.bytes"]; !known {
		whole := slices.DeleteFunc(slices.Clone(reports), func(r verify.SegmentReport) bool {
			return p.has(r.Base,
				verify.IndexSparse)
		})
		cfg.IndexIntervalBytes = int32(guessInterval(whole, int64(cfg.IndexIntervalBytes)))
	}
	p.cfg, p.tiered = cfg, target.IsTiered(set)
	if starts, err := t.ReadCheckpoint(fsys, checkpoint.LogStartOffsetFile); err == nil && t.LogDir != "" {
		p.tiered = p.tiered || s.MaybeTiered(t, starts)
	}
	return p
}

// markFixed records that the planned steps fix the findings that match pick.
func (p *partitionPlan) markFixed(pick func(f verify.Finding) bool) {
	for i, f := range p.found {
		p.fixed[i] = p.fixed[i] || pick(f)
	}
}

// has reports whether a segment has a finding of one of the kinds. A base of -1 means the whole partition.
func (p *partitionPlan) has(base int64, kinds ...verify.Kind) bool {
	return slices.ContainsFunc(p.found, func(f verify.Finding) bool {
		return slices.Contains(kinds, f.Kind) && (base < 0 || f.Base == base)
	})
}

// compacted reports whether the cleaner has removed records from the log.
func (p *partitionPlan) compacted() bool {
	return slices.ContainsFunc(p.reports, func(r verify.SegmentReport) bool { return r.Compacted })
}

// make plans all steps for the partition. Those for the segments come first, because snapshots and leader epochs are
// rebuilt from the repaired log.
func (p *partitionPlan) make() (err error) {
	if p.listing, err = rawlog.ListDir(p.fs, p.target.Dir); err != nil {
		return err
	}
	p.segments = p.listing.Segments(p.target.Dir)
	p.keepEpochs = p.has(-1, verify.SegmentMissing) // rewriting the leader epochs would hide the loss
	for i := range p.reports {
		if p.has(p.reports[i].Base, verify.SegmentEmpty) {
			continue // rebuilding the indexes would hide the loss
		}
		if err := p.planSegment(&p.reports[i], i); err != nil {
			return fmt.Errorf("segment %020d: %w", p.reports[i].Base, err)
		}
	}
	p.planOrphans()
	p.planSnapshots()
	p.planEpochs()
	p.planTopicID()
	p.planSeals()
	return nil
}

// planSeals adds a first step that removes the verification records (seals), which the repair makes stale. It keeps
// the end of the compacted segments, without which their gaps could look like a loss.
func (p *partitionPlan) planSeals() {
	if len(p.steps) == 0 || !slices.Contains(p.listing.Others, verification.File) {
		return
	}
	name := p.path(verification.File)
	p.steps = slices.Insert(p.steps, 0, step{
		action: Action{File: name, What: "remove the verification records; the broker recreates them"},
		do: func(fsys vfs.FS) error {
			if end, _ := verification.CompactedTo(fsys, p.target.Dir); end > 0 { // an unreadable file is removed
				return vfs.WriteFileAtomic(fsys, name, verification.EncodeWithoutSeals(end))
			}
			return RemoveDurably(fsys, name)
		},
	})
}

func (p *partitionPlan) path(name string) string { return filepath.Join(p.target.Dir, name) }

// planOrphans removes empty indexes without a log, as a starting broker would.
func (p *partitionPlan) planOrphans() {
	for _, f := range p.found {
		if f.Kind != verify.Orphan || f.Evidence {
			continue
		}
		p.steps = append(p.steps, step{
			action: Action{File: f.File, What: "remove the index whose log is missing"},
			do:     func(fsys vfs.FS) error { return RemoveDurably(fsys, f.File) },
		})
	}
	p.markFixed(func(f verify.Finding) bool { return f.Kind == verify.Orphan && !f.Evidence })
}

// DerivedFiles returns the names of the files that must be removed before a segment's log changes. They include the
// timestamp summary and the key index, which could still look valid: the log keeps its modification time, and may keep
// its size.
func DerivedFiles(base int64) []string {
	return []string{
		layout.FileName(base, layout.OffsetIndex), layout.FileName(base, layout.TimeIndex), layout.SummaryName(base),
		layout.KeyIndexName(base),
	}
}

// RemoveDurably removes a file, if it exists, and syncs its directory.
func RemoveDurably(fsys vfs.FS, name string) error {
	if err := rawlog.IgnoreAbsent(fsys.Remove(name)); err != nil {
		return err
	}
	return fsys.SyncDir(filepath.Dir(name))
}
