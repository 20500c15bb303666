package copytopic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/base/await"
	"tidemark/internal/kafka"
)

// topic is the source or the target of a copy.
type topic struct {
	admin    *cli.Admin
	name     string
	timeout  time.Duration // how long a request is retried
	settings cli.Properties

	// These are set by lookUp.
	cluster    string
	brokers    []string // their addresses
	id         kadm.TopicID
	partitions []kmsg.MetadataResponseTopicPartition
	leaders    *cli.Leaders

	offsets []offsetRange // by partition, as of the last findOffsets
}

// offsetRange is the half-open range [start, end).
type offsetRange struct{ start, end int64 }

func (r offsetRange) empty() bool    { return r.start >= r.end }
func (r offsetRange) String() string { return fmt.Sprintf("offsets %d to %d", r.start, r.end-1) }

func (t *topic) calls() *kadm.Client { return kadm.NewClient(t.admin.Client()) }

func (t *topic) retry(ctx context.Context, call func() error) error {
	return t.admin.RetryCall(ctx, t.timeout, call)
}

func (t *topic) partition(id int32) kafka.TopicPartition {
	return kafka.TopicPartition{Topic: t.name, Partition: id}
}

func (t *topic) hasRecords() bool {
	return slices.ContainsFunc(t.offsets, func(r offsetRange) bool { return !r.empty() })
}

// describe looks up the partitions and their offsets.
func (t *topic) describe(ctx context.Context) error {
	if err := t.lookUp(ctx, 0); err != nil {
		return err
	}
	for _, p := range t.partitions {
		if p.Leader < 0 {
			return fmt.Errorf("partition %d has no leader; a read-only broker needs a directory for it, which may be empty",
				p.Partition)
		}
	}
	return t.findOffsets(ctx)
}

// lookUp waits until the topic has at least that many partitions. With 0, it does not wait for a missing topic.
func (t *topic) lookUp(ctx context.Context, partitions int) error {
	return t.retry(ctx, func() error {
		request := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &t.name}}}
		response, err := cli.Try[*kmsg.MetadataResponse](ctx, t.admin, request)
		if err != nil || len(response.Topics) != 1 {
			return cmp.Or(err, errors.New("the response lacks the topic"))
		}
		found := response.Topics[0]
		err = kerr.ErrorForCode(found.ErrorCode)
		if err == nil && len(found.Partitions) < max(partitions, 1) {
			err = kerr.UnknownTopicOrPartition
		}
		switch {
		case errors.Is(err, kerr.UnknownTopicOrPartition) && partitions == 0:
			return cli.Permanent(err)
		case err != nil:
			return err
		case t.leaders != nil && cli.IsRecreated(kafka.UUID(t.id), found.TopicID):
			return cli.Permanent(cli.ErrRecreated)
		}
		t.brokers = nil
		for _, b := range response.Brokers {
			t.brokers = append(t.brokers, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
		}
		if response.ClusterID != nil {
			t.cluster = *response.ClusterID
		}
		t.id = found.TopicID
		t.partitions = found.Partitions
		t.leaders = t.admin.NewLeaders(response)
		return nil
	})
}

// checkOperations returns an error if the broker says that the user may not do one of them on the topic.
func (t *topic) checkOperations(ctx context.Context, needed ...kmsg.ACLOperation) error {
	return t.retry(ctx, func() error {
		request := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &t.name}},
			IncludeTopicAuthorizedOperations: true}
		response, err := cli.Try[*kmsg.MetadataResponse](ctx, t.admin, request)
		if err != nil || len(response.Topics) != 1 {
			return cmp.Or(err, errors.New("the response lacks the topic"))
		}
		allows := func(o kmsg.ACLOperation) bool { return response.Topics[0].AuthorizedOperations&(1<<o) != 0 }
		if !allows(kmsg.ACLOperationDescribe) { // lookUp has needed that, so the broker does not list the operations
			return nil
		}
		for _, o := range needed {
			if !allows(o) {
				return fmt.Errorf("the user lacks the permission %s on topic %s: %w", o, t.name, kerr.TopicAuthorizationFailed)
			}
		}
		return nil
	})
}

func (t *topic) findOffsets(ctx context.Context) error {
	starts, err := t.listOffsets(ctx, t.calls().ListStartOffsets)
	if err != nil {
		return err
	}
	ends, err := t.listOffsets(ctx, t.calls().ListEndOffsets)
	if err != nil {
		return err
	}
	t.offsets = nil
	for i, end := range ends {
		t.offsets = append(t.offsets, offsetRange{starts[i], end})
	}
	return nil
}

// listOffsets returns an offset for every partition.
func (t *topic) listOffsets(ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error),
) ([]int64, error) {
	offsets := make([]int64, len(t.partitions))
	return offsets, t.retry(ctx, func() error {
		listed, err := list(ctx, t.name)
		if err = cmp.Or(err, listed.Error()); err != nil {
			return err
		}
		for i := range offsets {
			found, ok := listed.Lookup(t.name, int32(i))
			if !ok || found.Offset < 0 {
				return cli.Temporary(fmt.Errorf("the broker returned no offset for partition %d", i))
			}
			offsets[i] = found.Offset
		}
		return nil
	})
}

// The special values of ListOffsets. A consumer gets the high watermark as the latest offset, and the debugging replica
// the log end offset.
const (
	earliest, latest           = -2, -1
	consumer, debuggingReplica = -1, -2
)

// settledOffsets returns the offsets of a partition once its leader has replicated what it had at the time of the call.
// Earlier batches that are still above the high watermark would otherwise look as if they had not been written.
func (t *topic) settledOffsets(ctx context.Context, leader kmsg.Requestor, partition int32) (r offsetRange, err error) {
	logEnd := int64(math.MaxInt64)
	progressed := time.Now()
	for range cli.Attempts(ctx, cli.NoTimeout) {
		current, err := t.listOffset(ctx, leader, partition, debuggingReplica, latest)
		if err != nil {
			return r, err
		}
		logEnd = min(logEnd, current) // the leader may have truncated its log
		highWatermark, err := t.listOffset(ctx, leader, partition, consumer, latest)
		if err != nil {
			return r, err
		}
		if highWatermark > r.end {
			progressed = time.Now()
		}
		r.end = highWatermark
		if r.end >= logEnd {
			r.start, err = t.listOffset(ctx, leader, partition, consumer, earliest)
			return r, err
		}
		if time.Since(progressed) > t.timeout {
			return r, cli.Temporary(fmt.Errorf("the target has not replicated its %v", offsetRange{r.end, logEnd}))
		}
	}
	return r, ctx.Err()
}

func (t *topic) listOffset(ctx context.Context, leader kmsg.Requestor, partition, replica int32, timestamp int64,
) (int64, error) {
	wanted := kmsg.NewListOffsetsRequestTopicPartition()
	wanted.Partition = partition
	wanted.Timestamp = timestamp
	request := kmsg.NewPtrListOffsetsRequest()
	request.ReplicaID = replica
	request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: t.name,
		Partitions: []kmsg.ListOffsetsRequestTopicPartition{wanted}}}
	response, err := request.RequestWith(ctx, leader)
	if err != nil {
		return 0, err
	}
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			if p.Offset >= 0 || p.ErrorCode != 0 {
				return p.Offset, kerr.ErrorForCode(p.ErrorCode)
			}
		}
	}
	return 0, kerr.OffsetNotAvailable
}

// leaderCheckInterval is how often a write that gets no response looks for a new leader.
const leaderCheckInterval = 2 * time.Second

// watchLeader calls moved if a partition gets another leader before ctx ends. A broker that hangs loses its partitions
// long before a request times out.
func (t *topic) watchLeader(ctx context.Context, partition, leader int32, moved func()) {
	for await.Sleep(ctx, leaderCheckInterval) {
		t.leaders.Refresh(ctx)
		if now, err := t.leaders.Of(t.partition(partition)); err == nil && now.ID != leader {
			moved()
			return
		}
	}
}
