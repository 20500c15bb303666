package inspect

import (
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/target"
	"tidemark/vfs"
)

// TransactionalIDs returns the transactional ids by producer id, as far as the partitions of __transaction_state among
// the targets can be read.
func TransactionalIDs(fsys vfs.FS, targets []target.Target) map[int64]string {
	ids := map[int64]string{}
	for _, t := range targets {
		if t.Topic == kafka.TransactionsTopic {
			_ = EachTransactionState(fsys, t, func(id string, v txn.Value) { ids[v.ID] = id })
		}
	}
	return ids
}
