package active

import (
	"context"
	"errors"
	"testing"

	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

func TestRecoveryOfBrokersThatCannotReport(t *testing.T) {
	const never, want = 60, 5
	for _, failure := range []error{errors.ErrUnsupported, context.DeadlineExceeded} {
		n := newNode(t, vfs.NewMem())
		n.opts.DescribeLogs = func(context.Context, int32, LogsRequest) (LogsResponse, error) {
			return LogsResponse{}, failure
		}
		start := func(incarnation byte) {
			for _, id := range []int32{2, 3} {
				r := incarnationOf(id, incarnation)
				r.IncarnationID = metadata.TidemarkIncarnation(r.IncarnationID)
				must.Succeed(t, n.submit(r))
			}
			n.pass(1, 2, 3)
		}
		start(1)
		create := creation("a", 2)
		create.Topics[0].Partitions = 1001 // one more than a round elects
		must.Succeed(t, n.submit(create))
		n.pass(10)
		start(2)
		seconds := 0
		for ; seconds < never && n.RecoverPartitions(t.Context()) == 0; seconds++ {
			n.pass(1, 2, 3)
		}
		if p := n.Image().Topic("a").Partition(0); seconds != want || p.Leader != 3 {
			t.Errorf("%v: %+v after %d s, want the last leader after %d s", failure, p, seconds, want)
		}
		if elected := n.RecoverPartitions(t.Context()); elected != 1 {
			t.Errorf("%v: the next round elected %d leaders, want the remaining one without another wait", failure, elected)
		}
	}
}
