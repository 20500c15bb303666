package producer

import (
	"context"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/tidemarktest"
)

// transcript collects the output of several goroutines.
type transcript struct {
	sync.Mutex
	text strings.Builder
}

func (o *transcript) Write(p []byte) (int, error) {
	o.Lock()
	defer o.Unlock()
	return o.text.Write(p)
}

func (o *transcript) String() string {
	o.Lock()
	defer o.Unlock()
	return o.text.String()
}

func brokerWithTopic(t *testing.T) *tidemarktest.Broker {
	t.Helper()
	b := tidemarktest.Start(t, tidemarktest.Options{})
	if err := b.CreateTopic(t.Context(), "t", 3, nil); err != nil {
		t.Fatal(err)
	}
	return b
}

// produceWith runs a tool on topic t. In line, " +" stands for --command-property.
func produceWith(ctx context.Context, b *tidemarktest.Broker, tool cli.Tool, input, line string) string {
	var out transcript
	env := &cli.Env{Stdin: strings.NewReader(input), Stdout: io.Discard, Stderr: &out, Now: time.Now}
	tool.Run(ctx, env, strings.Fields(strings.ReplaceAll("--topic t --bootstrap-server "+b.Addr()+" "+line, " +",
		" --command-property ")))
	return out.String()
}

// traffic sums up the Produce requests that a broker received.
type traffic struct {
	sync.Mutex
	acks             int16
	batches, largest int
	partitions       map[int32]bool
}

func (s *traffic) add(r *tidemarktest.Request) bool {
	s.Lock()
	defer s.Unlock()
	request := r.Body.(*kmsg.ProduceRequest)
	s.acks = request.Acks
	for _, p := range request.Topics[0].Partitions {
		s.batches, s.largest, s.partitions[p.Partition] = s.batches+1, max(s.largest, len(p.Records)), true
	}
	return false
}

func TestSettingsShapeRequests(t *testing.T) {
	const console = "--request-timeout-ms 60000 --timeout 60000 --reader-property parse.key=true "
	const load = "--num-records 60 --throughput -1 --record-size "
	const roundRobin = "+partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner"
	b := brokerWithTopic(t)
	for line, holds := range map[string]func(*traffic) bool{
		console:                               func(s *traffic) bool { return s.acks == -1 && s.batches == 1 },
		console + "--request-required-acks 1": func(s *traffic) bool { return s.acks == 1 },
		console + roundRobin:                  func(s *traffic) bool { return len(s.partitions) == 3 },
		console + "+buffer.memory=200":        func(s *traffic) bool { return s.batches > 1 && s.largest <= 200 },
		console + "+batch.size=100":           func(s *traffic) bool { return s.largest <= 100 && len(s.partitions) == 1 },
		load + "100 +batch.size=1000":         func(s *traffic) bool { return s.batches > 6 && s.largest <= 1000 },
		load + "2000 +batch.size=1000":        func(s *traffic) bool { return s.batches == 60 },
		load + "100 " + roundRobin:            func(s *traffic) bool { return len(s.partitions) == 3 },

		console + "--sync +partitioner.ignore.keys=true +batch.size=20": func(s *traffic) bool {
			return len(s.partitions) > 1
		},
	} {
		tool, seen := ConsoleTool, &traffic{partitions: map[int32]bool{}}
		if strings.HasPrefix(line, load) {
			tool = PerfTool
		}
		spy := b.Inject(kmsg.Produce, tidemarktest.Fault{Match: seen.add, Drop: true})
		said := produceWith(t.Context(), b, tool, strings.Repeat("k\tv\n", 60), line)
		spy.Remove()
		seen.Lock()
		if said != "" || !holds(seen) {
			t.Errorf("%s: %+v\n%s", line, seen, said)
		}
	}
}

func TestConsoleProducerGivesUp(t *testing.T) {
	type fault = tidemarktest.Fault
	stall := fault{Delay: time.Hour}
	for _, c := range []struct {
		key        kmsg.Key
		fault      fault
		line, want string
		requests   int // 0: any number
	}{
		{kmsg.InitProducerID, fault{Err: kerr.ClusterAuthorizationFailed}, "", "ClusterAuthorizationException", 1},
		{kmsg.Metadata, fault{Err: kerr.TopicAuthorizationFailed}, "", "Not authorized to access topics: [t]", 1},
		{kmsg.Produce, fault{Err: kerr.NotEnoughReplicas}, "+retries=2", "NotEnoughReplicasException", 3},
		{kmsg.Produce, fault{Drop: true}, "+retries=0", "NetworkException", 1},
		{kmsg.Produce, stall, "+retries=0 +request.timeout.ms=100", "due to timeout", 0},
		{kmsg.Produce, stall, "+linger.ms=0 +request.timeout.ms=100 +delivery.timeout.ms=100", "100 ms has passed", 0},
		{kmsg.Metadata, stall, "--max-block-ms 20", "not present in metadata after 20 ms", 0},
	} {
		b := brokerWithTopic(t)
		injected := b.Inject(c.key, c.fault)
		said := produceWith(t.Context(), b, ConsoleTool, "v\n", "+retry.backoff.ms=1 +request.timeout.ms=60000 "+c.line)
		if !strings.Contains(said, c.want) || c.requests > 0 && injected.Hits() != c.requests {
			t.Errorf("want %q after %d requests, got %d and:\n%s", c.want, c.requests, injected.Hits(), said)
		}
	}
}

func TestPerfRunWithinOneMillisecond(t *testing.T) {
	var out strings.Builder
	s := newPerfStats(&out, func() time.Time { return time.UnixMilli(1) }, 2, 5000, false)
	s.printTotal()
	s.record(0, 0, 1)
	s.printTotal()
	for _, want := range []string{"0 records sent, 0.000000 records/sec (0.00 MB/sec)", "1000.000000 records/sec"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("want %q in:\n%s", want, &out)
		}
	}
}

func TestPerfToolLimitsTheWaitForMemory(t *testing.T) {
	b := brokerWithTopic(t)
	b.Inject(kmsg.Produce, tidemarktest.Fault{Delay: time.Hour})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var out transcript
	exhausted := func() bool { return strings.Contains(out.String(), "BufferExhaustedException") }
	go func() {
		for ctx.Err() == nil && !exhausted() {
			time.Sleep(10 * time.Millisecond)
		}
		cancel()
	}()
	PerfTool.Run(ctx, &cli.Env{Stdout: &out, Stderr: &out, Now: time.Now}, strings.Fields("--bootstrap-server "+b.Addr()+
		" --topic t --num-records 1000 --throughput -1 --record-size 200"+
		" --command-property buffer.memory=300 max.block.ms=100"))
	if !exhausted() {
		t.Errorf("got:\n%s", &out)
	}
}

func TestUnauthorizedProducerDoesNotWaitForItsTopic(t *testing.T) {
	b := tidemarktest.Start(t, tidemarktest.Options{Config: map[string]string{"auto.create.topics.enable": "false"}})
	if err := b.CreateTopic(t.Context(), "T", 1, nil); err != nil {
		t.Fatal(err)
	}
	b.Inject(kmsg.InitProducerID, tidemarktest.Fault{Err: kerr.ClusterAuthorizationFailed})
	said := produceWith(t.Context(), b, ConsoleTool, "v\n", "+retry.backoff.ms=1 +request.timeout.ms=60000")
	if !strings.Contains(said, "ClusterAuthorizationException") || !strings.Contains(said, "did you mean topic T") {
		t.Errorf("got:\n%s", said)
	}
}
