package rescue

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/human"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
)

// changeLog recovers a log from a recovery point, runs the change callback on it, and closes it cleanly. The configs
// are the topic's overrides.
func (p *planRunner) changeLog(f *partitionDir, configs map[string]string, point int64,
	change func(*commitlog.Log) error) error {
	return withLog(p.logOptions(f, configs, point), change)
}

func (p *planRunner) logOptions(f *partitionDir, configs map[string]string, point int64) commitlog.Options {
	o := commitlog.Options{
		FS: p.FS, Dir: f.path, Topic: f.Topic, Partition: f.Partition, TopicID: f.id, Config: p.logConfig(configs),
		Clock: p.Clock, LastRun: recovery.LastRun{RecoveryPoint: point, KeepIntact: true},
	}
	if f.Topic == kafka.MetadataTopic {
		o.Kind = recovery.MetadataLog
	}
	return o
}

func withLog(o commitlog.Options, change func(*commitlog.Log) error) error {
	log, err := commitlog.Open(o)
	if err != nil {
		return err
	}
	if err := change(log); err != nil {
		return errors.Join(err, log.Abandon())
	}
	return log.Close()
}

func (p *planRunner) logConfig(configs map[string]string) commitlog.Config {
	c, _ := p.Settings.TopicWith(configs)
	// Flush every write. Otherwise a power loss could keep a later write and lose an earlier one, which recovery would
	// mistake for corruption.
	c.Preallocate = false
	c.FlushMessages = 1
	return c
}

func topicConfigs(image *metadata.Image, topic string) map[string]string {
	return image.Config(metadata.TopicConfigs(topic)).Map()
}

// makePartitionDir creates a directory if needed. It fails if the path leads to the directory of another topic.
func (p *planRunner) makePartitionDir(path string) error {
	if _, err := p.FS.Stat(path); err != nil {
		return p.FS.MkdirAll(path, 0o755)
	}
	entries, err := p.FS.ReadDir(filepath.Dir(path))
	if err != nil || slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == filepath.Base(path) }) {
		return err
	}
	return fmt.Errorf("%s collides with another topic: %w; use a case-sensitive one", path, layout.ErrCaseCollision)
}

// createEmpty creates the directory of a partition whose records are lost.
func (p *planRunner) createEmpty(f *partitionDir) error {
	if err := p.makePartitionDir(f.path); err != nil {
		return err
	}
	if err := p.changeLog(f, nil, 0, func(*commitlog.Log) error { return nil }); err != nil {
		return err
	}
	return p.FS.SyncDir(f.dir.path)
}

// rename gives a partition directory another path in its log directory, durably.
func (p *planRunner) rename(f *partitionDir, path string) error {
	if f.path != path {
		if err := p.FS.Rename(f.path, path); err != nil {
			return err
		}
	}
	return p.FS.SyncDir(f.dir.path)
}

// nextBatch returns the options of a batch that continues a log.
func nextBatch(log *commitlog.Log) record.BuilderOptions {
	o := record.DefaultBuilderOptions()
	epoch, _ := log.LatestEpoch()
	o.BaseOffset = log.EndOffset()
	o.LeaderEpoch = max(epoch, 0)
	return o
}

// maxMetadataBatch is the size of the largest batch that a controller reads.
const maxMetadataBatch = 8 << 20

// appendMetadata appends records to a metadata log. They form one batch, so they take effect together or not at all.
func (p *planRunner) appendMetadata(log *commitlog.Log, epoch int32, records []metadata.Record) error {
	if len(records) == 0 {
		return nil
	}
	o := nextBatch(log)
	o.LeaderEpoch = max(o.LeaderEpoch, epoch)
	batch, err := p.metadataBatch(o, records)
	if err == nil {
		_, err = log.AppendAsFollower(batch)
	}
	return err
}

func (p *planRunner) metadataBatch(o record.BuilderOptions, records []metadata.Record) ([]byte, error) {
	b, now := record.NewBuilder(o), p.Clock().UnixMilli()
	for _, r := range records {
		value, err := r.AppendTo(nil)
		if err != nil {
			return nil, err
		}
		if err := b.Append(now, nil, value, nil); err != nil {
			return nil, err
		}
	}
	if b.SizeBytes() > maxMetadataBatch {
		return nil, fmt.Errorf("the change exceeds the %s limit of a metadata batch", human.FormatBytes(maxMetadataBatch))
	}
	return b.Bytes(), nil
}

// planSnapshot plans a snapshot at the end of a metadata log. Kafka 4.3.1 replays everything after the newest snapshot
// in one step. If a topic is created, deleted and recreated within that step, it inherits the old configs, and an
// inherited retention could delete the records that were just restored.
func (p *planRunner) planSnapshot(home *logDir) {
	p.add(step{file: home.metadataDir().path, what: "write a snapshot", do: func() error { return p.snapshot(home) }})
}

func (p *planRunner) snapshot(home *logDir) error {
	stored, err := metalog.ReadOffline(p.FS, home.path)
	if err != nil {
		return err
	}
	return stored.Snapshot(p.Clock())
}

// soleReplica returns the state of a partition that one broker holds and leads, as the successor of old.
func soleReplica(old *metadata.Partition, broker int32, d *logDir) *metadata.Partition {
	return &metadata.Partition{
		Replicas: []int32{broker}, ISR: []int32{broker}, Leader: broker, Directories: []kafka.UUID{d.meta.DirectoryID},
		LeaderEpoch: old.LeaderEpoch + 1, PartitionEpoch: old.PartitionEpoch + 1,
	}
}

// setCheckpoints replaces a partition's entries, in memory, with those of a log that was closed cleanly.
func (d *logDir) setCheckpoints(tp kafka.TopicPartition, log *commitlog.Log, start int64) {
	d.dropCheckpoints(tp)
	end := log.EndOffset()
	d.checkpoints[checkpoint.RecoveryPointFile][tp], d.checkpoints[checkpoint.HighWatermarkFile][tp] = end, end
	if start = min(start, end); start > log.FirstBaseOffset() || log.Tiered() {
		d.checkpoints[checkpoint.LogStartOffsetFile][tp] = start
	}
}

func (d *logDir) hasCheckpoint(tp kafka.TopicPartition) bool {
	return slices.ContainsFunc(checkpointFiles, func(name string) bool {
		_, listed := d.checkpoints[name][tp]
		return listed
	})
}

func (d *logDir) dropCheckpoints(tp kafka.TopicPartition) {
	for _, offsets := range d.checkpoints {
		delete(offsets, tp)
	}
}

func (n *node) dropCheckpoints(tp kafka.TopicPartition) {
	for _, d := range n.dirs {
		d.dropCheckpoints(tp)
	}
}

func (p *planRunner) writeCheckpoints(d *logDir) error {
	for _, name := range checkpointFiles {
		if err := checkpoint.WriteOffsets(p.FS, d.file(name), d.checkpoints[name]); err != nil {
			return err
		}
	}
	return nil
}

// withoutCleanMarker removes a directory's clean shutdown marker while the callback runs, so that the next broker
// recovers the logs if the change is interrupted.
func (p *planRunner) withoutCleanMarker(d *logDir, change func() error) error {
	marker, err := checkpoint.TakeCleanShutdown(p.FS, d.path)
	if err != nil {
		return err
	}
	if err := change(); err != nil || !marker.Found {
		return err
	}
	return checkpoint.WriteCleanShutdown(p.FS, d.path, marker.BrokerEpoch)
}
