package connectcheck

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/kafka"
)

// The results of identify other than a broker id.
const (
	unknownBroker int32 = -1
	anotherBroker int32 = -2 // unknown, but it does not act as the expected one
)

// identify returns the id of the broker on a connection to the seed's cluster. No response has a field for that.
func (c *checker) identify(ctx context.Context, conn *connection, expected int32) int32 {
	id := unknownBroker
	if allows(c.cluster.operations, kmsg.ACLOperationDescribeConfigs) {
		id = identifyByConfig(ctx, conn, expected)
	}
	if id == unknownBroker {
		id = c.identifyByLeadership(ctx, conn, expected)
	}
	if id < 0 && len(conn.metadata.Brokers) == 1 {
		return conn.metadata.Brokers[0].NodeID
	}
	return id
}

// identifyByConfig uses the fact that a broker describes only its own configs, and gives its id when it rejects a
// request for those of another.
func identifyByConfig(ctx context.Context, conn *connection, expected int32) int32 {
	described, _ := describeConfigs(ctx, conn, kmsg.ConfigResourceTypeBroker, []string{strconv.Itoa(int(expected))},
		"broker.id")
	for _, r := range described {
		if r.ErrorCode == 0 {
			return expected
		}
		var id int32
		if _, err := fmt.Sscanf(cli.OrNull(r.ErrorMessage), "Unexpected broker id, expected %d", &id); err == nil {
			return id
		}
	}
	return unknownBroker
}

// identifyByLeadership requests an offset from one partition of each leader, which needs only Describe on the topic.
// Only the leader returns one, and the leader epoch in the request guards against an election in the meantime.
func (c *checker) identifyByLeadership(ctx context.Context, conn *connection, expected int32) int32 {
	var sample []kafka.TopicPartition
	for _, led := range c.cluster.led {
		sample = append(sample, led[0])
	}
	offsets, _ := c.listOffsets(ctx, conn, sample, latestOffset, readUncommitted)
	id := unknownBroker
	for tp, o := range offsets {
		switch leader := c.cluster.partitions[tp].Leader; {
		case o.err == nil:
			return leader
		case leader == expected && errors.Is(o.err, kerr.NotLeaderForPartition):
			id = anotherBroker
		}
	}
	return id
}
