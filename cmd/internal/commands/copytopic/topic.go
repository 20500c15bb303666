package copytopic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/client/clusterlog"
	"tidemark/internal/base/await"
)

// topic is the source or the target of a copy.
type topic struct {
	client   *kgo.Client
	name     string
	timeout  time.Duration // how long a request is retried
	env      *cli.Env
	settings cli.Properties

	cluster string
	id      kadm.TopicID
	leaders kadm.PartitionDetails
	offsets []offsetRange // by partition, as of the last findOffsets
}

// offsetRange is the half-open range [start, end).
type offsetRange struct{ start, end int64 }

func (r offsetRange) empty() bool    { return r.start >= r.end }
func (r offsetRange) String() string { return fmt.Sprintf("offsets %d to %d", r.start, r.end-1) }

func (t *topic) admin() *kadm.Client { return kadm.NewClient(t.client) }

func (t *topic) leader(partition int32) *kgo.Broker {
	return t.client.Broker(int(t.leaders[partition].Leader))
}

// describe looks up the partitions and their offsets.
func (t *topic) describe(ctx context.Context) error {
	if err := t.findLeaders(ctx); err != nil {
		return err
	}
	for _, p := range t.leaders.Sorted() {
		if p.Leader < 0 {
			return fmt.Errorf("partition %d has no leader; a read-only broker needs a directory for it, which may be empty",
				p.Partition)
		}
	}
	return t.findOffsets(ctx)
}

func (t *topic) findOffsets(ctx context.Context) error {
	starts, err := t.listOffsets(ctx, t.admin().ListStartOffsets)
	if err != nil {
		return err
	}
	ends, err := t.listOffsets(ctx, t.admin().ListEndOffsets)
	t.offsets = nil
	for i, end := range ends {
		t.offsets = append(t.offsets, offsetRange{starts[i], end})
	}
	return err
}

func (t *topic) findLeaders(ctx context.Context) error {
	metadata, err := t.admin().Metadata(ctx, t.name)
	found := metadata.Topics[t.name]
	switch err = cmp.Or(err, found.Err); {
	case err != nil:
		return err
	case len(found.Partitions) == 0:
		return kerr.UnknownTopicOrPartition
	case t.leaders != nil && found.ID != t.id:
		return clusterlog.ErrRecreated
	}
	t.cluster, t.id, t.leaders = metadata.Cluster, found.ID, found.Partitions
	return nil
}

// listOffsets returns an offset for every partition.
func (t *topic) listOffsets(ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error),
) (offsets []int64, err error) {
	listed, err := list(ctx, t.name)
	if err = cmp.Or(err, listed.Error()); err != nil {
		return nil, err
	}
	for partition := range int32(len(t.leaders)) {
		found, ok := listed.Lookup(t.name, partition)
		if !ok || found.Offset < 0 {
			return nil, fmt.Errorf("the broker returned no offset for partition %d", partition)
		}
		offsets = append(offsets, found.Offset)
	}
	return offsets, nil
}

// currentOffsets returns the offsets that a partition has now, even if other partitions are offline.
func (t *topic) currentOffsets(ctx context.Context, partition int32) (offsetRange, error) {
	starts, startErr := t.admin().ListStartOffsets(ctx, t.name)
	ends, endErr := t.admin().ListEndOffsets(ctx, t.name)
	start, hasStart := starts.Lookup(t.name, partition)
	end, hasEnd := ends.Lookup(t.name, partition)
	if !hasStart || !hasEnd || end.Offset < 0 {
		return offsetRange{}, cmp.Or[error](end.Err, startErr, endErr, kerr.OffsetNotAvailable)
	}
	return offsetRange{start.Offset, end.Offset}, cmp.Or(start.Err, end.Err)
}

// retry is like [Retry], and looks up the leaders again after a failure.
func (t *topic) retry(ctx context.Context, request func() error) error {
	failed := false
	return Retry(ctx, t.timeout, func() error {
		if failed && errors.Is(t.findLeaders(ctx), clusterlog.ErrRecreated) {
			return clusterlog.ErrRecreated
		}
		if failed = true; ctx.Err() != nil {
			return ctx.Err()
		}
		return request()
	})
}

// Retry repeats a request until it succeeds, fails permanently or times out. The timeout does not cancel a request,
// because the client may be waiting for its quota.
func Retry(ctx context.Context, timeout time.Duration, request func() error) error {
	deadline := time.Now().Add(timeout)
	for tries := 1; ctx.Err() == nil; tries++ {
		err := request()
		if err == nil || !retriable(err) || errors.Is(err, clusterlog.ErrRecreated) {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("no progress for %s (--timeout): %w", timeout, err)
		}
		await.Sleep(ctx, cli.Backoff(tries))
	}
	return ctx.Err()
}

// retriable includes UNKNOWN_SERVER_ERROR, with which Kafka reports a failure of its object storage.
func retriable(err error) bool {
	if errors.As(err, new(*kerr.Error)) {
		return kerr.IsRetriable(err) && !errors.Is(err, kerr.CorruptMessage) || errors.Is(err, kerr.UnknownServerError)
	}
	return cli.AuthFailure(err) == nil && !cli.IsUnsupported(err)
}
