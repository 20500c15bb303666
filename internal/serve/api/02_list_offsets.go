package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/kafka"
	"tidemark/internal/security/auth"
	"tidemark/internal/storage/commitlog"
)

// ListOffsets (2).
//
// v0: an array of segment base offsets, newest first. v1: one offset and timestamp (KIP-79). v2: isolation level
// (KIP-98). v4: leader epochs (KIP-320). v5: OFFSET_NOT_AVAILABLE. v6: flexible. v7: −3, largest timestamp
// (KIP-734). v8: −4, earliest local (KIP-405). v9: −5, latest tiered (KIP-1005). v10: timeout (KIP-1075).
// v11: −6, earliest pending upload (KIP-1023).

type (
	offsetQuestion = kmsg.ListOffsetsRequestTopicPartition
	offsetAnswer   = kmsg.ListOffsetsResponseTopicPartition
)

// specialSince is the first version in which a special timestamp may be asked for.
var specialSince = map[int64]int16{
	replica.Latest: 1, replica.Earliest: 1, replica.MaxTimestamp: 7, replica.EarliestLocal: 8,
	replica.LatestTiered: 9, replica.EarliestPendingUpload: 11,
}

func (a *API) listOffsets(c *call, request *kmsg.ListOffsetsRequest) kmsg.Response {
	switch {
	case request.IsolationLevel != 0 && request.IsolationLevel != int8(commitlog.ReadCommitted):
		return eachOffset(c, request, func(_ string, p offsetQuestion) offsetAnswer {
			return a.noOffset(c, request, p, kerr.UnknownServerError)
		})
	case request.Version == 0:
		return eachOffset(c, request, func(topic string, p offsetQuestion) offsetAnswer {
			return a.listOffset(c, request, topic, p)
		})
	}
	response := answerTo[*kmsg.ListOffsetsResponse](request)
	for _, t := range askedOffsets(request) {
		out := kmsg.NewListOffsetsResponseTopic()
		out.Topic = t.name
		for _, p := range t.partitions {
			if asked := p.value; asked.twice && a.allowedTopic(c, auth.Describe, t.name) {
				out.Partitions = append(out.Partitions, a.noOffset(c, request, asked.question, kerr.InvalidRequest))
			} else {
				out.Partitions = append(out.Partitions, a.listOffset(c, request, t.name, asked.question))
			}
		}
		response.Topics = append(response.Topics, out)
	}
	return response
}

// eachOffset answers every entry of a request, also those that repeat a partition. It returns nil if the repeats would
// take too much memory.
func eachOffset(c *call, request *kmsg.ListOffsetsRequest, answer func(topic string, p offsetQuestion) offsetAnswer,
) kmsg.Response {
	response := answerTo[*kmsg.ListOffsetsResponse](request)
	seen := seenNames[partitionKey]{}
	for _, t := range request.Topics {
		out := kmsg.NewListOffsetsResponseTopic()
		out.Topic = t.Topic
		for _, p := range t.Partitions {
			one := answer(t.Topic, p)
			if seen.again(partitionKey{topic: t.Topic, partition: p.Partition}) && !c.chargeRepeat(memoryOf(&one)) {
				return nil
			}
			out.Partitions = append(out.Partitions, one)
		}
		response.Topics = append(response.Topics, out)
	}
	return response
}

// askedOffset is a requested partition. twice is set if the request names it more than once.
type askedOffset struct {
	question offsetQuestion
	twice    bool
}

func askedOffsets(request *kmsg.ListOffsetsRequest) []topicEntry[askedOffset] {
	var asked partitionSet[askedOffset]
	for _, t := range request.Topics {
		for _, p := range t.Partitions {
			_, twice := asked.places[kafka.TopicPartition{Topic: t.Topic, Partition: p.Partition}]
			asked.put(t.Topic, p.Partition, askedOffset{p, twice})
		}
	}
	return asked.topics
}

// noOffset returns the answer without an offset.
func (a *API) noOffset(c *call, request *kmsg.ListOffsetsRequest, in offsetQuestion, why error) offsetAnswer {
	out := kmsg.NewListOffsetsResponseTopicPartition()
	out.Partition, out.Timestamp, out.Offset, out.LeaderEpoch = in.Partition, -1, -1, -1
	if request.Version == 0 {
		out.OldStyleOffsets = []int64{}
	}
	out.ErrorCode = a.failed(c, why)
	return out
}

func (a *API) listOffset(c *call, request *kmsg.ListOffsetsRequest, topic string, in offsetQuestion) offsetAnswer {
	refuse := func(err error) offsetAnswer { return a.noOffset(c, request, in, err) }
	if !a.allowedTopic(c, auth.Describe, topic) {
		return refuse(kerr.TopicAuthorizationFailed)
	}
	if request.Version == 0 {
		return a.legacyOffsets(c, request, topic, in)
	}
	if since, known := specialSince[in.Timestamp]; in.Timestamp < 0 && (!known || request.Version < since) {
		return refuse(kerr.UnsupportedVersion)
	}
	p, err := a.partitionByName(topic, in.Partition)
	if err != nil {
		return refuse(err)
	}
	epoch := int32(replica.NoEpoch)
	if request.Version >= 4 {
		epoch = in.CurrentLeaderEpoch
	}
	found, err := a.lookUp(p, replica.OffsetQuery{Timestamp: in.Timestamp, LeaderEpoch: epoch,
		Replica: request.ReplicaID, Isolation: commitlog.Isolation(request.IsolationLevel)})
	if err != nil {
		if errors.Is(err, replica.ErrOffsetNotAvailable) && request.Version < 5 {
			err = kerr.LeaderNotAvailable
		}
		return refuse(err)
	}
	out := a.noOffset(c, request, in, nil)
	out.Timestamp, out.Offset, out.LeaderEpoch = found.Timestamp, found.Offset, found.LeaderEpoch
	return out
}

// lookUp asks the partition, measures look-ups by time and logs slow ones with their trace.
func (a *API) lookUp(p *replica.Partition, q replica.OffsetQuery) (commitlog.Found, error) {
	if q.Timestamp < 0 {
		return p.ListOffset(q)
	}
	trace := commitlog.Trace{}
	q.Trace = &trace
	start := a.Clock()
	found, err := p.ListOffset(q)
	took := a.Clock().Sub(start)
	if a.Metrics.Lookup != nil {
		a.Metrics.Lookup(trace.SegmentsConsidered, trace.BytesScanned, took)
	}
	if slow := a.Node().Broker().LookupSlow; slow >= 0 && took >= slow {
		a.Logger.Warn("slow look-up by time", "partition", p.Name().String(), "timestamp", q.Timestamp,
			"took", took, "offset", found.Offset, "segments_considered", trace.SegmentsConsidered,
			"segments_searched", trace.SegmentsSearched, "segment", trace.SegmentBase,
			"time_entry", trace.TimeEntry.Timestamp, "time_entry_offset", trace.TimeEntry.Offset,
			"offset_entry", trace.OffsetEntry.Offset, "position", trace.OffsetEntry.Pos,
			"batches_scanned", trace.BatchesScanned, "bytes_scanned", trace.BytesScanned,
			"blind", trace.Blind, "summary_blocks", trace.SummaryBlocks, "blocks_scanned", trace.BlocksScanned,
			"bytes_summarized", trace.SummarizedBytes)
	}
	return found, err
}

// legacyOffsets answers version 0.
func (a *API) legacyOffsets(c *call, request *kmsg.ListOffsetsRequest, topic string, in offsetQuestion) offsetAnswer {
	out := a.noOffset(c, request, in, nil)
	if in.Timestamp < replica.Earliest {
		out.ErrorCode = a.failed(c, kerr.UnsupportedVersion)
		return out
	}
	p, err := a.partitionByName(topic, in.Partition)
	if err == nil && in.MaxNumOffsets < 0 {
		err = kerr.UnknownServerError
	}
	if err == nil {
		var offsets []int64
		offsets, err = p.LegacyOffsets(in.Timestamp, int(in.MaxNumOffsets), request.ReplicaID)
		out.OldStyleOffsets = append(out.OldStyleOffsets, offsets...)
	}
	out.ErrorCode = a.failed(c, err)
	return out
}
