package brokertest

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
)

// AlterShareStart moves the group "queue" in partitions of the topic "a".
func AlterShareStart(t *testing.T, c *kgo.Client, offset int64, partitions ...int32,
) *kmsg.AlterShareGroupOffsetsResponse {
	topic := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: "a"}
	for _, p := range partitions {
		topic.Partitions = append(topic.Partitions,
			kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: p, StartOffset: offset})
	}
	request := kmsg.AlterShareGroupOffsetsRequest{GroupID: "queue",
		Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{topic}}
	var answer *kmsg.AlterShareGroupOffsetsResponse
	eventually.True(t, "the group's coordinator", func() bool {
		answer = must.Value(request.RequestWith(t.Context(), c))
		return !IsLoading(answer.ErrorCode)
	})
	return answer
}

// IsLoading reports whether an error code means that the coordinator is not ready yet.
func IsLoading(code int16) bool {
	return code == kerr.CoordinatorLoadInProgress.Code || code == kerr.CoordinatorNotAvailable.Code ||
		code == kerr.NotCoordinator.Code
}
