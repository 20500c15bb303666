package backuprun

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/test/harness/must"
	"tidemark/tidemarktest"
)

// lastPass runs the pass at which the timeout ends.
func (f *fixture) lastPass() (result Result, err error) {
	r := newRun(f.Options)
	if result.Point, err = r.runPass(f.t.Context(), 1, func() bool { return true }); err == nil {
		result.Expired, err = r.expire()
	}
	must.Succeed(f.t, r.writer.Close())
	return result, err
}

func (f *fixture) omits(want ...string) Result {
	f.t.Helper()
	r, err := f.lastPass()
	must.Succeed(f.t, err)
	if !slices.Equal(r.Point.Unavailable(), want) ||
		slices.ContainsFunc(want, func(name string) bool { return topicOf(r, name) != nil }) {
		f.t.Fatalf("got %+v, want a point without %v", r.Point, want)
	}
	return r
}

// failLookups uses an error that only the next pass retries.
func (f *fixture) failLookups(topics ...string) (stop func()) {
	return edit(f, kmsg.ListOffsets, func(r *kmsg.ListOffsetsResponse) {
		for _, topic := range r.Topics {
			if slices.Contains(topics, topic.Topic) {
				topic.Partitions[0].ErrorCode = kerr.OperationNotAttempted.Code
			}
		}
	})
}

func TestUnavailableTopicKeepsItsLastPointAndItsCopy(t *testing.T) {
	f := newFixture(t, nil)
	f.Keep = time.Nanosecond
	f.write("a", large, "last")
	complete := f.backUp()
	f.write("b", "x")
	stop := f.failLookups("a")
	if err := f.onePass(); err == nil {
		t.Error("a topic was omitted before the timeout")
	}
	for range 3 {
		f.expect(f.omits("a"), "b", "0:x")
	}
	f.expect(complete, "a", "0:"+large, "1:last")
	stop()
	r := f.backUp()
	f.expect(r, "a", "0:"+large, "1:last")
	if r.Expired != 2 || r.FetchedBytes > 200 || len(r.Damage) > 0 {
		t.Errorf("got %+v", r)
	}
}

func TestUnavailableInternalTopics(t *testing.T) {
	f := newFixture(t, nil)
	must.Succeed(t, f.admin.CommitAllOffsets(t.Context(), "g", kadm.OffsetsList{{Topic: "a"}}.Offsets()),
		f.client(kgo.TransactionalID("t")).BeginTransaction())
	for _, topics := range [][]string{{kafka.TransactionsTopic}, {"a", "b"}} {
		stop := f.failLookups(topics...)
		if r, err := f.lastPass(); r.Point != nil || !strings.Contains(fmt.Sprint(err), topics[0]+"-") {
			t.Errorf("without %v: got %+v and %v", topics, r.Point, err)
		}
		stop()
	}
	f.failLookups(kafka.OffsetsTopic)
	f.omits(kafka.OffsetsTopic)
}

// The high watermarks of the coordinators stay before the Complete record, and topic "a" seems to lack its marker.
func TestStuckTransactionOmitsOnlyTheTopicWithoutAMarker(t *testing.T) {
	f := newFixture(t, nil)
	c, id := f.client(kgo.TransactionalID("t")), topicOf(f.backUp(), "a").ID
	must.Succeed(t, c.BeginTransaction())
	f.produce(c, "a", "1")
	f.produce(c, "b", "1")
	ends := must.Value(f.admin.ListEndOffsets(t.Context(), kafka.TransactionsTopic))[kafka.TransactionsTopic]
	must.Succeed(t, c.EndTransaction(t.Context(), kgo.TryCommit))
	f.client(kgo.ConsumeTopics("b"), kgo.FetchIsolationLevel(kgo.ReadCommitted())).PollRecords(t.Context(), 1)
	edit(f, kmsg.ListOffsets, func(r *kmsg.ListOffsetsResponse) {
		for _, topic := range r.Topics {
			for i, p := range topic.Partitions {
				if topic.Topic == kafka.TransactionsTopic {
					topic.Partitions[i].Offset = min(p.Offset, ends[p.Partition].Offset+1)
				}
			}
		}
	})
	edit(f, kmsg.Fetch, func(r *kmsg.FetchResponse) {
		for _, topic := range r.Topics {
			if topic.TopicID == id {
				topic.Partitions[0].LastStableOffset = 0
			}
		}
	})
	r := f.omits("a")
	f.expect(r, "b", "0:1")
	if !strings.Contains(r.Point.Omitted[0].What, "in a-0 is still waiting for its markers") {
		t.Error(r.Point.Omitted)
	}
}

// Each sample of the coordinators has a new decision of an application that reads "a" and writes "b".
func TestOnlyTransactionsThatAffectATopicPreventItsCut(t *testing.T) {
	for selected, omitted := range map[string][]string{"c": nil, "ac": {"a"}, "abc": {"a", "b"}} {
		t.Run(selected, func(t *testing.T) {
			f := newFixture(t, nil)
			must.Succeed(t, f.CreateTopic(t.Context(), "c", 1, nil),
				f.admin.CommitAllOffsets(t.Context(), "g", kadm.OffsetsList{{Topic: "a"}}.Offsets()))
			f.write("c", "x")
			c := f.client(kgo.TransactionalID("t"))
			commit := func(ctx context.Context, _ *tidemarktest.Request) kmsg.Response {
				must.Succeed(t, c.BeginTransaction())
				f.produce(c, "b", "1")
				id, epoch, err := c.ProducerID(ctx)
				r := must.Value((&kmsg.TxnOffsetCommitRequest{TransactionalID: "t", Group: "g", ProducerID: id,
					ProducerEpoch: epoch, Generation: -1, Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "a",
						Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{}}}}}).RequestWith(ctx, c))
				must.Succeed(t, err, kerr.ErrorForCode(r.Topics[0].Partitions[0].ErrorCode), c.EndTransaction(ctx, kgo.TryCommit))
				return nil
			}
			commit(t.Context(), nil)
			f.Inject(kmsg.ListOffsets, tidemarktest.Fault{Topic: kafka.TransactionsTopic, Hook: commit})
			f.Wanted = func(topic string) bool { return strings.Contains(selected, topic) }
			f.expect(f.omits(omitted...), "c", "0:x")
		})
	}
}
