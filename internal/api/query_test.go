package api

import (
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/protocol"
)

// fullBudget is the owner of a request while the budget has no room for answers.
type fullBudget struct{ awaited []int64 }

func (*fullBudget) FreeBody()            {}
func (*fullBudget) Resume(work func())   { go work() }
func (*fullBudget) Reserve(n int64) bool { return n == 0 }

func (b *fullBudget) AwaitRoom(n int64) error {
	b.awaited = append(b.awaited, n)
	return nil
}

func (b *fullBudget) ask(w *world, req kmsg.Request) (answer protocol.Response) {
	w.Handle(w.t.Context(), &protocol.Request{Header: protocol.RequestHeader{Key: req.Key(), Version: req.GetVersion()},
		Body: req.AppendTo(nil), Conn: w.conn, Owner: b}, func(r protocol.Response) { answer = r })
	return answer
}

func TestQueriesWaitForRoomForTheirAnswers(t *testing.T) {
	w := newWorld(t)
	w.topic("t", 2, self)
	topic := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "t"}
	for _, req := range []kmsg.Request{
		&kmsg.MetadataRequest{Version: 1}, &kmsg.DescribeLogDirsRequest{}, &kmsg.DescribeACLsRequest{Version: 1,
			ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1},
		&kmsg.DescribeConfigsRequest{Resources: slices.Repeat([]kmsg.DescribeConfigsRequestResource{topic}, 500)},
		&kmsg.DescribeTopicPartitionsRequest{}, &kmsg.ListConfigResourcesRequest{}, &kmsg.DescribeClientQuotasRequest{},
		&kmsg.DescribeUserSCRAMCredentialsRequest{}, &kmsg.DescribeProducersRequest{}, &kmsg.DescribeGroupsRequest{},
	} {
		var budget fullBudget
		size := budget.ask(w, req).Body.MemoryBytes()
		if size == 0 || !slices.Equal(budget.awaited, []int64{size}) {
			t.Errorf("%T: an answer of %d bytes after waits for %v", req, size, budget.awaited)
		}
	}
}

func TestOldFetchConvertsOnlyWithRoom(t *testing.T) {
	w := newWorld(t)
	w.topic("t", 1, self)
	ask[*kmsg.ProduceResponse](w, produceRequest(t, "t", 1, 0))
	req := fetchRequest("t", -1, 0, 0)
	req.SetVersion(3)
	without := read[*kmsg.FetchResponse](t, req, new(fullBudget).ask(w, req)).Topics[0].Partitions[0]
	with := ask[*kmsg.FetchResponse](w, req).Topics[0].Partitions[0]
	if without.ErrorCode != none || len(without.RecordBatches) > 0 || len(with.RecordBatches) == 0 {
		t.Errorf("without room: %+v; with room: %+v", without, with)
	}
}
