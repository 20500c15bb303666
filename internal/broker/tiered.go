package broker

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"tidemark/internal/checkpoint"
	"tidemark/internal/commitlog"
	"tidemark/internal/metadata"
)

const tieredKey = "remote.storage.enable"

// tieredTopics names the topics with tiered storage, in order. The raw value decides: a topic whose other configs are
// not usable here has records in remote storage all the same.
func tieredTopics(image *metadata.Image) []string {
	var names []string
	for topic := range image.Topics() {
		value, set := image.Config(metadata.TopicConfigs(topic.Name)).Map()[tieredKey]
		if set && strings.EqualFold(strings.TrimSpace(value), "true") {
			names = append(names, topic.Name)
		}
	}
	return names
}

// refuseTiered refuses a directory with tiered topics. Kafka finds what it keeps of them in remote storage by the
// leader epochs in the partition's folder: retention here would cut those, and Kafka would then delete the remote
// records.
func (b *Broker) refuseTiered(image *metadata.Image) error {
	names := tieredTopics(image)
	if len(names) == 0 {
		return nil
	}
	cut, err := b.cutTiered(image, names)
	if err != nil {
		return err
	}
	warning := ""
	if len(cut) > 0 {
		warning = fmt.Sprintf("\nbefore Kafka starts on this directory again: an earlier version of this program has cut "+
			"the leader epochs of %s, and Kafka will delete the records in remote storage that are older: put back the files "+
			"from a backup, or from the newest segment in remote storage, which has a copy", list(cut))
	}
	return b.refuse("these topics have tiered storage (%s=true), which is not built: %s. A part of their records is in "+
		"remote storage, and retention here would make Kafka delete it there. Go on with Kafka; or copy the topics to "+
		"others without tiered storage, with Kafka, and delete them%s", tieredKey, list(names), warning)
}

// cutTiered lists the leader epochs of tiered partitions that begin with the first segment on this disk, in a directory
// that this program has led last: older ones were cut.
func (b *Broker) cutTiered(image *metadata.Image, topics []string) ([]string, error) {
	last := image.Broker(b.config().NodeID)
	if last == nil || !isOwnIncarnation(last.IncarnationID) {
		return nil, nil
	}
	folders, err := b.dirs.Folders()
	if err != nil {
		return nil, err
	}
	var cut []string
	for _, f := range folders {
		if f.Err != nil || !slices.Contains(topics, f.Partition.Topic) {
			continue
		}
		name := filepath.Join(f.Path, checkpoint.LeaderEpochFile)
		epochs, err := checkpoint.OpenLeaderEpochs(b.opts.FS, name)
		if err != nil {
			continue // Kafka says what is wrong with it
		}
		log, err := commitlog.OpenTolerant(commitlog.Options{FS: b.opts.FS, Dir: f.Path, Topic: f.Partition.Topic,
			Partition: f.Partition.Partition, Config: commitlog.DefaultConfig()})
		if err != nil {
			return nil, err
		}
		first, known := epochs.Earliest()
		if base := log.FirstBaseOffset(); base > 0 && known && first.StartOffset >= base {
			cut = append(cut, name)
		}
		if err := log.Abandon(); err != nil {
			return nil, err
		}
	}
	return cut, nil
}

// list names the first of many.
func list(names []string) string {
	named := names[:min(len(names), maxNoted)]
	return strings.Join(named, ", ") + andMore(len(names)-len(named))
}
