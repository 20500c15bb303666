package readonly

import (
	"path/filepath"

	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/internal/storage/logdir"
)

// holeFinder returns a function that finds the offsets whose segment files were removed or shortened. It is safe for
// concurrent use.
func (f *Inventory) holeFinder(node *config.Node) func(kafka.TopicPartition) []selfheal.OffsetSpan {
	checkpoints := map[string]dataloss.Dir{}
	for _, dir := range f.dirs {
		checkpoints[dir], _ = dataloss.ReadDir(f.base, dir, func(string, error) {}) // loading reports the errors
	}
	return func(tp kafka.TopicPartition) []selfheal.OffsetSpan {
		path, onDisk := f.brokerPaths[tp]
		if !onDisk {
			return nil
		}
		o := commitlog.Options{FS: f.base, Dir: path, Topic: tp.Topic, Partition: tp.Partition,
			Config: commitlog.DefaultConfig()}
		configKnown := false
		if topic := f.storedTopic(tp.Topic); topic != nil && f.unreadable == nil {
			// The served configs would not do, because they hide tiered storage unless its bucket is served too.
			if stored, err := node.Topic(f.stored.Config(metadata.TopicConfigs(tp.Topic)).Map()); err == nil {
				o.Config = stored
				configKnown = true
			}
			p := topic.Partition(tp.Partition)
			o.Kind = recovery.ReplicaKind(p != nil && len(p.Replicas) == 1)
		}
		o.Config.RemoteStorageEnable = o.Config.RemoteStorageEnable || f.tiered[tp.Topic]
		missing, err := logdir.MissingRanges(o, checkpoints[filepath.Dir(path)], configKnown)
		if err != nil {
			f.log.Warn("cannot check for missing segments", "partition", tp.String(), "error", err)
		}
		return missing
	}
}
