package logdir

import (
	"log/slog"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/integrity/dataloss"
)

// Kafka's checkpoint files have no checksums, so a value can be wrong although the file is well-formed. A broker in a
// cluster corrects such values from the batches and the other replicas. If its files disagree about the log start
// offset, consumers of the offsets in question get a retriable error until another replica confirms where the log
// starts. If no follower returns within replica.lag.time.max.ms, or if the files are lost, deleted records can
// reappear.

// readCheckpoints reads and removes the clean shutdown marker, and reads the checkpoint files. It keeps the usable
// lines of a malformed file, whereas Kafka takes the directory offline.
func (m *Manager) readCheckpoints(d *directory) (err error) {
	if d.clean, err = checkpoint.TakeCleanShutdown(d.fs, d.path); err != nil {
		return err
	}
	d.localStarts = dataloss.ReadLocalStarts(d.fs, d.path, d.clean)
	d.syncedLogs.read(d, m.opts.LastBrokerEpoch)
	d.startOffsetsLost = d.hasLostStartOffsets()
	for name, into := range map[string]*checkpoint.Offsets{checkpoint.RecoveryPointFile: &d.recoveryPoints,
		checkpoint.LogStartOffsetFile: &d.startOffsets, checkpoint.HighWatermarkFile: &d.highWatermarks} {
		var kept string // the new name of a malformed file
		if *into, kept, err = checkpoint.RepairOffsets(d.fs, d.file(name), d.endOf); err != nil {
			return err
		}
		if kept != "" {
			d.recoveryPointsLost = d.recoveryPointsLost || name == checkpoint.RecoveryPointFile
			m.opts.Logger.Warn("checkpoint file was malformed and has been rewritten with its usable lines", "file",
				d.file(name), "lines", len(*into), "kept", kept)
		}
	}
	d.saved = savedCheckpoints{
		recoveryPoints: offsetsFile{fs: d.fs, name: d.file(checkpoint.RecoveryPointFile), entries: d.recoveryPoints},
		startOffsets:   offsetsFile{fs: d.fs, name: d.file(checkpoint.LogStartOffsetFile), entries: d.startOffsets},
		highWatermarks: offsetsFile{fs: d.fs, name: d.file(checkpoint.HighWatermarkFile), entries: d.highWatermarks},
	}
	return nil
}

// endOf reads a partition's log end offset from its files, without opening the log.
func (d *directory) endOf(tp kafka.TopicPartition) (int64, bool) {
	_, end, err := commitlog.EachSegment(commitlog.Options{FS: d.fs, Dir: d.file(tp.String()), Topic: tp.Topic,
		Partition: tp.Partition, Config: commitlog.DefaultConfig()}, func(commitlog.SegmentInfo) error { return nil })
	return end, err == nil
}

// readCheckpointsLeniently is the read-only variant of readCheckpoints. It ignores files that it cannot read.
func (d *directory) readCheckpointsLeniently(logger *slog.Logger) {
	var err error
	if d.clean, err = checkpoint.TakeCleanShutdown(d.fs, d.path); err != nil {
		logger.Warn("clean shutdown marker cannot be read: logs are recovered in memory", "dir", d.path, "error", err)
	}
	for name, offsets := range map[string]*checkpoint.Offsets{checkpoint.RecoveryPointFile: &d.recoveryPoints,
		checkpoint.LogStartOffsetFile: &d.startOffsets, checkpoint.HighWatermarkFile: &d.highWatermarks} {
		if *offsets, err = checkpoint.ReadOffsets(d.fs, d.file(name)); err != nil {
			d.recoveryPointsLost = d.recoveryPointsLost || name == checkpoint.RecoveryPointFile
			logger.Warn("checkpoint cannot be read and is ignored", "error", err)
		}
	}
}
