package cleaner

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/test/harness/must"
)

func TestBackfillDoesNotWaitForTheSourceOfARepair(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	w, peer := newReplica(t, uncompacted(), 1, rng), newReplica(t, uncompacted(), 1, rng)
	w.corruptBatches(between(0, 1))
	asked := make(chan struct{})
	var repair sync.WaitGroup
	repair.Go(func() {
		_ = w.repair(selfheal.Source{Fetch: func(ctx context.Context, _ int64) ([]byte, error) {
			close(asked)
			<-ctx.Done()
			return nil, ctx.Err()
		}})
	})
	<-asked
	v := must.Value(w.log.Snapshot(logview.None))
	b := w.log.Restorer().Backfill(v, 0, v.NextOffset(0))
	for complete := false; !complete; {
		complete = must.Value(b.Add(must.Value(peer.source().Fetch(t.Context(), b.Offset())), 99, v.End))
	}
	must.Succeed(t, w.c.CommitBackfill(t.Context(), testName, w.log, b))
	repair.Wait()
	w.wantSameState("after the backfill", peer)
}
