package logdir

import (
	"encoding/json"
	"errors"
	"io/fs"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/layout"
	"tidemark/vfs"
)

// syncedReplicas is the content of layout.SyncedReplicasFile. Kafka and older releases do not update the file, so it
// describes only the run with its broker epoch.
type syncedReplicas struct {
	BrokerEpoch int64              `json:"brokerEpoch"`
	Partitions  map[string][]int32 `json:"partitions"` // by topic id
}

// SaveSyncedReplicas stores, in every log directory, the replicas that sync each append. An outdated list must not
// remain, so the file is removed if it cannot be written.
func (m *Manager) SaveSyncedReplicas(brokerEpoch int64, replicas []kafka.TopicIDPartition) {
	content := syncedReplicas{brokerEpoch, map[string][]int32{}}
	for _, r := range replicas {
		topic := r.TopicID.String()
		content.Partitions[topic] = append(content.Partitions[topic], r.Partition)
	}
	for _, partitions := range content.Partitions {
		slices.Sort(partitions)
	}
	text, err := json.Marshal(content)
	m.eachOnline(func(d *directory) error {
		name := d.file(layout.SyncedReplicasFile)
		if err == nil && len(replicas) > 0 && vfs.WriteFileAtomic(d.fs, name, text) == nil {
			return nil
		}
		if err := d.fs.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return d.fs.SyncDir(d.path)
	})
}

// SyncedReplicas returns the replicas that all online log directories list for a broker epoch.
func (m *Manager) SyncedReplicas(brokerEpoch int64) (replicas []kafka.TopicIDPartition) {
	online := slices.DeleteFunc(slices.Clone(m.allDirs()), m.failed)
	listed := map[kafka.TopicIDPartition]int{}
	for _, d := range online {
		var content syncedReplicas
		text, err := vfs.ReadFile(d.fs, d.file(layout.SyncedReplicasFile))
		if err != nil || json.Unmarshal(text, &content) != nil || content.BrokerEpoch != brokerEpoch {
			return nil
		}
		for topic, partitions := range content.Partitions {
			id, err := kafka.ParseUUID(topic)
			if err != nil {
				return nil
			}
			for _, partition := range partitions {
				r := kafka.TopicIDPartition{TopicID: id, Partition: partition}
				if listed[r]++; listed[r] == len(online) {
					replicas = append(replicas, r)
				}
			}
		}
	}
	return replicas
}
