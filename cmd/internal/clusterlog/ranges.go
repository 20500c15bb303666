package clusterlog

import (
	"bytes"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/kafka/protocol"
	"tidemark/internal/offline/scan"
)

// candidates asks the leader for the first ranges that may match a query. It returns errUnsupported for Kafka and for
// older versions of Tidemark.
func (s session) candidates(q scan.Query) (found protocol.FindRangesResult, err error) {
	if !protocol.SearchKeysFit(q.Keys) {
		q.Keys = nil
	}
	err = s.retry(func(r route) (err error) {
		found, err = r.ranges.do(s, r.epoch, q)
		return err
	})
	s.usage.IndexBytes.Add(found.IndexBytes)
	s.usage.Unindexed.Add(int64(found.WithoutKeyIndex))
	s.usage.KeyIndex.CompareAndSwap(false, found.KeyIndexes > 0)
	s.usage.TimeIndex.CompareAndSwap(false, found.TimeIndexes > 0)
	s.usage.Summary.CompareAndSwap(false, found.Summaries > 0)
	return found, err
}

// sameFilter reports whether two queries select the same timestamps and keys.
func sameFilter(a, b scan.Query) bool {
	return a.Earliest == b.Earliest && a.Latest == b.Latest && slices.EqualFunc(a.Keys, b.Keys, bytes.Equal)
}

// rangesWaitMs can be short, because the broker continues its downloads after a timeout.
const rangesWaitMs = 5000

func (b *broker) findRanges(calls []*call[scan.Query, protocol.FindRangesResult]) error {
	q := calls[0].query
	request := &protocol.FindRangesRequest{TimeoutMs: rangesWaitMs, Earliest: q.Earliest, Latest: q.Latest, Keys: q.Keys}
	for _, c := range calls {
		request.Partitions = append(request.Partitions, protocol.FindRangesPartition{Topic: c.name.Topic,
			TopicID: c.info.TopicID, Partition: c.name.Partition, CurrentLeaderEpoch: c.leaderEpoch,
			FromOffset: c.query.From, ToOffset: c.query.To})
	}
	// The client library rejects the request itself unless the broker advertises it, which it checks on each connection.
	response, err := send[*protocol.FindRangesResponse](b, request)
	switch {
	case err != nil:
		return err
	case len(response.Partitions) != len(calls):
		return errNotInResponse
	}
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
		case c.err != nil || c.result.NextOffset > c.query.From:
		case c.result.HighWatermark <= c.query.From:
			c.err = errLeaderBehind
		default:
			c.err = unserved
		}
	}
	return nil
}
