package ownership

import (
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/logdir"
)

// KeepMissingOffline keeps a single node from recreating the partitions whose directories were removed. Call it after
// the logs are loaded.
func (ds *Dirs) KeepMissingOffline(image func() *metadata.Image) {
	ds.logs.KeepMissingOffline(func() []logdir.NewPartition { return ds.absentPartitions(image()) })
}

// WarnOfMissing logs the partitions that [Dirs.KeepMissingOffline] would find by their checkpoint entries. It is for a
// dry run, which loads no logs.
func (ds *Dirs) WarnOfMissing(image *metadata.Image) error {
	return ds.logs.WarnOfMissing(ds.absentPartitions(image))
}

// absentPartitions returns the partitions that have no usable log.
func (ds *Dirs) absentPartitions(image *metadata.Image) (absent []logdir.NewPartition) {
	for topic := range image.Topics() {
		for id, p := range topic.Partitions() {
			n := logdir.NewPartition{Partition: kafka.TopicPartition{Topic: topic.Name, Partition: id}}
			if _, err := ds.logs.Log(n.Partition); err == nil {
				continue
			}
			// At epoch 0 the partition directory may not have been created yet.
			if directory, _ := p.Directory(ds.node); p.LeaderEpoch > 0 && !directory.Reserved() {
				n.Directory = directory
			}
			absent = append(absent, n)
		}
	}
	return absent
}
