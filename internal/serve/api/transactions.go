package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka"
)

// deferred returns a handler that decodes the request and calls handle, which may respond later from any goroutine.
func deferred[Q kmsg.Request](key, minVersion, maxVersion int16,
	handle func(a *API, c *call, request Q, done func(kmsg.Response))) handler {
	return decoding(key, minVersion, maxVersion, func(a *API, c *call, request Q) {
		handle(a, c, request, func(r kmsg.Response) { c.reply(c.encode(r)) })
	})
}

// txnErrorCode returns the error code for a transactional request. fencedSince is the first version of the request that
// knows PRODUCER_FENCED. Older clients get INVALID_PRODUCER_EPOCH.
func (a *API) txnErrorCode(c *call, fencedSince int16, err error) int16 {
	if errors.Is(err, txn.ErrFenced) && c.version() < fencedSince {
		err = kafka.Reject(kerr.InvalidProducerEpoch, err.Error()) // the log and tidemark why show the text
	}
	return a.reportError(c, err)
}

// topicPartitions flattens a request's topics into a list of partitions.
func topicPartitions[T any](topics []T, each func(T) (string, []int32)) []kafka.TopicPartition {
	var all []kafka.TopicPartition
	for _, t := range topics {
		name, partitions := each(t)
		for _, p := range partitions {
			all = append(all, kafka.TopicPartition{Topic: name, Partition: p})
		}
	}
	return all
}
