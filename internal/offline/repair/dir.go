package repair

import (
	"path/filepath"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/target"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/vfs"
)

// planDirs plans the repair of the top-level files of each log directory.
func (r *repairer) planDirs(targets []target.Target, found map[string][]verify.Finding,
	ends checkpoint.Offsets) ([]*partitionPlan,
	error) {
	var plans []*partitionPlan
	seen := make(map[string]bool)
	for _, t := range targets {
		dir := filepath.Clean(t.LogDir)
		if t.LogDir == "" || seen[dir] {
			continue
		}
		seen[dir] = true
		if len(found[dir]) == 0 {
			continue
		}
		p := &partitionPlan{fs: r.fs, target: target.Target{Dir: dir, LogDir: dir, Partition: -1}, found: found[dir],
			fixed: make([]bool, len(found[dir])), settings: r.o.Settings}
		for _, f := range p.found {
			if f.Kind == verify.CheckpointBad {
				if err := p.planCheckpoint(f.File, ends); err != nil {
					return nil, err
				}
			}
		}
		plans = append(plans, p)
	}
	return plans, nil
}

// planCheckpoint rewrites a malformed offset checkpoint with its usable entries.
func (p *partitionPlan) planCheckpoint(file string, ends checkpoint.Offsets) error {
	name := filepath.Base(file)
	switch name {
	case checkpoint.RecoveryPointFile, checkpoint.LogStartOffsetFile, checkpoint.HighWatermarkFile,
		checkpoint.CleanerOffsetFile:
	default:
		return nil
	}
	data, err := vfs.ReadFile(p.fs, file)
	if err != nil {
		return err
	}
	offsets := checkpoint.Salvage(name, data, func(tp kafka.TopicPartition) (int64, bool) {
		end, known := ends[tp]
		return end, known
	})
	what := "rewrite it with its valid lines"
	if name == checkpoint.RecoveryPointFile {
		what = "rewrite it without recovery points; after an unclean shutdown the logs are then read in full"
	}
	kept, size := p.path("cut-"+name), int64(len(data))
	p.steps = append(p.steps,
		step{
			action: Action{File: file, What: "save its contents", Kept: kept, WriteBytes: size},
			do:     func(fsys vfs.FS) error { return backUpRange(fsys, file, kept, 0, size) },
		},
		step{
			action: Action{File: file, What: what, WriteBytes: size},
			do:     func(fsys vfs.FS) error { return checkpoint.WriteOffsets(fsys, file, offsets) },
		})
	p.markFixed(func(f verify.Finding) bool { return f.File == file && f.Kind == verify.CheckpointBad })
	return nil
}
