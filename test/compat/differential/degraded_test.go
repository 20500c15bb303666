package differential

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/pair"
	"tidemark/test/harness/rawclient"
	"tidemark/test/harness/recording"
	"tidemark/test/harness/simnet"
)

// TestDegradedCluster compares the responses of broker 1 while broker 2 lacks the client's listener, while it is
// stopped, and after it has been unregistered.
func TestDegradedCluster(t *testing.T) {
	rec := recording.Open(t)
	var kafka, tidemark map[string]any
	simnet.Run(t, func(t *testing.T, nw *simnet.Network) { tidemark = describeDegraded(t, cluster.Go, nw) })
	if recording.Live {
		kafka = describeDegraded(t, cluster.Java, nil)
	}
	for key, got := range byKey(tidemark) {
		if want := recording.Value(t, rec, key, func() string { return asText(kafka[key]) }); asText(got) != want {
			t.Errorf("%s:\nKafka    %s\nTidemark %s", key, want, asText(got))
		}
	}
}

func describeDegraded(t *testing.T, program cluster.Program, nw *simnet.Network) map[string]any {
	c := cluster.New(t, cluster.Options{Combined: []cluster.Program{program}, Brokers: []cluster.Program{program},
		Network: nw, Settings: node.LongSessions})
	first, second := c.Broker(1), c.Broker(2)
	ownListener := first.AddListener("OWN", "PLAINTEXT")
	first.Settings["tidemark.controller.open"] = "true"
	c.Format(t)
	c.Launch(t)
	c.CreateTopic(t, "t", nil, []int32{1, 2}, []int32{2, 1})
	c.CreateTopic(t, "offline", nil, []int32{1}, []int32{2})
	c.CreateTopic(t, "__consumer_offsets", nil, []int32{2})
	c.CreateTopic(t, "__transaction_state", nil, []int32{2})

	responses := map[string]any{}
	describe := func(stage, addr string, brokers int) {
		// A broker applies the metadata in order, so it has caught up once it serves a newer topic.
		awaitBrokers(t, first, brokers)
		c.CreateTopic(t, stage, nil, []int32{1})
		conn := rawclient.New(must.Value(first.Network.DialContext(t.Context(), "tcp", addr)))
		defer conn.Close()
		s := &side{Broker: &pair.Broker{Addr: addr}}
		s.waitFor(t, "a new topic", func() bool {
			response := conn.Do(t, listOffsets(1, -1, 0, stage, offsetQuery{0, -1, -1})(s))
			return response.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].ErrorCode == 0
		})
		normalize := []change{hide("TopicID", "Host", "Port"), sorted("Topics", "Partitions", "Brokers")}
		for _, r := range describingRequests() {
			tree := s.tree(t, conn.Do(t, r))
			for _, change := range normalize {
				tree = change(s, tree)
			}
			if brokers > 1 { // Kafka picks one at random
				delete(tree.(map[string]any), "ControllerID")
			}
			responses[fmt.Sprintf("%s: %s v%d %s", stage, kmsg.NameForKey(r.Key()), r.GetVersion(),
				recording.Digest(r.AppendTo(nil)))] = tree
		}
	}
	describe("no-listener", ownListener, 2)
	second.Stop(t)
	describe("stopped", first.Addr, 1)
	must.Value(c.Request(t.Context(), &kmsg.UnregisterBrokerRequest{BrokerID: second.ID}))
	describe("unregistered", first.Addr, 1)
	return responses
}

func awaitBrokers(t *testing.T, n *cluster.Node, want int) {
	cluster.Retry(t, fmt.Sprint(want, " brokers"), func(ctx context.Context) error {
		m, err := n.Metadata(ctx)
		if err == nil && len(m.Brokers) != want {
			return errors.New("another number is live")
		}
		return err
	})
}

func describingRequests() (all []kmsg.Request) {
	add := func(from, to int16, build func(version int16) kmsg.Request) {
		for v := from; v <= to; v++ {
			all = append(all, build(v))
		}
	}
	add(0, 13, func(v int16) kmsg.Request { return metadata(v, []string{"t", "offline"}, false)(nil) })
	add(0, 2, func(v int16) kmsg.Request {
		return &kmsg.DescribeClusterRequest{Version: v, EndpointType: 1, IncludeFencedBrokers: true}
	})
	for kind := range int8(2) {
		add(int16(kind), 6, func(v int16) kmsg.Request {
			return &kmsg.FindCoordinatorRequest{Version: v, CoordinatorType: kind, CoordinatorKey: "g",
				CoordinatorKeys: []string{"g"}}
		})
	}
	add(1, 11, func(v int16) kmsg.Request {
		return listOffsets(v, -1, 0, "offline", offsetQuery{0, -1, -1}, offsetQuery{1, -1, -1})(nil)
	})
	add(2, 4, func(v int16) kmsg.Request {
		return &kmsg.OffsetForLeaderEpochRequest{Version: v, ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{
			{Topic: "offline", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{Partition: 1}}}}}
	})
	add(1, 9, func(v int16) kmsg.Request {
		return &kmsg.OffsetFetchRequest{Version: v, Group: "g", Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g"}},
			Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{0}}}}
	})
	add(0, 6, func(v int16) kmsg.Request { return &kmsg.DescribeGroupsRequest{Version: v, Groups: []string{"g"}} })
	add(0, 1, func(v int16) kmsg.Request {
		return &kmsg.ConsumerGroupDescribeRequest{Version: v, Groups: []string{"g"}}
	})
	add(0, 5, func(v int16) kmsg.Request { return &kmsg.ListGroupsRequest{Version: v} })
	return append(all,
		&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 10,
			Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: "t"}, {Topic: "offline"}}},
		&kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{
			{Topic: "t", Partitions: []int32{1}}, {Topic: "offline", Partitions: []int32{1}}}},
		&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"g"}})
}
