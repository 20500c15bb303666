//go:build !race

package broker_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/broker"
	"tidemark/test/harness/allocs"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
	"tidemark/test/harness/rawclient"
	"tidemark/vfs"
)

// The limits include the client's encoding of the request.
func TestOffsetRequestsAllocateLittlePerPartition(t *testing.T) {
	const partitions = 500
	b := must.Value(brokertest.TryStart(t, broker.Options{FS: vfs.NewMem(), Properties: map[string]string{
		"log.dirs": "/data", "listeners": "PLAINTEXT://127.0.0.1:0", brokertest.AdminKey: "",
		"offsets.topic.num.partitions": "1"}}))
	defer brokertest.Stop(t, b)
	conn := rawclient.Dial(t, b.Addresses()[0])
	conn.Do(t, &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: 60_000,
		Topics: []kmsg.CreateTopicsRequestTopic{{Topic: "a", NumPartitions: partitions, ReplicationFactor: 1}}})
	conn.Do(t, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})

	var ids []int32
	offsets := kmsg.OffsetCommitRequestTopic{Topic: "a"}
	for id := range int32(partitions) {
		ids = append(ids, id)
		offsets.Partitions = append(offsets.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: id})
	}
	commit := &kmsg.OffsetCommitRequest{Version: 9, Group: "g", Generation: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{offsets}}
	for ; ; time.Sleep(10 * time.Millisecond) {
		if code := conn.Do(t, commit).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode; code == 0 {
			break
		} else if !brokertest.IsLoading(code) {
			t.Fatalf("commit: error code %d", code)
		}
	}
	fetch := func(topics ...kmsg.OffsetFetchRequestGroupTopic) kmsg.Request {
		return &kmsg.OffsetFetchRequest{Version: 9, RequireStable: true,
			Groups: []kmsg.OffsetFetchRequestGroup{{Group: "g", MemberEpoch: -1, Topics: topics}}}
	}
	for name, c := range map[string]struct {
		request kmsg.Request
		bytes   uint64
	}{
		"commit":      {commit, 700},
		"fetch all":   {fetch(), 300},
		"fetch named": {fetch(kmsg.OffsetFetchRequestGroupTopic{Topic: "a", Partitions: ids}), 300},
		"fetch v7": {&kmsg.OffsetFetchRequest{Version: 7, Group: "g",
			Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "a", Partitions: ids}}}, 360},
	} {
		t.Run(name, func(t *testing.T) {
			allocs.AtMost(t, c.bytes*partitions, func() {
				must.Succeed(t, conn.Send(c.request))
				must.Value(conn.ReceiveBody(c.request))
			})
		})
	}
}
