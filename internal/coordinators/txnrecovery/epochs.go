package txnrecovery

import (
	"context"

	"tidemark/internal/cluster/noderpc"
	"tidemark/internal/coordinators/txn"
)

const askEpochs noderpc.Kind[[]int64, []producerEpochs] = "txn-epochs"

// producerEpochs holds one broker's part of a txn.EpochCheck.
type producerEpochs struct {
	ProducerID       int64
	Highest, Written int16
}

type epochReplies = map[int32]noderpc.Reply[[]producerEpochs]

// Epochs looks up the epochs of producers in all partitions of the cluster.
type Epochs struct {
	node    Node
	lookups batcher[int64, epochReplies]
}

// NewEpochs returns a broker's Epochs.
func NewEpochs(n Node) *Epochs {
	e := &Epochs{node: n}
	e.lookups.run = func(ids []int64) epochReplies { return askBrokers(n, askEpochs, ids) }
	return e
}

// Check looks up a producer id. It does not block.
func (e *Epochs) Check(producerID int64, done func(txn.EpochCheck)) {
	e.lookups.add([]int64{producerID}, func(replies epochReplies) {
		c := txn.EpochCheck{ProducerID: producerID, Highest: txn.NoProducerEpoch, Written: txn.NoProducerEpoch,
			Complete: true}
		for b := range e.node.Image().Brokers() {
			reply, asked := replies[b.ID]
			c.Complete = c.Complete && asked && (reply.Err == nil || unsupported(reply.Err))
			for _, found := range reply.Response {
				if found.ProducerID == producerID {
					c.Highest, c.Written = max(c.Highest, found.Highest), max(c.Written, found.Written)
				}
			}
		}
		done(c)
	})
}

func (e *Epochs) serve(_ context.Context, producerIDs []int64) ([]producerEpochs, error) {
	all := make([]producerEpochs, len(producerIDs))
	for i, id := range producerIDs {
		all[i] = producerEpochs{id, txn.NoProducerEpoch, txn.NoProducerEpoch}
	}
	for _, p := range e.node.Replicas().Partitions() {
		log, err := p.Log()
		if err != nil || log == nil {
			continue
		}
		for i, id := range producerIDs {
			if entry, known := log.Producer(id); known {
				written := entry.ProducerEpoch
				if _, hasRecords := entry.LastBatch(); !hasRecords {
					written-- // a marker has raised the epoch
				}
				all[i] = producerEpochs{id, max(all[i].Highest, entry.ProducerEpoch), max(all[i].Written, written)}
			}
		}
	}
	return all, nil
}
