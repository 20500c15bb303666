package logsearch

import (
	"context"
	"slices"

	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/producerstate"
)

// LacksTransactions reports whether a partition is written without transactions, judging by its known producers and its
// oldest local batch. It is false if the partition has neither.
func LacksTransactions(ctx context.Context, log *commitlog.Reader, producers []producerstate.Entry) bool {
	if slices.ContainsFunc(producers, func(e producerstate.Entry) bool {
		return e.CoordinatorEpoch >= 0 || e.CurrentTxnFirstOffset >= 0
	}) {
		return false
	}
	local := commitlog.Span{From: max(log.StartOffset(), log.LocalStartOffset()), To: log.EndOffset(), SkipDeleted: true}
	for b, err := range log.Batches(ctx, local) {
		return err == nil && !b.IsTransactional()
	}
	return len(producers) > 0
}
