package logdir

import (
	"path/filepath"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/internal/storage/integrity/selfheal"
)

// MissingRanges calls [commitlog.MissingRanges] with the checkpoints of the log directory that contains o.Dir. Unless
// o.Config is known to be the topic's, it reports only the losses that neither compaction nor tiered storage explains.
func MissingRanges(o commitlog.Options, checkpoints dataloss.Dir, configKnown bool) ([]selfheal.OffsetSpan, error) {
	tp := kafka.TopicPartition{Topic: o.Topic, Partition: o.Partition}
	var known dataloss.Log
	listed := false
	if filepath.Base(o.Dir) == tp.String() { // the entries do not describe a -delete directory or a renamed copy
		known = checkpoints.Log(tp)
		known.StartOffset = OwnStartOffset(o.FS, filepath.Dir(o.Dir), o.Dir, known.StartOffset)
		listed = checkpoints.Reached(tp).Certain
	}
	known.Tiered = o.Config.MayHaveBeenTiered() || known.StartListed && StartsInTier(o.FS, o.Dir, known.StartOffset)
	if !configKnown {
		o.Config.CleanupPolicy = commitlog.CleanupCompact
		known.Tiered = known.Tiered || !listed
	}
	return commitlog.MissingRanges(o, known)
}
