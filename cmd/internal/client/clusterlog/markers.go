package clusterlog

import (
	"context"
	"errors"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/scan"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/search/filter"
	"tidemark/internal/storage/search/logsearch"
	"tidemark/record"
)

// CheckMarker is [logsearch.CheckMarker].
func (p *Partition) CheckMarker(marker, ms int64, usage *scan.Usage) *logsearch.MarkerHit {
	own := p.cluster.OpenAt(p.name, p.Info()) // so that the read-ahead does not repeat the reads in other partitions
	first := func(f filter.Filter) (commitlog.TimestampOffset, error) { return own.firstRecord(f, usage) }
	return logsearch.CheckMarker(first, marker, p.Info().End, ms)
}

func (p *Partition) firstRecord(f filter.Filter, usage *scan.Usage) (commitlog.TimestampOffset, error) {
	found, read := commitlog.TimestampOffset{Offset: -1}, 0
	q := query{Query: scan.Query{Filter: f, ContinueTo: f.To, Progress: func(int64) {}, Usage: usage}}
	err := p.read(q, func(batches []byte) (err error) {
		found, err = firstMatch(batches, &f)
		switch read += len(batches); {
		case found.Offset >= 0:
			return scan.ErrStop
		case read >= logsearch.MaxFinderBytes:
			return logsearch.ErrTooFar
		}
		return err
	}, (*omission).asError)
	if errors.Is(err, scan.ErrStop) {
		err = nil
	}
	return found, err
}

func firstMatch(batches []byte, f *filter.Filter) (commitlog.TimestampOffset, error) {
	none := commitlog.TimestampOffset{Offset: -1}
	for b, err := range batchlog.Split(batches) {
		if err != nil {
			return none, err
		}
		if !f.MayHold(&b.Header) {
			continue
		}
		for r, err := range batchlog.Records(b.Bytes, record.IterOptions{SkipKV: true}) {
			if err != nil {
				return none, err
			}
			if f.Matches(r) {
				return commitlog.TimestampOffset{Timestamp: r.Timestamp, Offset: r.Offset}, nil
			}
		}
	}
	return none, nil
}

// markerFetchBytes is enough for a transaction marker, which has 78 bytes.
const markerFetchBytes = 128

// FindMarkers returns those of the offsets that hold a transaction marker. It sends one small fetch to each leader, and
// omits the partitions for which that fails, for example because the user has no Read permission.
func FindMarkers(ctx context.Context, admin *cli.Admin, offsets []cli.OffsetResult) map[kafka.TopicPartition]int64 {
	byLeader := map[int32][]cli.OffsetResult{}
	for _, o := range offsets {
		if o.Offset >= 0 && o.Leader >= 0 {
			byLeader[o.Leader] = append(byLeader[o.Leader], o)
		}
	}
	responses := make(chan *kmsg.FetchResponse, len(byLeader))
	var running sync.WaitGroup
	for leader, some := range byLeader {
		running.Go(func() {
			if response, err := admin.Client().Broker(int(leader)).Request(ctx, markerFetch(some)); err == nil {
				responses <- response.(*kmsg.FetchResponse)
			}
		})
	}
	running.Wait()
	close(responses)
	markers := map[kafka.TopicPartition]int64{}
	for response := range responses {
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				if h, err := record.ParseHeader(p.RecordBatches); err == nil && h.IsControl() {
					markers[kafka.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = h.BaseOffset
				}
			}
		}
	}
	return markers
}

func markerFetch(offsets []cli.OffsetResult) fetchRequest {
	request, byName := fetchRequest{kmsg.NewPtrFetchRequest(), lastLeaderOnlyFetch}, map[string]int{}
	request.MaxWaitMillis = int32(fetchWait.Milliseconds())
	for _, o := range offsets {
		if _, ok := byName[o.Topic]; !ok {
			byName[o.Topic] = len(request.Topics)
			request.Topics = append(request.Topics, kmsg.FetchRequestTopic{Topic: o.Topic})
		}
		t, p := &request.Topics[byName[o.Topic]], kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = o.ID, o.Offset, markerFetchBytes
		t.Partitions = append(t.Partitions, p)
	}
	return request
}
