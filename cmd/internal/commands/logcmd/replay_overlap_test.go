package logcmd

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/tidemarktest"
)

// delayProduce holds the first Produce request of a replay while a function runs.
func (s *replayScene) delayProduce(meanwhile func()) {
	s.broker.Inject(kmsg.Produce, tidemarktest.Fault{Times: 1,
		Match: func(r *tidemarktest.Request) bool { return r.ClientID == "log-replay" },
		Hook: func(context.Context, *tidemarktest.Request) kmsg.Response {
			meanwhile()
			return nil
		}})
}

// A batch of one run arrives after another run has finished, and the broker has forgotten the producer in between,
// because the records are old.
func TestReplayNoticesDuplicatesOfAForgottenProducer(t *testing.T) {
	t.Parallel()
	for name, count := range map[string]int{"one batch": 1, "several batches": 60} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := tidemarktest.Start(t, tidemarktest.Options{Config: map[string]string{"offsets.topic.num.partitions": "1",
				"producer.id.expiration.check.interval.ms": "20"}})
			s := replaySceneAt(t, b.Addr())
			s.broker = b
			s.now = s.now.AddDate(0, 0, -2)
			s.client = s.dial(kgo.DisableIdempotentWrite())
			s.create("a", 1)
			s.create("b", 1)
			s.fill("a", 1, count)
			const flags = "--topic a --as b --apply"
			s.delayProduce(func() {
				if output, status := s.replay(flags); status != 0 {
					t.Error(output)
				}
				eventually.True(t, "the expiry of the producer", func() bool {
					described := must.Value(s.admin.DescribeProducers(t.Context(), kadm.TopicsSet{"b": {0: {}}}))
					return len(described.SortedProducers()) == 0
				})
			})
			s.expect(flags, 2, "twice or out of order", "pass --as")
		})
	}
}

func TestReplayReportsAFailedCheckForDuplicates(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	s.create("a", 1)
	s.create("b", 1)
	s.fill("a", 1, 3)
	const flags = "--topic a --as b --apply"
	s.delayProduce(func() {
		if output, status := s.replay(flags); status != 0 {
			t.Error(output)
		}
		var offsetsWereRead atomic.Bool
		s.broker.Inject(kmsg.OffsetFetch, tidemarktest.Fault{
			Hook: func(context.Context, *tidemarktest.Request) kmsg.Response {
				offsetsWereRead.Store(true) // this is how the run learns of the other one
				return nil
			}})
		s.broker.Inject(kmsg.Fetch, tidemarktest.Fault{Err: kerr.TopicAuthorizationFailed,
			Match: func(*tidemarktest.Request) bool { return offsetsWereRead.Load() }})
	})
	s.expect(flags, 2, "could not check whether this run and the other one", "another run of this replay")
}

// The first run has written its records, but another one saves a later plan before it can save its checkpoints.
func TestReplayKeepsTheCheckpointsOfALaterPlan(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	s.create("a", 1)
	s.create("b", 1)
	want := s.fill("a", 1, 3)
	const flags = "--topic a --as b --apply --catch-up"
	var later atomic.Pointer[[]*kgo.Record]
	s.delayProduce(func() {
		next := *s
		next.now = s.now.Add(time.Second)
		later.Store(new(next.fill("a", 1, 2)))
		if output, status := next.replay(flags); status != 0 {
			t.Error(output)
		}
	})
	if output, status := s.replay(flags); status != 2 {
		t.Errorf("the first run exits with %d:\n%s", status, output)
	}
	s.expect(flags, 0, "nothing to do")
	s.expectRecords("b", slices.Concat(want, *later.Load())...)
}

// While a run starts, another one saves a plan with newer records and another partition.
func TestReplayFollowsAPlanThatIsNewerThanItsStart(t *testing.T) {
	t.Parallel()
	for _, flags := range []string{"--topic a --as b --apply", "--topic a --as b --apply --catch-up"} {
		s := newReplayScene(t)
		s.create("a", 1)
		s.create("b", 2)
		want := s.fill("a", 1, 3)
		var later atomic.Pointer[[]*kgo.Record]
		s.broker.Inject(kmsg.OffsetFetch, tidemarktest.Fault{Times: 1,
			Hook: func(context.Context, *tidemarktest.Request) kmsg.Response {
				next := *s
				next.now = s.now.Add(time.Second)
				must.Value(s.admin.CreatePartitions(t.Context(), 1, "a"))
				next.client = s.dial()                  // the old client knows only one partition
				later.Store(new(next.fill("a", 2, 40))) // one batch for each partition
				defer s.broker.Inject(kmsg.Produce, tidemarktest.Fault{Err: kerr.InvalidRecord}).Remove()
				if output, status := next.replay(flags); status == 0 {
					t.Errorf("the other run has not failed:\n%s", output)
				}
				return nil
			}})
		s.expect(flags, 0)
		s.expectRecords("b", slices.Concat(want, *later.Load())...)
	}
}

func TestReplayDoesNotReadATargetThatIsCreatedWhileItStarts(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	s.create("a1", 1)
	want := s.fill("a1", 1, 3)
	var others atomic.Pointer[[]*kgo.Record]
	s.broker.Inject(kmsg.Metadata, tidemarktest.Fault{Topic: "all", Times: 1, After: true,
		Hook: func(context.Context, *tidemarktest.Request) kmsg.Response {
			s.create("all", 1)
			others.Store(new(s.fill("all", 1, 2)))
			return nil
		}})
	s.expect("--topic a* --as all --apply", 0, "topic all is not read, because it is the target")
	s.expectRecords("all", slices.Concat(*others.Load(), want)...)
}
