package connectcheck

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/survey"
)

// readLogDirs adds the failed log directories of the running brokers to a survey, with their replicas.
func (c *checker) readLogDirs(ctx context.Context, s *survey.Cluster) {
	concurrently(slices.Collect(maps.Keys(c.brokers)), func(id int32) struct{} {
		if n := s.Node(id); n != nil {
			c.addFailedDirs(ctx, n)
		}
		return struct{}{}
	})
}

func (c *checker) addFailedDirs(ctx context.Context, n *survey.Node) {
	dirs, err := c.describeLogDirs(ctx, c.brokers[n.ID])
	var failed []string
	for _, d := range dirs {
		if d.ErrorCode == kerr.KafkaStorageError.Code {
			failed = append(failed, d.Dir)
			n.Disks = append(n.Disks, survey.Disk{Path: d.Dir, Offline: kerr.KafkaStorageError.Message})
		}
	}
	reason := "the log directory " + listOf(failed) + " has failed"
	if err != nil {
		reason = "the replica is offline although the broker is running, so a log directory has probably failed"
		c.notChecked("failed log directories; %v", err)
	}
	// A failed directory does not list its replicas, but the metadata marks them as offline.
	for _, tp := range c.cluster.offline[n.ID] {
		if len(failed) > 0 || err != nil && c.cluster.partitions[tp].Leader == metadata.NoLeader {
			n.Unusable = append(n.Unusable, survey.Partition{TopicPartition: tp, Offline: reason})
		}
	}
}

func (c *checker) describeLogDirs(ctx context.Context, conn *connection) ([]kmsg.DescribeLogDirsResponseDir, error) {
	if !allows(c.cluster.operations, kmsg.ACLOperationDescribe) {
		return nil, errors.New("that needs Describe on the cluster")
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout) // a disk may hang
	defer cancel()
	withoutReplicas := &kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{}}
	r, err := send[*kmsg.DescribeLogDirsResponse](ctx, conn, withoutReplicas)
	if err != nil {
		return nil, err
	}
	return r.Dirs, kerr.ErrorForCode(r.ErrorCode)
}
