package api

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/kafka"
	"tidemark/internal/security/auth"
)

// DeleteRecords (21).
//
// v0: KIP-107. v1: throttling. v2: flexible.

// Deleted records remain in the files until their whole segment is removed. If Kafka has compacted that segment, it may
// no longer show which of them were aborted. They can become readable again if an offline replica wins an unclean
// election, if a replica that runs Kafka crashes within a minute, if the only replica loses its
// log-start-offset-checkpoint, or in a restore from a bucket that has been unavailable since.

// maxTierWait limits how long a slow object store delays the response.
const maxTierWait = 5 * time.Second

// recordDeletion is a deletion that is pending until all replicas have stored the new log start offset.
type recordDeletion struct {
	partition *replica.Partition
	offset    int64
	result    *kmsg.DeleteRecordsResponseTopicPartition
}

// deleteRecords works in three steps. It moves the log start offsets of the leaders, saves them, and then waits until
// each partition's low watermark, the lowest start offset of its replicas, has reached the requested offset.
func (a *API) deleteRecords(c *call, request *kmsg.DeleteRecordsRequest, done func(kmsg.Response)) {
	response := newResponse[*kmsg.DeleteRecordsResponse](request)
	var asked partitionSet[kmsg.DeleteRecordsRequestTopicPartition]
	for _, t := range request.Topics {
		for _, p := range t.Partitions {
			asked.put(t.Topic, p.Partition, p)
		}
	}
	var begun []recordDeletion
	for _, t := range asked.topics {
		out := kmsg.NewDeleteRecordsResponseTopic()
		out.Topic, out.Partitions = t.name, make([]kmsg.DeleteRecordsResponseTopicPartition, len(t.partitions))
		for i, p := range t.partitions {
			d, err := a.deleteUpTo(c, t.name, p.value)
			d.result = &out.Partitions[i]
			d.result.Partition, d.result.LowWatermark, d.result.ErrorCode = p.id, -1, a.reportError(c, err)
			if err == nil {
				begun = append(begun, d)
			}
		}
		response.Topics = append(response.Topics, out)
	}
	timeout := time.Duration(request.TimeoutMillis) * time.Millisecond
	began := a.Clock()
	var waiting []recordDeletion
	for i, err := range a.Replicas.SaveStartOffsets(c.ctx, partitionsOfDeletions(begun), min(timeout/2, maxTierWait)) {
		d := begun[i]
		if err != nil {
			d.result.ErrorCode = a.reportError(c, err)
		} else if !a.deletedEverywhere(c, d) {
			waiting = append(waiting, d)
		}
	}
	if len(waiting) == 0 {
		done(response)
		return
	}
	a.parkDeletions(c, waiting, max(timeout-a.Clock().Sub(began), 0), func() { done(response) })
}

// deleteUpTo moves the log start offset of the leader.
func (a *API) deleteUpTo(c *call, topic string, in kmsg.DeleteRecordsRequestTopicPartition) (recordDeletion, error) {
	if !a.allowedTopic(c, auth.Delete, topic) {
		return recordDeletion{}, kerr.TopicAuthorizationFailed
	}
	p, err := a.partitionByName(topic, in.Partition)
	switch {
	case err != nil:
		return recordDeletion{}, err
	case kafka.IsInternalTopic(topic):
		return recordDeletion{}, kerr.InvalidTopicException
	}
	var oldStart int64
	if log, err := p.Log(); err == nil {
		oldStart = log.StartOffset()
	}
	start, err := p.DeleteRecords(in.Offset)
	if err == nil && start > oldStart { // the deletion takes effect even if the request times out
		a.Audit.Changed(&c.caller, "records deleted", "topic", topic, "partition", in.Partition, "from_offset", oldStart,
			"log_start_offset", start)
	}
	if in.Offset != replica.HighWatermarkOffset {
		start = in.Offset
	}
	return recordDeletion{partition: p, offset: start}, err
}

// deletedEverywhere updates the response, and reports whether it is final.
func (a *API) deletedEverywhere(c *call, d recordDeletion) bool {
	low, err := d.partition.LowWatermark()
	d.result.LowWatermark, d.result.ErrorCode = low, a.reportError(c, err)
	return err != nil || low >= d.offset
}

func partitionsOfDeletions(all []recordDeletion) []*replica.Partition {
	partitions := make([]*replica.Partition, len(all))
	for i, d := range all {
		partitions[i] = d.partition
	}
	return partitions
}

func (a *API) parkDeletions(c *call, waiting []recordDeletion, timeout time.Duration, done func()) {
	final := make([]bool, len(waiting))
	ready := replica.AllReady(len(waiting), func(i int) bool {
		final[i] = a.deletedEverywhere(c, waiting[i])
		return final[i]
	})
	c.beginWait(a.Clock())
	a.Replicas.Park(c.ctx, partitionsOfDeletions(waiting), timeout, ready, func(bool) {
		c.endWait(a.Clock())
		for i, d := range waiting {
			if !final[i] {
				d.result.ErrorCode = a.reportError(c, kerr.RequestTimedOut)
			}
		}
		done()
	})
}
