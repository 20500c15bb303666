//go:build oracle

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/layout"
)

// Quorum is the state of the quorum, as the active controller reports it.
type Quorum = kmsg.DescribeQuorumResponseTopicPartition

// ActiveController returns the leader of the quorum.
func (c *Cluster) ActiveController(t testing.TB) *Node {
	t.Helper()
	leader, _ := c.Quorum(t)
	return leader
}

// Quorum waits for an active controller that knows its high watermark, and returns it with its report.
func (c *Cluster) Quorum(t testing.TB) (leader *Node, q Quorum) {
	t.Helper()
	retry(t, "an active controller", func(ctx context.Context) (err error) {
		if leader, q, err = c.findActive(ctx); err == nil && q.HighWatermark < 0 {
			return fmt.Errorf("%v has not committed a record yet", leader)
		}
		return err
	})
	return leader, q
}

func (c *Cluster) findActive(ctx context.Context) (*Node, Quorum, error) {
	refusals := errors.New("no controller leads")
	for _, n := range c.Controllers {
		if !n.awake() {
			continue
		}
		q, err := n.describeQuorum(ctx)
		if err == nil {
			return n, q, nil
		}
		refusals = errors.Join(refusals, fmt.Errorf("%v: %w", n, err))
	}
	return nil, Quorum{}, refusals
}

// describeQuorum asks the node's own controller, so it succeeds only if that is the active one.
func (n *Node) describeQuorum(ctx context.Context) (Quorum, error) {
	return describeQuorum(ctx, n.ControllerConn)
}

func describeQuorum(ctx context.Context, controller kmsg.Requestor) (Quorum, error) {
	req := kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: kafka.MetadataTopic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}}
	resp, err := req.RequestWith(ctx, controller)
	if err != nil {
		return Quorum{}, err
	}
	if len(resp.Topics) != 1 {
		return Quorum{}, cmp.Or(kerr.ErrorForCode(resp.ErrorCode), errors.New("the answer is empty"))
	}
	q := resp.Topics[0].Partitions[0]
	return q, kerr.ErrorForCode(q.ErrorCode)
}

// AwaitVoters waits until every running controller has the records that are committed now, and may vote.
func (c *Cluster) AwaitVoters(t testing.TB) {
	t.Helper()
	c.recordMetadata(t)
	for _, n := range c.Controllers {
		if n.awake() {
			retry(t, "the vote of "+n.String(), func(context.Context) error {
				_, err := os.Stat(n.metadataFile("quorum-state"))
				return err
			})
		}
	}
}

func (n *Node) metadataFile(name string) string {
	return filepath.Join(cmp.Or(n.Settings["metadata.log.dir"], n.Dir), layout.MetadataFolder, name)
}

// reign says that a controller was the active one in an epoch.
type reign struct{ epoch, controller int32 }

// watchControllers asks each controller again and again whether it is active.
func (w *Load) watchControllers() {
	for _, n := range w.cluster.Controllers {
		conn, id := w.cluster.security.dialer().To(n.ControllerAddr, 2*time.Second), n.ID
		w.repeat(fmt.Sprint("watcher-", id), 200*time.Millisecond, func() error {
			if q, err := describeQuorum(w.ctx, conn); err == nil {
				w.locked(func() { w.reigns[reign{q.LeaderEpoch, id}] = true })
			}
			return nil
		}, conn.Close)
	}
}
