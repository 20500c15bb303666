package clustercmd

import (
	"context"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/base/lists"
	"tidemark/test/harness/must"
	"tidemark/test/harness/scripted"
)

func quietEnv() *cli.Env { return &cli.Env{Stdout: io.Discard, Stderr: io.Discard, Now: time.Now} }

func executionOf(moves ...move) *execution {
	r, p := newRunner(&options{maxMoves: defaultMaxMoves}, newOutput(quietEnv(), false), nil), new(plan)
	p.Moves = moves
	return newExecution(r, p, unfinished{})
}

// fakeCluster has two brokers. Broker 1 is up to date, and broker 2 applies no changes. All resources share their
// configs. Someone else is moving the topics "theirs" and "denied".
type fakeCluster struct {
	brokers []kmsg.MetadataResponseBroker

	mu             sync.Mutex
	current, stale map[string]string
}

func connectToFake(t *testing.T, e *execution) {
	f := &fakeCluster{current: map[string]string{string(e.owner()): "1"}}
	f.stale = maps.Clone(f.current)
	listeners := []net.Listener{scripted.Listen(t), scripted.Listen(t)}
	for i, l := range listeners {
		f.brokers = append(f.brokers,
			kmsg.MetadataResponseBroker{NodeID: int32(i + 1), Host: "127.0.0.1", Port: int32(l.Addr().(*net.TCPAddr).Port)})
	}
	scripted.Serve(t, listeners[1], func(r kmsg.Request) kmsg.Response { return f.respond(r, f.stale) })
	addr := scripted.Serve(t, listeners[0], func(r kmsg.Request) kmsg.Response { return f.respond(r, f.current) })
	admin, err := cli.NewAdmin(quietEnv(), cli.Properties{"bootstrap.servers": addr})
	must.Succeed(t, err)
	t.Cleanup(admin.Close)
	e.admin, e.contact = admin, 1
}

func (f *fakeCluster) respond(request kmsg.Request, shown map[string]string) kmsg.Response {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch r := request.(type) {
	case *kmsg.MetadataRequest:
		response := &kmsg.MetadataResponse{Brokers: f.brokers, ControllerID: 1}
		for _, asked := range r.Topics {
			topic := kmsg.MetadataResponseTopic{Topic: asked.Topic,
				Partitions: []kmsg.MetadataResponseTopicPartition{{ISR: []int32{1, 2}}}}
			if *asked.Topic == "denied" {
				topic.ErrorCode = kerr.TopicAuthorizationFailed.Code
			}
			response.Topics = append(response.Topics, topic)
		}
		return response
	case *kmsg.ListPartitionReassignmentsRequest:
		moving := []kmsg.ListPartitionReassignmentsResponseTopicPartition{
			{Replicas: []int32{1, 2, 3}, AddingReplicas: []int32{2, 3}}}
		return &kmsg.ListPartitionReassignmentsResponse{Topics: []kmsg.ListPartitionReassignmentsResponseTopic{
			{Topic: "theirs", Partitions: moving}, {Topic: "denied", Partitions: moving}}}
	case *kmsg.DescribeConfigsRequest:
		resource := kmsg.DescribeConfigsResponseResource{ResourceName: r.Resources[0].ResourceName}
		for key, value := range shown {
			resource.Configs = append(resource.Configs, kmsg.DescribeConfigsResponseResourceConfig{Name: key, Value: &value})
		}
		return &kmsg.DescribeConfigsResponse{Resources: []kmsg.DescribeConfigsResponseResource{resource}}
	case *kmsg.IncrementalAlterConfigsRequest:
		for _, e := range r.Resources[0].Configs {
			delete(f.current, e.Name)
			if e.Value != nil {
				f.current[e.Name] = *e.Value
			}
		}
	}
	return scripted.Usual(request)
}

func TestMarksAreNotReadFromStaleBroker(t *testing.T) {
	t.Parallel()
	for _, writer := range []int32{1, 2} {
		e, topics := executionOf(), []string{"a"}
		connectToFake(t, e)
		e.contact = writer
		_, err := e.setMarks(t.Context(), topics, []move{copyOf("a")})
		must.Succeed(t, err)
		e.contact, e.connected = 2, true
		must.Succeed(t, e.retry(t.Context(), func(ctx context.Context) error {
			_, err := e.setMarks(ctx, topics, nil)
			return err
		}))
		left, err := e.brokerConfigs(t.Context(), 1, clusterDefault)
		must.Succeed(t, err)
		if keys := lists.Without(slices.Sorted(maps.Keys(left)), []string{string(e.owner())}); len(keys) > 0 {
			t.Errorf("after marks were written through broker %d, these configs are left: %v", writer, keys)
		}
	}
}

func TestStaleMetadataIsNotTakenForCancellation(t *testing.T) {
	t.Parallel()
	e, v := executionOf(), twoBrokers("").view
	connectToFake(t, e)
	v.topicIDs = map[string][16]byte{"a": {1}}
	e.active = []*activeMove{{move: copyOf("a"), state: moveAccepted,
		ended: stopwatch{time.Now().Add(-time.Hour)}}}
	e.contact = 2
	if err := e.retireEnded(t.Context(), v); !cli.IsTemporary(err) || e.failure != nil {
		t.Fatalf("with a stale contact, the error is %v and the failure is %v", err, e.failure)
	}
	e.contact = 1
	for range 2 {
		must.Succeed(t, e.retireEnded(t.Context(), v))
	}
	if e.failure == nil || !strings.Contains(e.failure.Error(), "someone else canceled") {
		t.Errorf("with a current contact, the failure is %v", e.failure)
	}
}

// A tiered or compacted replica can be in sync although it is smaller than the others.
func TestOtherPeoplesReplicaInSyncNeedsNoSpace(t *testing.T) {
	e := executionOf()
	connectToFake(t, e)
	e.sizes = map[partitionID]int64{{Topic: "theirs"}: 400, {Topic: "denied"}: 30}
	s, _, err := e.read(t.Context())
	must.Succeed(t, err)
	if got := findBroker(s.brokers, 2).unplaced; got != 30 {
		t.Errorf("broker 2 expects %d bytes, want only the 30 of the topic whose ISR is unknown", got)
	}
}

func TestRequestTimeoutGrowsForSlowCluster(t *testing.T) {
	e := executionOf()
	connectToFake(t, e)
	e.moving = func() bool { return true }
	for tries, want := range map[int]time.Duration{1: pollTimeout, 2: 2 * pollTimeout, 100: e.admin.AttemptTimeout()} {
		e.tries = tries
		if e.requestTimeout() != want {
			t.Errorf("attempt %d has the timeout %v, want %v", tries, e.requestTimeout(), want)
		}
	}
}
