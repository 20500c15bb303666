package rescue

import (
	"slices"
	"strconv"

	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/verifybucket"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/state"
)

// remoteMetadataTopicRecords returns the records that create the remote log metadata topic in one directory.
func remoteMetadataTopicRecords(id kafka.UUID, m config.RemoteMetadataTopic, d *logDir, level int16) []metadata.Record {
	records := []metadata.Record{{Body: &metadata.TopicRecord{Name: tier.MetadataTopic, TopicID: id}}}
	records = append(records, configRecords(metadata.TopicConfigs(tier.MetadataTopic), map[string]string{
		"cleanup.policy": "delete", "remote.storage.enable": "false", "min.insync.replicas": "1",
		"retention.ms": strconv.FormatInt(m.RetentionMs, 10), "retention.bytes": "-1",
	})...)
	for number := range m.Partitions {
		records = append(records, soleReplica(new(metadata.Partition), d.meta.NodeID, d).Record(id, number, level))
	}
	return records
}

// appendRemoteMetadata appends records to a partition of the remote log metadata topic, and notes its new checkpoints
// in memory. It creates the directory if that is missing.
func (p *planRunner) appendRemoteMetadata(f *partitionDir, epoch int32, records []state.Record) error {
	if err := p.makePartitionDir(f.path); err != nil {
		return err
	}
	o := p.logOptions(f, nil, f.checkpointed(checkpoint.RecoveryPointFile))
	err := withLog(o, func(log *commitlog.Log) error {
		for some := range slices.Chunk(records, verifybucket.RecordsPerBatch) {
			next := nextBatch(log)
			next.LeaderEpoch = max(next.LeaderEpoch, epoch)
			batch, err := verifybucket.MetadataBatch(next, p.Clock().UnixMilli(), some)
			if err == nil {
				_, err = log.AppendAsFollower(batch)
			}
			if err != nil {
				return err
			}
		}
		f.dir.setCheckpoints(f.key(), log, log.StartOffset())
		return nil
	})
	if err != nil {
		return err
	}
	return p.FS.SyncDir(f.dir.path)
}
