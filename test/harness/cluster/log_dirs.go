package cluster

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/test/harness/eventually"
)

// MoveLog moves a broker's replica of partition 0 to its other log directory, and waits until it is served from there.
func (c *Cluster) MoveLog(t testing.TB, topic string, n *Node) {
	t.Helper()
	eventually.NoError(t, func() error { return c.TryMoveLog(t, topic, n) })
}

// TryMoveLog is like MoveLog, but returns the error if the broker refuses the move.
func (c *Cluster) TryMoveLog(t testing.TB, topic string, n *Node) (refusal error) {
	t.Helper()
	admin := kadm.NewClient(c.Client(t))
	defer admin.Close()
	target := n.Dir()
	if strings.HasPrefix(n.SegmentFiles(topic, 0)[0], target+"/") {
		target = n.Dirs()[1]
	}
	Retry(t, "a move to "+target, func(ctx context.Context) error {
		moved, err := admin.AlterBrokerReplicaLogDirs(ctx, n.ID, kadm.AlterReplicaLogDirsReq{target: {topic: {0: {}}}})
		refusal = moved[topic][0].Err
		return err
	})
	if refusal != nil {
		return fmt.Errorf("move %s-0 to %s: %w", topic, target, refusal)
	}
	Retry(t, "the replica in "+target, func(ctx context.Context) error {
		dirs, err := admin.DescribeBrokerLogDirs(ctx, n.ID, nil)
		if got, found := dirs[target].Topics[topic][0]; err == nil && (!found || got.IsFuture) {
			return fmt.Errorf("%+v", got)
		}
		return err
	})
	return nil
}
