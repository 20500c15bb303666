package api

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/security/auth"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/tier/bucket"
)

// ListOffsets (2).
//
// v0: an array of segment base offsets, newest first. v1: one offset and timestamp (KIP-79). v2: isolation level
// (KIP-98). v4: leader epochs (KIP-320). v5: OFFSET_NOT_AVAILABLE. v6: flexible. v7: −3, largest timestamp
// (KIP-734). v8: −4, earliest local (KIP-405). v9: −5, latest tiered (KIP-1005). v10: timeout (KIP-1075).
// v11: −6, earliest pending upload (KIP-1023).

type (
	offsetRequest = kmsg.ListOffsetsRequestTopicPartition
	offsetResult  = kmsg.ListOffsetsResponseTopicPartition
)

// specialSince maps each special timestamp to the first version that supports it.
var specialSince = map[int64]int16{
	replica.Latest: 1, replica.Earliest: 1, replica.MaxTimestamp: 7, replica.EarliestLocal: 8,
	replica.LatestTiered: 9, replica.EarliestPendingUpload: 11,
}

func (a *API) listOffsets(c *call, request *kmsg.ListOffsetsRequest) {
	response, remote := a.localOffsets(c, request)
	if len(remote) == 0 {
		c.reply(c.encode(response))
		return
	}
	c.request.ReleaseBody()
	c.beginWait(a.Clock())
	go a.lookUpRemote(c, request, response, remote)
}

// offsetLookup is a ListOffsets entry that may have to read a disk or remote storage.
type offsetLookup struct {
	partition *replica.Partition
	query     replica.OffsetQuery
	requested offsetRequest
	result    *offsetResult // points into the response

	found commitlog.TimestampOffset
	err   error
}

// localOffsets resolves the entries that need no remote storage, and returns the others.
func (a *API) localOffsets(c *call, request *kmsg.ListOffsetsRequest) (_ kmsg.Response, remote []*offsetLookup) {
	switch {
	case request.IsolationLevel != 0 && request.IsolationLevel != int8(commitlog.ReadCommitted):
		return eachOffset(c, request, func(_ string, p offsetRequest, out *offsetResult, _ bool) {
			*out = a.noOffset(c, request, p, kerr.UnknownServerError)
		}), nil
	case request.Version == 0:
		return a.legacyOffsets(c, request), nil
	}
	runner := a.newLookupRunner(request, a.lookUp, func(l *offsetLookup) {
		if errors.Is(l.err, commitlog.ErrRemote) {
			remote = append(remote, new(*l))
		} else {
			*l.result = a.foundOffset(c, request, l.requested, l.found, l.err)
		}
	})
	topics, repeated := distinctOffsets(request.Topics)
	response := newResponse[*kmsg.ListOffsetsResponse](request)
	response.Topics = make([]kmsg.ListOffsetsResponseTopic, 0, len(topics))
	for _, t := range topics {
		out := kmsg.NewListOffsetsResponseTopic()
		out.Topic, out.Partitions = t.Topic, make([]offsetResult, len(t.Partitions))
		for i, in := range t.Partitions {
			l := offsetLookup{requested: in, result: &out.Partitions[i]}
			twice := repeated[kafka.TopicPartition{Topic: t.Topic, Partition: in.Partition}]
			if err := a.prepareLookup(c, request, t.Topic, twice, &l); err != nil {
				*l.result = a.noOffset(c, request, in, err)
			} else if in.Timestamp == replica.Latest || in.Timestamp == replica.Earliest { // these two need no I/O
				found, err := l.partition.ListOffset(l.query)
				*l.result = a.foundOffset(c, request, in, found, err)
			} else {
				runner.add(l)
			}
		}
		response.Topics = append(response.Topics, out)
	}
	runner.finish()
	return response, remote
}

// eachOffset builds a result for every entry of a request, including duplicates. It returns nil if the duplicates would
// take too much memory, so handle must complete the result of a duplicate before it returns.
func eachOffset(c *call, request *kmsg.ListOffsetsRequest,
	handle func(topic string, p offsetRequest, out *offsetResult, duplicate bool)) kmsg.Response {
	response := newResponse[*kmsg.ListOffsetsResponse](request)
	seen := protocol.NewSeenPartitions(len(request.Topics))
	for _, t := range request.Topics {
		seen.SetTopic(t.Topic, kafka.ZeroUUID)
		out := kmsg.NewListOffsetsResponseTopic()
		out.Topic, out.Partitions = t.Topic, make([]offsetResult, len(t.Partitions))
		for i, p := range t.Partitions {
			result := &out.Partitions[i]
			duplicate := seen.SeenBefore(p.Partition)
			handle(t.Topic, p, result, duplicate)
			if duplicate && !c.chargeRepeat(memoryOf(result)) {
				return nil
			}
		}
		response.Topics = append(response.Topics, out)
	}
	return response
}

// distinctOffsets returns each topic and partition of a request once, and the partitions that it lists several times.
// It omits topics without partitions.
func distinctOffsets(topics []kmsg.ListOffsetsRequestTopic) (distinct []kmsg.ListOffsetsRequestTopic,
	repeated map[kafka.TopicPartition]bool) {
	repeated = map[kafka.TopicPartition]bool{}
	distinct = make([]kmsg.ListOffsetsRequestTopic, 0, len(topics))
	seen := protocol.NewSeenPartitions(len(topics))
	for _, t := range topics {
		if len(t.Partitions) == 0 {
			continue
		}
		number := seen.SetTopic(t.Topic, kafka.ZeroUUID)
		for _, p := range t.Partitions {
			if seen.SeenBefore(p.Partition) {
				repeated[kafka.TopicPartition{Topic: t.Topic, Partition: p.Partition}] = true
			}
		}
		if number == len(distinct) {
			t.Partitions = slices.Clip(t.Partitions) // so that append makes a copy
			distinct = append(distinct, t)
		} else {
			distinct[number].Partitions = append(distinct[number].Partitions, t.Partitions...)
		}
	}
	if len(repeated) > 0 {
		seen = protocol.NewSeenPartitions(len(distinct))
		for i, t := range distinct {
			seen.SetTopic(t.Topic, kafka.ZeroUUID)
			distinct[i].Partitions = slices.DeleteFunc(slices.Clone(t.Partitions),
				func(p offsetRequest) bool { return seen.SeenBefore(p.Partition) })
		}
	}
	return distinct, repeated
}

// noOffset returns the response without an offset.
func (a *API) noOffset(c *call, request *kmsg.ListOffsetsRequest, in offsetRequest, why error) offsetResult {
	out := kmsg.NewListOffsetsResponseTopicPartition()
	out.Partition, out.Timestamp, out.Offset, out.LeaderEpoch = in.Partition, -1, -1, -1
	if request.Version == 0 {
		out.OldStyleOffsets = []int64{}
	}
	out.ErrorCode = a.reportError(c, why)
	return out
}

// prepareLookup validates l.requested, and sets the partition and the query of l. twice says that the request lists the
// partition more than once.
func (a *API) prepareLookup(c *call, request *kmsg.ListOffsetsRequest, topic string, twice bool, l *offsetLookup,
) (err error) {
	in := &l.requested
	if !a.allowedTopic(c, auth.Describe, topic) {
		return kerr.TopicAuthorizationFailed
	}
	if twice {
		return kerr.InvalidRequest
	}
	if in.Timestamp < 0 {
		if since, known := specialSince[in.Timestamp]; !known || request.Version < since {
			return kerr.UnsupportedVersion
		}
	}
	l.query = replica.OffsetQuery{Timestamp: in.Timestamp, LeaderEpoch: replica.NoEpoch, Replica: request.ReplicaID,
		Isolation: commitlog.Isolation(request.IsolationLevel)}
	if request.Version >= 4 {
		l.query.LeaderEpoch = in.CurrentLeaderEpoch
	}
	l.partition, err = a.partitionByName(topic, in.Partition)
	return err
}

// foundOffset converts a lookup result into a response.
func (a *API) foundOffset(c *call, request *kmsg.ListOffsetsRequest, in offsetRequest, found commitlog.TimestampOffset,
	err error) offsetResult {
	if err != nil {
		if errors.Is(err, replica.ErrOffsetNotAvailable) && request.Version < 5 {
			err = kerr.LeaderNotAvailable
		}
		return a.noOffset(c, request, in, err)
	}
	out := a.noOffset(c, request, in, nil)
	out.Timestamp, out.Offset, out.LeaderEpoch = found.Timestamp, found.Offset, found.LeaderEpoch
	return out
}

// lookUp finds an offset in the local log, and records metrics for timestamp lookups.
func (a *API) lookUp(l *offsetLookup, trace *commitlog.Trace) {
	q := l.query
	if q.Timestamp < 0 {
		l.found, l.err = l.partition.ListOffset(q)
		return
	}
	trace.Reset() // a rejected lookup does not touch it
	q.Trace = trace
	start := a.Clock()
	l.found, l.err = l.partition.ListOffset(q)
	if !errors.Is(l.err, commitlog.ErrRemote) {
		a.recordLookup(l.partition, q, l.found, a.Clock().Sub(start), nil)
	}
}

// recordLookup counts a timestamp lookup, and logs a slow one with its trace. meter holds the requests to remote
// storage, and is nil for a local lookup. A negative LookupSlow turns the log line off.
func (a *API) recordLookup(p *replica.Partition, q replica.OffsetQuery, found commitlog.TimestampOffset,
	took time.Duration,
	meter *bucket.Meter) {
	trace := q.Trace
	if a.Metrics.Lookup != nil {
		a.Metrics.Lookup(trace.SegmentsConsidered, trace.BytesScanned, took)
	}
	if slow := a.Node().Broker().LookupSlow; slow < 0 || took < slow {
		return
	}
	attrs := []any{"partition", p.Name().String(), "timestamp", q.Timestamp,
		"took", took, "offset", found.Offset, "segments_considered", trace.SegmentsConsidered,
		"segments_searched", trace.SegmentsSearched, "segment", trace.SegmentBase,
		"time_entry", trace.TimeEntry.Timestamp, "time_entry_offset", trace.TimeEntry.Offset,
		"offset_entry", trace.OffsetEntry.Offset, "position", trace.OffsetEntry.Pos,
		"batches_scanned", trace.BatchesScanned, "bytes_scanned", trace.BytesScanned,
		"blind", trace.IndexGap, "summary_blocks", trace.SummaryBlocks, "blocks_scanned", trace.BlocksScanned,
		"bytes_summarized", trace.SummarizedBytes}
	if meter != nil {
		attrs = append(attrs, "remote_requests", meter.Requests.Load(), "remote_bytes", meter.Bytes.Load())
	}
	a.Logger.Warn("slow timestamp lookup", attrs...)
}

// legacyOffsets handles version 0.
func (a *API) legacyOffsets(c *call, request *kmsg.ListOffsetsRequest) kmsg.Response {
	run := func(l *offsetLookup, _ *commitlog.Trace) {
		in := l.requested
		offsets, err := l.partition.LegacyOffsets(in.Timestamp, int(in.MaxNumOffsets), request.ReplicaID)
		l.result.OldStyleOffsets, l.err = append(l.result.OldStyleOffsets, offsets...), err
	}
	done := func(l *offsetLookup) { l.result.ErrorCode = a.reportError(c, l.err) }
	runner := a.newLookupRunner(request, run, done)
	response := eachOffset(c, request, func(topic string, in offsetRequest, out *offsetResult, duplicate bool) {
		p, err := a.legacyPartition(c, topic, in)
		*out = a.noOffset(c, request, in, err)
		if err != nil {
			return
		}
		l := offsetLookup{partition: p, requested: in, result: out}
		if duplicate {
			run(&l, nil)
			done(&l)
		} else {
			runner.add(l)
		}
	})
	if response != nil {
		runner.finish()
	}
	return response
}

// legacyPartition validates an entry of version 0, and returns its partition.
func (a *API) legacyPartition(c *call, topic string, in offsetRequest) (*replica.Partition, error) {
	if !a.allowedTopic(c, auth.Describe, topic) {
		return nil, kerr.TopicAuthorizationFailed
	}
	if in.Timestamp < replica.Earliest {
		return nil, kerr.UnsupportedVersion
	}
	p, err := a.partitionByName(topic, in.Partition)
	if err == nil && in.MaxNumOffsets < 0 {
		return nil, kerr.UnknownServerError
	}
	return p, err
}
