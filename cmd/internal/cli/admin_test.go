package cli

import (
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/must"
	"tidemark/test/harness/scripted"
)

func TestListOffsetsSendsToAllLeadersAtOnce(t *testing.T) {
	l, both := scripted.Listen(t), make(chan struct{})
	host, port, _ := HostPort(l.Addr().String())
	var arrived atomic.Int32
	address := scripted.Serve(t, l, func(request kmsg.Request) kmsg.Response {
		switch q := request.(type) {
		case *kmsg.MetadataRequest:
			return &kmsg.MetadataResponse{Brokers: []kmsg.MetadataResponseBroker{
				{NodeID: 1, Host: host, Port: int32(port)}, {NodeID: 2, Host: host, Port: int32(port)}}}
		case *kmsg.ListOffsetsRequest:
			if arrived.Add(1) == 2 {
				close(both)
			}
			select {
			case <-both:
			case <-t.Context().Done():
			}
			id := q.Topics[0].Partitions[0].Partition
			return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Topic: "t",
				Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Partition: id, Offset: 10 + int64(id)}}}}}
		}
		return scripted.Usual(request)
	})
	env := &Env{Stdout: io.Discard, Stderr: io.Discard, Now: time.Now}
	admin := must.Value(NewAdmin(env, Properties{"bootstrap.servers": address}))
	defer admin.Close()
	found := must.Value(admin.ListOffsets(t.Context(), []Partition{{"t", 0, 1}, {"t", 1, 2}}, 5))
	if found[0].Offset != 10 || found[1].Offset != 11 {
		t.Errorf("got %+v", found)
	}
}
