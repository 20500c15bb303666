package target

import (
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/internal/storage/logdir"
)

// MissingRanges returns a function that finds the offsets that a partition directory has certainly lost, because its
// segment files were removed or shortened. It returns none if the files cannot be read, which the caller's own reads
// report.
func (s *Settings) MissingRanges() func(t Target) []selfheal.OffsetSpan {
	dirs := map[string]dataloss.Dir{}
	isTiered := s.Tiered()
	return func(t Target) []selfheal.OffsetSpan {
		if t.Segments != nil || t.Source != nil || t.Configs != nil || t.OnlyInBucket() || t.IsMetadata() {
			return nil
		}
		var known dataloss.Log
		if t.LogDir != "" && t.State == layout.Live {
			if _, read := dirs[t.LogDir]; !read {
				dirs[t.LogDir], _ = dataloss.ReadDir(s.fsys, t.LogDir, func(string, error) {})
			}
			known = new(dirs[t.LogDir]).Log(t.TopicPartition())
			known.StartOffset = logdir.OwnStartOffset(s.fsys, t.LogDir, t.Dir, known.StartOffset)
		}
		cfg, _ := s.Topic(t)
		tiered, _ := isTiered(t)
		known.Tiered = tiered || cfg.MayHaveBeenTiered()
		if _, found := s.TopicID(t); !found { // the topic may be compacted
			cfg.CleanupPolicy = commitlog.CleanupCompact
		}
		missing, _ := commitlog.MissingRanges(commitlog.Options{FS: s.fsys, Dir: t.Dir, Topic: t.Topic,
			Partition: t.Partition, Config: cfg, Kind: recovery.ReplicaKind(s.Replicas(t) == 1)}, known)
		return missing
	}
}

// NoteMissing sets [Target.Missing] in each target, and returns an omission for each of those ranges.
func (s *Settings) NoteMissing(targets []Target) (all []Omission) {
	find := s.MissingRanges()
	for i, t := range targets {
		targets[i].Missing = find(t)
		for _, r := range targets[i].Missing {
			all = append(all, t.OmitOffsets(Gap, r.First, r.Last+1,
				"offsets %d to %d are missing, because segment files were removed or shortened, or a repair has removed "+
					"corrupt batches", r.First, r.Last))
		}
	}
	return all
}
