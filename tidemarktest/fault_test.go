package tidemarktest

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka/protocol"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// world is a broker with the topic "t".
type world struct {
	*Broker
	t   *testing.T
	ctx context.Context
}

func newWorld(t *testing.T) world {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	b := Start(t, Options{Config: map[string]string{"offsets.topic.num.partitions": "1",
		"transaction.state.log.num.partitions": "1"}})
	check(t, b.CreateTopic(ctx, "t", 1, nil))
	return world{b, t, ctx}
}

func (w world) client(opts ...kgo.Opt) *kgo.Client {
	const soon = 10 * time.Millisecond
	c, err := kgo.NewClient(append(opts, kgo.SeedBrokers(w.Addr()), kgo.DefaultProduceTopic("t"),
		kgo.MetadataMinAge(soon), kgo.FetchMaxWait(soon), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.RetryBackoffFn(func(int) time.Duration { return soon }))...)
	check(w.t, err)
	w.t.Cleanup(c.Close)
	return c
}

func (w world) produce(c *kgo.Client) error {
	return c.ProduceSync(w.ctx, kgo.StringRecord("v")).FirstErr()
}

func (w world) produceLater() <-chan error {
	done := make(chan error, 1)
	w.client().Produce(w.ctx, kgo.StringRecord("v"), func(_ *kgo.Record, err error) { done <- err })
	return done
}

func (w world) wantRecords(n int64) {
	w.t.Helper()
	ends, err := kadm.NewClient(w.client()).ListEndOffsets(w.ctx, "t")
	check(w.t, errors.Join(err, ends.Error()))
	if got := ends["t"][0].Offset; got != n {
		w.t.Errorf("the topic has %d records, want %d", got, n)
	}
}

func TestProducerRetries(t *testing.T) {
	plain := []kgo.Opt{kgo.DisableIdempotentWrite()}
	for name, tt := range map[string]struct {
		fault   Fault
		opts    []kgo.Opt
		records int64
	}{
		"error before":           {Fault{Err: kerr.NotEnoughReplicas}, plain, 1},
		"error after":            {Fault{Err: kerr.RequestTimedOut, After: true}, plain, 3},
		"drop before":            {Fault{Drop: true}, plain, 1},
		"drop after":             {Fault{Drop: true, After: true}, plain, 3},
		"drop after, idempotent": {Fault{Drop: true, After: true}, nil, 1},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			tt.fault.Times = 2
			fault := w.Inject(kmsg.Produce, tt.fault)
			check(t, w.produce(w.client(tt.opts...)))
			w.wantRecords(tt.records)
			if fault.Hits() != 2 {
				t.Errorf("%d hits, want 2", fault.Hits())
			}
		})
	}
}

func TestFaultSelectsRequestsUntilRemoved(t *testing.T) {
	w := newWorld(t)
	w.Inject(AnyRequest, Fault{Topic: "other", Err: kerr.TopicAuthorizationFailed})
	fault := w.Inject(kmsg.Produce, Fault{Topic: "t", Err: kerr.InvalidRecord,
		Match: func(r *Request) bool { return r.ClientID == "unlucky" }})
	check(t, w.Restart())
	check(t, w.produce(w.client()))
	unlucky := w.client(kgo.ClientID("unlucky"))
	for range 2 {
		if err := w.produce(unlucky); !errors.Is(err, kerr.InvalidRecord) {
			t.Fatalf("got %v, want INVALID_RECORD", err)
		}
	}
	fault.Remove()
	fault.Remove()
	check(t, w.produce(unlucky))
	w.wantRecords(2)
	configs, err := kadm.NewClient(unlucky).DescribeTopicConfigs(w.ctx, "other")
	if !errors.Is(err, kerr.TopicAuthorizationFailed) {
		t.Errorf("configs of the other topic: %v, %v", configs, err)
	}
}

func TestFaultsFormASequenceAcrossConnections(t *testing.T) {
	w := newWorld(t)
	w.Inject(kmsg.ListGroups, Fault{Times: 3, Err: &kerr.Error{Code: 1}})
	w.Inject(kmsg.ListGroups, Fault{Times: 2, Err: &kerr.Error{Code: 2}})
	codes := make([]int16, 7)
	var clients sync.WaitGroup
	for i := range codes {
		c := dial(t, w.Broker)
		clients.Go(func() { codes[i] = c.ask(&kmsg.ListGroupsRequest{}).(*kmsg.ListGroupsResponse).ErrorCode })
	}
	clients.Wait()
	if slices.Sort(codes); !slices.Equal(codes, []int16{0, 0, 1, 1, 1, 2, 2}) {
		t.Errorf("error codes %v", codes)
	}
}

func TestErrorReachesAConsumerInAFetchSession(t *testing.T) {
	w := newWorld(t)
	idle := w.Inject(kmsg.Fetch, Fault{Times: 1, Match: func(r *Request) bool { return len(r.Topics) == 0 }})
	c := w.client(kgo.ConsumeTopics("t"))
	check(t, idle.Wait(w.ctx, 1))
	w.Inject(kmsg.Fetch, Fault{Topic: "t", Times: 1, Err: kerr.TopicAuthorizationFailed})
	errs := c.PollFetches(w.ctx).Errors()
	if len(errs) != 1 || errs[0].Topic != "t" || !errors.Is(errs[0].Err, kerr.TopicAuthorizationFailed) {
		t.Fatalf("got %v", errs)
	}
	check(t, w.produce(c))
	if fetches := c.PollFetches(w.ctx); fetches.NumRecords() != 1 {
		t.Errorf("after the fault: %d records, %v", fetches.NumRecords(), fetches.Err())
	}
}

func TestClientRecoversFromAnErrorAtEveryStep(t *testing.T) {
	w := newWorld(t)
	loading := kerr.CoordinatorLoadInProgress
	faults := map[kmsg.Key]*Injection{}
	for key, err := range map[kmsg.Key]*kerr.Error{
		kmsg.ApiVersions: kerr.UnsupportedVersion, kmsg.FindCoordinator: kerr.CoordinatorNotAvailable,
		kmsg.InitProducerID: loading, kmsg.Produce: kerr.NotLeaderForPartition, kmsg.EndTxn: loading,
		kmsg.OffsetFetch: loading, kmsg.Fetch: kerr.NotLeaderForPartition, kmsg.OffsetCommit: kerr.NotCoordinator,
	} {
		faults[key] = w.Inject(key, Fault{Err: err, Times: 1})
	}
	faults[kmsg.Metadata] = w.Inject(kmsg.Metadata, Fault{Topic: "t", Err: kerr.LeaderNotAvailable, Times: 1})
	producer := w.client(kgo.TransactionalID("x"))
	check(t, producer.BeginTransaction())
	check(t, w.produce(producer))
	check(t, producer.EndTransaction(w.ctx, kgo.TryCommit))
	consumer := w.client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	fetches := consumer.PollFetches(w.ctx)
	check(t, fetches.Err())
	check(t, consumer.CommitRecords(w.ctx, fetches.Records()...))
	for key, fault := range faults {
		if fault.Hits() != 1 {
			t.Errorf("%s: %d hits", key.Name(), fault.Hits())
		}
	}
}

func TestDelayKeepsTheOrderOfAConnection(t *testing.T) {
	w := newWorld(t)
	const delay = 30 * time.Millisecond
	w.Inject(kmsg.DeleteTopics, Fault{Delay: delay, Times: 1})
	c, began := dial(t, w.Broker), time.Now()
	request := &kmsg.DeleteTopicsRequest{TopicNames: []string{"t"}, TimeoutMillis: 60_000}
	c.send(request)
	c.send(request)
	for _, want := range []int16{0, kerr.UnknownTopicOrPartition.Code} {
		got := c.receive(request).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode
		if took := time.Since(began); got != want || took < delay {
			t.Errorf("error %d after %v, want %d after at least %v", got, took, want, delay)
		}
	}
}

func TestRemoveEndsADelay(t *testing.T) {
	w := newWorld(t)
	fault := w.Inject(kmsg.Produce, Fault{Delay: time.Hour})
	done := w.produceLater()
	check(t, fault.Wait(w.ctx, 1))
	w.wantRecords(0)
	fault.Remove()
	check(t, <-done)
	w.wantRecords(1)
	ended, cancel := context.WithCancel(w.ctx)
	cancel()
	if err := fault.Wait(ended, 100); !errors.Is(err, context.Canceled) {
		t.Errorf("Wait returned %v", err)
	}
}

func TestOutageBetweenAppendAndResponse(t *testing.T) {
	w := newWorld(t)
	fault := w.Inject(kmsg.Produce, Fault{After: true, Delay: time.Hour})
	done := w.produceLater()
	check(t, fault.Wait(w.ctx, 1))
	w.wantRecords(1)
	check(t, w.Close())
	if len(done) > 0 {
		t.Fatalf("the producer got a response: %v", <-done)
	}
	fault.Remove()
	check(t, w.Restart())
	check(t, <-done)
	w.wantRecords(1)
}

func TestHookRestartsTheBroker(t *testing.T) {
	w := newWorld(t)
	restarted := make(chan error, 1)
	w.Inject(kmsg.Produce, Fault{Times: 1, After: true, Hook: func(context.Context, *Request) kmsg.Response {
		restarted <- w.Restart()
		return nil
	}})
	check(t, w.produce(w.client(kgo.DisableIdempotentWrite())))
	check(t, <-restarted)
	w.wantRecords(2)
}

func TestHookChangesTheResponse(t *testing.T) {
	w := newWorld(t)
	const size = 200_000 // large enough to be sent from the file
	producer := w.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	check(t, producer.ProduceSync(w.ctx, kgo.SliceRecord(make([]byte, size))).FirstErr())
	w.Inject(kmsg.Fetch, Fault{Times: 1, After: true, Hook: func(_ context.Context, r *Request) kmsg.Response {
		r.Response.(*kmsg.FetchResponse).Topics[0].Partitions[0].HighWatermark = 42
		return r.Response
	}})
	fetches := w.client(kgo.ConsumeTopics("t")).PollFetches(w.ctx)
	check(t, fetches.Err())
	if p := fetches[0].Topics[0].Partitions[0]; p.HighWatermark != 42 || len(p.Records[0].Value) != size {
		t.Errorf("high watermark %d, value of %d bytes", p.HighWatermark, len(p.Records[0].Value))
	}
}

func TestConnectionClosesIfNoResponseFits(t *testing.T) {
	w := newWorld(t)
	w.Inject(kmsg.Produce, Fault{Err: kerr.NotLeaderForPartition})
	w.Inject(kmsg.ListGroups, Fault{Hook: func(context.Context, *Request) kmsg.Response { return &kmsg.FetchResponse{} }})
	for _, request := range []kmsg.Request{&kmsg.ProduceRequest{Version: 7, Acks: 0}, &kmsg.ListGroupsRequest{}} {
		c := dial(t, w.Broker)
		c.send(request)
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
			t.Errorf("%T: got %v, want a closed connection", request, err)
		}
	}
}

type countingHandler int

func (h *countingHandler) Handle(context.Context, *protocol.Request, func(protocol.Response)) { *h++ }

func TestOtherAPIsAreNotDecoded(t *testing.T) {
	var b Broker
	b.Inject(kmsg.Fetch, Fault{Drop: true})
	b.Inject(kmsg.Produce, Fault{Drop: true}).Remove()
	var calls countingHandler
	x, request := &interceptor{next: &calls, faults: &b.faults}, &protocol.Request{}
	if n := testing.AllocsPerRun(1000, func() { x.Handle(t.Context(), request, nil) }); n != 0 || calls < 1000 {
		t.Errorf("%v allocations per request, %d requests passed on", n, calls)
	}
}
