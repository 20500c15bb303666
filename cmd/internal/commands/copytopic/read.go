package copytopic

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"tidemark/cmd/internal/client/clusterlog"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/scan"
	"tidemark/internal/storage/search/filter"
	"tidemark/record"
)

// fetchedBatch is a batch as the broker stores it.
type fetchedBatch struct {
	record.Header
	data     []byte
	selected []int64 // the ascending offsets of the records to copy, or nil for all
}

func (b fetchedBatch) eachSelected(visit func(*record.Record) error) error {
	return eachRecord(b.data, func(r *record.Record) error {
		if _, found := slices.BinarySearch(b.selected, r.Offset); !found && b.selected != nil {
			return nil
		}
		return visit(r)
	})
}

// connectReader must be called after the offsets to read have been looked up. The caller closes the result.
func (t *topic) connectReader(ctx context.Context) (*clusterlog.Cluster, error) {
	// The bootstrap server may have failed since the command started.
	settings := maps.Clone(t.settings)
	settings["bootstrap.servers"] = strings.Join(append([]string{settings["bootstrap.servers"]}, t.brokers...), ",")
	reader, err := clusterlog.ConnectQuietly(ctx, t.admin.Env(), settings)
	if err != nil {
		return nil, err
	}
	reader.Timeout = t.timeout
	return reader, nil
}

func (t *topic) open(reader *clusterlog.Cluster, partition int32, r offsetRange) clusterSource {
	return clusterSource{reader.OpenAt(t.partition(partition),
		scan.Info{TopicID: kafka.UUID(t.id), Start: r.start, Stable: r.end, End: r.end}), t}
}

func queryFor(r offsetRange) scan.Query {
	return scan.Query{Filter: filter.Offsets(r.start, r.end), ContinueTo: r.end, Progress: func(int64) {},
		Usage: new(scan.Usage)}
}

// eachBatch calls visit for every batch of a query, and stops at the first offset that it cannot read.
func eachBatch(log scan.Source, q scan.Query, visit func(fetchedBatch) error) error {
	if q.From >= q.To {
		return nil
	}
	return log.Read(q, func(batches []byte) (err error) {
		for len(batches) > 0 && err == nil {
			var b fetchedBatch
			if b.Header, b.data, batches, err = record.NextEntry(batches); err == nil {
				err = visit(b)
			}
		}
		return err
	})
}

// clusterSource is a partition of a running cluster.
type clusterSource struct {
	*clusterlog.Partition
	topic *topic
}

// Read returns a fetchError instead of omitting offsets.
func (s clusterSource) Read(q scan.Query, emit func(batches []byte) error) error {
	err := s.ReadAll(q, emit)
	failed, ok := errors.AsType[*clusterlog.ReadError](err)
	if !ok {
		return err
	}
	if err = failed.Err; errors.Is(err, clusterlog.ErrTimeout) {
		err = fmt.Errorf("no progress for %s (--timeout): %w", s.topic.timeout, err)
	}
	return &fetchError{s.topic, failed.Offset, err, failed.SizeErr}
}

// fetchError ends a read of the source or the target, after all batches before the offset.
type fetchError struct {
	topic   *topic
	offset  int64
	err     error
	sizeErr error // see clusterlog.ReadError
}

func (e *fetchError) Error() string { return fmt.Sprintf("fetch offset %d: %v", e.offset, e.err) }
func (e *fetchError) Unwrap() error { return e.err }
