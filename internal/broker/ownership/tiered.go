package ownership

import (
	"fmt"
	"path/filepath"
	"slices"

	"tidemark/internal/broker/settings"
	"tidemark/internal/human"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/commitlog"
)

// refuseTiered refuses log directories with tiered topics. Kafka finds their remote records through the leader epochs
// in the partition's folder. Retention would remove the old epochs, and Kafka would then delete the remote records.
func (ds *Dirs) refuseTiered(image *metadata.Image) error {
	names := settings.TieredTopics(image)
	if len(names) == 0 {
		return nil
	}
	cut, err := ds.cutTiered(image, names)
	if err != nil {
		return err
	}
	warning := ""
	if len(cut) > 0 {
		warning = fmt.Sprintf("\nbefore Kafka starts on this directory again: an earlier version of Tidemark has cut "+
			"the leader epochs of %s, so Kafka will delete the older records in remote storage. Restore the files "+
			"from a backup, or from the newest segment in remote storage, which has a copy", human.List(cut))
	}
	return ds.Refuse("these topics have tiered storage (%s=true), which is not supported: %s. Some of their records "+
		"are in remote storage, and Tidemark's retention would make Kafka delete them. Keep using Kafka, or use "+
		"Kafka to copy the records to topics without tiered storage and then delete the tiered topics%s",
		settings.TieredKey, human.List(names), warning)
}

// cutTiered returns the leader epoch files of tiered partitions that have lost their older epochs: Tidemark ran last,
// and the first epoch begins no earlier than the first local segment.
func (ds *Dirs) cutTiered(image *metadata.Image, topics []string) ([]string, error) {
	if !ds.ranLast(image) {
		return nil, nil
	}
	folders, err := ds.logs.Folders()
	if err != nil {
		return nil, err
	}
	var cut []string
	for _, f := range folders {
		if f.Err != nil || !slices.Contains(topics, f.Partition.Topic) {
			continue
		}
		name := filepath.Join(f.Path, checkpoint.LeaderEpochFile)
		epochs, err := checkpoint.OpenLeaderEpochs(ds.fs, name)
		if err != nil {
			continue // Kafka will report the broken file
		}
		log, err := commitlog.OpenReader(commitlog.Options{FS: ds.fs, Dir: f.Path, Topic: f.Partition.Topic,
			Partition: f.Partition.Partition, Config: commitlog.DefaultConfig()})
		if err != nil {
			return nil, err
		}
		first, known := epochs.Earliest()
		if base := log.FirstBaseOffset(); base > 0 && known && first.StartOffset >= base {
			cut = append(cut, name)
		}
		if err := log.Close(); err != nil {
			return nil, err
		}
	}
	return cut, nil
}
