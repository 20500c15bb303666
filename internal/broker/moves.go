package broker

import (
	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/logdir"
)

// holdPartition implements logdir.Hold.
func (b *Broker) holdPartition(tp kafka.TopicPartition, work func(logdir.Record) error) error {
	if b.member != nil && b.ready.Load() {
		return b.holdAsMember(tp, work)
	}
	q, writable := b.quorum.(*quorum.Quorum)
	if !writable || !b.ready.Load() {
		return commitlog.ErrClosed
	}
	b.assigning.Lock()
	defer b.assigning.Unlock()
	return q.Hold(func(submit func(controller.Command) (any, error)) error {
		p, err := b.replicas.Partition(tp.Topic, tp.Partition)
		if err != nil {
			return commitlog.ErrClosed // it was deleted a moment ago
		}
		record := func(directory kafka.UUID) error {
			result, err := submit(controller.AssignReplicasToDirs{BrokerID: b.config().NodeID, BrokerEpoch: b.epoch,
				Assignments: []controller.DirectoryAssignment{{Directory: directory, TopicID: p.TopicID, Partition: p.ID}}})
			if err != nil {
				b.assignDirectoriesSoon()
				return err
			}
			if refused := result.(controller.AssignReplicasToDirsResult).Errs[0]; refused != nil {
				return refused
			}
			return nil
		}
		return b.replicas.Hold(p, func() error { return work(record) })
	})
}
