package broker

import (
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// noteLastRun takes the epoch of the broker's last run from an image. Call it before the broker registers.
func (d *disks) noteLastRun(image *metadata.Image) {
	if self := image.Broker(d.base.config().NodeID); self != nil {
		d.lastEpoch = self.Epoch
	}
}

// recordSyncedLogs stores in the log directories which logs sync each append.
func (d *disks) recordSyncedLogs(image *metadata.Image) {
	id := d.base.config().NodeID
	self := image.Broker(id)
	if self == nil || self.Epoch == d.lastEpoch { // until it has registered again, a crashed broker can still be in an ISR
		return
	}
	d.Logs().RecordSyncedLogs(self.Epoch, func(tp kafka.TopicPartition) bool {
		topic := image.Topic(tp.Topic)
		if topic == nil {
			return false
		}
		p := topic.Partition(tp.Partition)
		return p != nil && p.Leader != metadata.NoLeader && slices.Contains(p.ISR, id)
	})
}
