package clusterlog

import (
	"bytes"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/base/await"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/offline/scan"
)

// candidates asks the leader for the first ranges that may match a query. It returns errUnsupported for Kafka.
func (s session) candidates(q scan.Query) (found protocol.FindRangesResult, err error) {
	if !protocol.SearchKeysFit(q.Keys) {
		q.Keys = nil
	}
	err = s.retry(func(r route) (err error) {
		if len(q.Keys) > 0 {
			s.awaitThrottledFetches()
		}
		found, err = r.ranges.do(s, r.epoch, q)
		return err
	})
	s.usage.IndexBytes.Add(found.IndexBytes)
	s.usage.ScannedBytes.Add(found.ScannedBytes)
	s.usage.Unindexed.Add(int64(found.WithoutKeyIndex))
	s.usage.KeyIndex.CompareAndSwap(false, found.KeyIndexes > 0)
	s.usage.TimeIndex.CompareAndSwap(false, found.TimeIndexes > 0)
	s.usage.Summary.CompareAndSwap(false, found.Summaries > 0)
	return found, err
}

// awaitThrottledFetches keeps scans from starving fetches. Both use one quota, but a broker serves a scan that exceeds
// it, and returns no records to such a fetch.
func (s session) awaitThrottledFetches() {
	const interval = 50 * time.Millisecond
	for running := true; running && s.cluster.throttled.Load() > 0; {
		running = await.Sleep(s.ctx, interval)
	}
}

// sameFilter reports whether two queries select the same timestamps and keys.
func sameFilter(a, b scan.Query) bool {
	return a.Earliest == b.Earliest && a.Latest == b.Latest && a.SkipMarkers == b.SkipMarkers &&
		slices.EqualFunc(a.Keys, b.Keys, bytes.Equal)
}

// rangesWaitMs can be short, because the broker continues its downloads after a timeout.
const rangesWaitMs = 5000

// minSearchPartitions is the lowest limit for the partitions of a request.
const minSearchPartitions = 16

// limitSearches sets the number of partitions in the next request. A broker that scans gets to only a few of them, and
// repeating all others in every request could cost more than the matches.
func (b *broker) limitSearches(results []protocol.FindRangesResult) {
	limit := 0
	for i, r := range results {
		if r.ScannedBytes > 0 {
			limit = max(4*(i+1), minSearchPartitions)
		}
	}
	b.searchPartitions.Store(int64(limit))
}

func (b *broker) findRanges(calls []*call[scan.Query, protocol.FindRangesResult]) error {
	if limit := int(b.searchPartitions.Load()); 0 < limit && limit < len(calls) {
		for _, c := range calls[limit:] {
			c.err = errDeferred
		}
		calls = calls[:limit]
	}
	q := calls[0].query
	request := &protocol.FindRangesRequest{TimeoutMs: rangesWaitMs, Earliest: q.Earliest, Latest: q.Latest, Keys: q.Keys,
		Scan: true, SkipMarkers: q.SkipMarkers}
	for _, c := range calls {
		request.Partitions = append(request.Partitions, protocol.FindRangesPartition{Topic: c.name.Topic,
			TopicID: c.info.TopicID, Partition: c.name.Partition, CurrentLeaderEpoch: c.leaderEpoch,
			FromOffset: c.query.From, ToOffset: c.query.To})
	}
	// The client library rejects the request itself unless the broker advertises it, which it checks on each connection.
	response, err := sendBalanced[*protocol.FindRangesResponse](b, request, true)
	switch {
	case err != nil:
		return err
	case len(response.Partitions) != len(calls):
		return errNotInResponse
	}
	b.limitSearches(response.Partitions)
	var unserved error = kerr.RequestTimedOut
	for i, c := range calls {
		if response.Partitions[i].NextOffset > c.query.From {
			unserved = errDeferred
		}
	}
	for i, c := range calls {
		c.result = response.Partitions[i]
		switch c.err = kerr.ErrorForCode(c.result.ErrorCode); {
		case isAny(c.err, kerr.CorruptMessage, kerr.UnsupportedVersion, kerr.InvalidRequest):
			c.err = errUnsupported
		case c.err != nil || c.result.NextOffset > c.query.From || c.query.From == c.query.To:
		case c.result.HighWatermark <= c.query.From:
			c.err = errLeaderBehind
		default:
			c.err = unserved
		}
	}
	return nil
}
