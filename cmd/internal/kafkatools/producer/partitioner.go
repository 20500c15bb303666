package producer

import "github.com/twmb/franz-go/pkg/kgo"

// noPartition marks a record that the library has not assigned to a partition yet.
const noPartition = -1

// resendPartitioner sends a record again to the partition that it had before, as Kafka's producer does. In another
// partition, it could follow records that came later in the input.
type resendPartitioner struct{ kgo.Partitioner }

// ForTopic implements kgo.Partitioner.
func (p resendPartitioner) ForTopic(topic string) kgo.TopicPartitioner {
	return resendTopicPartitioner{p.Partitioner.ForTopic(topic)}
}

type resendTopicPartitioner struct{ kgo.TopicPartitioner }

// RequiresConsistency implements kgo.TopicPartitioner. If it is true, n counts the offline partitions too.
func (p resendTopicPartitioner) RequiresConsistency(r *kgo.Record) bool {
	return r.Partition != noPartition || p.TopicPartitioner.RequiresConsistency(r)
}

// PartitionByBackup implements kgo.TopicBackupPartitioner. The topic may have been created again with other partitions,
// so a key decides anew.
func (p resendTopicPartitioner) PartitionByBackup(r *kgo.Record, n int, backup kgo.TopicBackupIter) int {
	if r.Partition != noPartition && int(r.Partition) < n && !p.TopicPartitioner.RequiresConsistency(r) {
		return int(r.Partition)
	}
	if adaptive, ok := p.TopicPartitioner.(kgo.TopicBackupPartitioner); ok {
		return adaptive.PartitionByBackup(r, n, backup)
	}
	return p.Partition(r, n)
}
