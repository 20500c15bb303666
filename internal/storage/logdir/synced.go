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
	// See Manager.Survivors.
	Logs        []LogFiles `json:"logs,omitempty"`
	MetaChanged int64      `json:"metaChanged,omitempty"`
}

// SaveSyncedReplicas stores, in every log directory, the replicas that sync each append, and the files of its
// logs that were in sync. An outdated list must not remain, so the file is removed if it cannot be written.
func (m *Manager) SaveSyncedReplicas(brokerEpoch int64, replicas []kafka.TopicIDPartition, logs ...LogFiles) {
	content := syncedReplicas{BrokerEpoch: brokerEpoch, Partitions: map[string][]int32{}}
	for _, r := range replicas {
		topic := r.TopicID.String()
		content.Partitions[topic] = append(content.Partitions[topic], r.Partition)
	}
	for _, partitions := range content.Partitions {
		slices.Sort(partitions)
	}
	m.eachOnline(func(d *directory) error {
		own := content
		own.Logs = slices.DeleteFunc(slices.Clone(logs), func(f LogFiles) bool { return f.logDir != d })
		own.MetaChanged = d.metaChanged()
		text, err := json.Marshal(own)
		if err == nil && len(replicas)+len(own.Logs) > 0 &&
			vfs.WriteFileAtomic(d.fs, d.file(layout.SyncedReplicasFile), text) == nil && !m.failed(d) {
			return nil
		}
		if err := d.removeSyncedReplicas(); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return d.fs.SyncDir(d.path)
	})
}

func (d *directory) removeSyncedReplicas() error {
	return d.fs.Remove(d.file(layout.SyncedReplicasFile))
}

func (d *directory) readSyncedReplicas(brokerEpoch int64) (content syncedReplicas, valid bool) {
	text, err := vfs.ReadFile(d.fs, d.file(layout.SyncedReplicasFile))
	valid = err == nil && json.Unmarshal(text, &content) == nil && content.BrokerEpoch == brokerEpoch
	return content, valid
}

// SyncedReplicas returns the replicas that all online log directories list for a broker epoch.
func (m *Manager) SyncedReplicas(brokerEpoch int64) (replicas []kafka.TopicIDPartition) {
	online := slices.DeleteFunc(slices.Clone(m.allDirs()), m.failed)
	listed := map[kafka.TopicIDPartition]int{}
	for _, d := range online {
		content, valid := d.readSyncedReplicas(brokerEpoch)
		if !valid {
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
