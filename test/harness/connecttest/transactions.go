package connecttest

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
)

// SendOffset sends a group's offset for partition 0 in a transaction, and returns the function that commits it.
func SendOffset(t *testing.T, client *kgo.Client, groupID, topic string, offset int64) (commit func()) {
	t.Helper()
	ctx, id := t.Context(), "sends-offsets"
	var p *kmsg.InitProducerIDResponse
	eventually.NoError(t, func() (err error) {
		p, err = (&kmsg.InitProducerIDRequest{TransactionalID: &id, TransactionTimeoutMillis: 600_000, ProducerID: -1,
			ProducerEpoch: -1}).RequestWith(ctx, client)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(p.ErrorCode)
	})
	added := must.Value((&kmsg.AddOffsetsToTxnRequest{TransactionalID: id, ProducerID: p.ProducerID,
		ProducerEpoch: p.ProducerEpoch, Group: groupID}).RequestWith(ctx, client))
	sent := must.Value((&kmsg.TxnOffsetCommitRequest{TransactionalID: id, ProducerID: p.ProducerID,
		ProducerEpoch: p.ProducerEpoch, Group: groupID, Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset}}}},
	}).RequestWith(ctx, client))
	must.Succeed(t, kerr.ErrorForCode(added.ErrorCode), kerr.ErrorForCode(sent.Topics[0].Partitions[0].ErrorCode))
	return func() {
		ended := must.Value((&kmsg.EndTxnRequest{TransactionalID: id, ProducerID: p.ProducerID,
			ProducerEpoch: p.ProducerEpoch, Commit: true}).RequestWith(ctx, client))
		must.Succeed(t, kerr.ErrorForCode(ended.ErrorCode))
	}
}
