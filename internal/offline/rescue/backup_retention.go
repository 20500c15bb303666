package rescue

import (
	"errors"
	"fmt"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/backup"
	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/targetconfig"
	"tidemark/internal/storage/format/batchlog"
)

// severalNodes reports whether other nodes are restored too. They must all come to the same result.
func (r *backupRestore) severalNodes() bool {
	_, isBroker := r.Brokers[r.NodeID]
	return len(r.Brokers) > 1 || !isBroker || len(r.Controllers) > 1 ||
		len(r.Controllers) == 1 && r.Controllers[0] != r.NodeID
}

// chooseTime sets the time for which the restore plans. The nodes of a cluster are not restored at the same instant, so
// for them the age of the point is rounded up to whole days.
func (r *backupRestore) chooseTime() error {
	const day = 24 * time.Hour
	if r.RestoreTimeMs != nil {
		r.now = time.UnixMilli(*r.RestoreTimeMs)
	}
	if r.severalNodes() {
		point := time.UnixMilli(r.point.TimeMs)
		r.now = point.Add(max(r.now.Sub(point), 0).Truncate(day) + day)
	}
	return nil
}

// keepOldRecords turns off the retention limits with which the new brokers would delete records at once. The properties
// of one node must not affect the result in a cluster, so there it fails if they need more.
func (r *backupRestore) keepOldRecords(t *backupTopic, logs []backup.Log) error {
	if kafka.IsInternalTopic(t.Name) {
		return nil
	}
	topic := targetconfig.Topic{Configs: effectiveConfigs(r.server, t.configs), Now: r.now,
		Source: targetconfig.Source{Configs: effectiveConfigs(r.defaults, t.Configs), StoppedAt: r.Clock()}}
	var records targetconfig.Records
	for _, l := range logs {
		records.Merge(startOf(l))
	}
	if len(topic.ToKeep(records)) > 0 && !r.severalNodes() { // the last records may show that this is normal operation
		records = targetconfig.Records{}
		for _, l := range logs {
			partition := startOf(l)
			addBatches(&partition, l.From(l.End-1), func() bool { return false })
			records.Merge(partition)
		}
	}
	common := topic
	if r.severalNodes() {
		common.Configs = effectiveConfigs(r.defaults, t.configs)
	}
	r.keepRecords(t.Name, common.ToKeep(records), r.Configs).ApplyTo(t.configs)
	topic.Configs = effectiveConfigs(r.server, t.configs)
	if more, _ := KeepRecords(t.Name, topic.ToKeep(records), r.Configs, ""); len(more) > 0 {
		return r.failUnlessDryRun("expired", fmt.Errorf("in topic %s, this node's default of %s: restore every node with "+
			"--set %s=%s", t.Name, more.Harms(), more[0].Key, more[0].New))
	}
	return r.ctx.Err()
}

// startOf describes a partition by its size and its first records.
func startOf(l backup.Log) targetconfig.Records {
	records := targetconfig.Records{PartitionBytes: l.Bytes}
	addBatches(&records, l, func() bool { return records.HasTimestamps() })
	return records
}

// addBatches ignores errors, because each node reports those of its own partitions when it verifies them.
func addBatches(records *targetconfig.Records, l backup.Log, done func() bool) {
	_ = l.Read(func(batches []byte) error {
		for b, err := range batchlog.Split(batches) {
			if err != nil || done() {
				return errors.Join(err, scan.ErrStop)
			}
			if !b.Header.IsControl() {
				records.AddTimestamp(b.Header.MaxTimestamp)
			}
		}
		return nil
	})
}
