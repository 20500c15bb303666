package broker_test

import (
	"encoding/binary"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
)

// responseBytes returns the size of the response to a request, or 0 if the broker closes the connection.
func responseBytes(t *testing.T, b *broker.Broker, request kmsg.Request) int {
	t.Helper()
	c := must.Value(net.Dial("tcp", b.Addresses()[0]))
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	must.Value(c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, request, 1)))
	var size uint32
	if err := binary.Read(c, binary.BigEndian, &size); err != nil && err != io.EOF {
		t.Fatal(err)
	}
	return int(size)
}

func times[T any](n int, entry T) []T { return slices.Repeat([]T{entry}, n) }

// repeating returns the requests whose responses repeat everything for a repeated name, with one name n times.
func repeating(n int) []kmsg.Request {
	groups, partitions := times(n, "g"), make([]int32, n)
	return []kmsg.Request{
		&kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "t",
			Partitions: times(n, kmsg.ListOffsetsRequestTopicPartition{Timestamp: -1, MaxNumOffsets: 9})}}},
		&kmsg.OffsetFetchRequest{Version: 1, Group: "g",
			Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: partitions}}},
		&kmsg.OffsetFetchRequest{Version: 8, Groups: times(n, kmsg.OffsetFetchRequestGroup{Group: "g"})},
		&kmsg.DescribeGroupsRequest{Version: 5, Groups: groups},
		&kmsg.DescribeConfigsRequest{Version: 4, IncludeDocumentation: true, Resources: times(n,
			kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"})},
		&kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: partitions}}},
		&kmsg.DescribeTransactionsRequest{TransactionalIDs: groups},
		&kmsg.ConsumerGroupDescribeRequest{Groups: groups},
		&kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: groups},
		&kmsg.StreamsGroupDescribeRequest{Groups: groups},
		&kmsg.DescribeShareGroupOffsetsRequest{Groups: times(n, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: "g"})},
	}
}

func TestRepeatedNamesAreServedUpToALimit(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, t.TempDir(), nil)
	must.Value(kadm.NewClient(brokertest.Client(t, b)).CreateTopic(t.Context(), 1, 1, nil, "t"))
	twice, thrice, often := repeating(2), repeating(3), repeating(5000)
	for i, request := range repeating(1) {
		name := kmsg.NameForKey(request.Key())
		one, two, three := responseBytes(t, b, request), responseBytes(t, b, twice[i]), responseBytes(t, b, thrice[i])
		if two <= one || three-two != two-one {
			t.Errorf("%s: answers of %d, %d and %d bytes to a name once, twice and three times", name, one, two, three)
		}
		if n := responseBytes(t, b, often[i]); n > 0 {
			t.Errorf("%s: an answer of %d bytes to a name 5000 times", name, n)
		}
	}
	if n := responseBytes(t, b, repeating(1000)[4]); n > 0 {
		t.Errorf("an answer of %d bytes to the documented configs of a topic 1000 times", n)
	}
	read := &kmsg.ReadShareGroupStateRequest{GroupID: "g", Topics: []kmsg.ReadShareGroupStateRequestTopic{
		{Partitions: make([]kmsg.ReadShareGroupStateRequestTopicPartition, 100)}}}
	if responseBytes(t, b, read) > 0 {
		t.Error("an answer to the state of one share partition 100 times")
	}
}
