package producer

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/tidemarktest"
)

const keyedLines = "--request-timeout-ms 60000 --reader-property parse.key=true --reader-property ignore.error=true "

func brokerWithConfigs(t *testing.T, partitions int32, configs map[string]string) *tidemarktest.Broker {
	b := tidemarktest.Start(t, tidemarktest.Options{})
	must.Succeed(t, b.CreateTopic(t.Context(), "t", partitions, configs))
	return b
}

// storedKeys returns the keys in partition 0 of topic t.
func storedKeys(t *testing.T, b *tidemarktest.Broker) (keys []string) {
	client := must.Value(kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.ConsumeTopics("t")))
	defer client.Close()
	end, _ := must.Value(kadm.NewClient(client).ListEndOffsets(t.Context(), "t")).Lookup("t", 0)
	for int64(len(keys)) < end.Offset {
		fetches := client.PollFetches(t.Context())
		must.Succeed(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { keys = append(keys, string(r.Key)) })
	}
	return keys
}

// numberedLines returns lines of about 100 bytes, and their keys.
func numberedLines(from, to int) (text string, keys []string) {
	var lines strings.Builder
	for i := from; i < to; i++ {
		keys = append(keys, fmt.Sprint(i))
		fmt.Fprintf(&lines, "%d\t%094d\n", i, i)
	}
	return lines.String(), keys
}

func TestRequestsCarryTheBatchesOfAllPartitions(t *testing.T) {
	for _, lines := range []int{1200, 12000} {
		b := brokerWithConfigs(t, 6, nil)
		requests := b.Inject(kmsg.Produce, tidemarktest.Fault{})
		input, _ := numberedLines(0, lines)
		said := produceWith(t.Context(), b, ConsoleTool, input, keyedLines)
		// Each chunk of input may be sent by itself, and one request would otherwise hold a single batch of 16 KiB.
		if limit := len(input)/(32<<10) + 1; said != "" || requests.Hits() > limit {
			t.Errorf("%d lines took %d requests, want at most %d\n%s", lines, requests.Hits(), limit, said)
		}
	}
}

func TestOnlyTheBadLineFails(t *testing.T) {
	before, first := numberedLines(0, 2000)
	after, last := numberedLines(2000, 4000)
	for _, c := range []struct {
		valueBytes  int
		flags, want string
	}{
		{15_000, "", "RecordTooLargeException"},
		{50_000, "", "RecordTooLargeException"},
		{50_000, "--request-required-acks 1", "RecordTooLargeException"},
		{3 << 20, "", "Line 2001 is 3145732 bytes long, which is larger than 1048576"},
	} {
		b := brokerWithConfigs(t, 1, map[string]string{"max.message.bytes": "10000"})
		input := before + "bad\t" + strings.Repeat("x", c.valueBytes) + "\n" + after
		said := produceWith(t.Context(), b, ConsoleTool, input, keyedLines+c.flags)
		if !strings.Contains(said, c.want) || !strings.Contains(said, "1 record could not be delivered") {
			t.Errorf("%+v: got:\n%.1000s", c, said)
		}
		if got := storedKeys(t, b); !slices.Equal(got, slices.Concat(first, last)) {
			t.Errorf("%+v: the %d stored records are not the other lines in their order", c, len(got))
		}
	}
}

// Every batch is above the topic's limit, so all lines are sent again.
func TestLinesWithoutKeysStayInOrderAfterARejection(t *testing.T) {
	const lines = 5000
	input, _ := numberedLines(0, lines)
	for _, flags := range []string{"", "--command-property partitioner.class=" +
		"org.apache.kafka.clients.producer.RoundRobinPartitioner"} {
		b := brokerWithConfigs(t, 3, map[string]string{"max.message.bytes": "10000"})
		if said := produceWith(t.Context(), b, ConsoleTool, input, "--request-timeout-ms 60000 "+flags); said != "" {
			t.Fatalf("got:\n%.1000s", said)
		}
		client := must.Value(kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.ConsumeTopics("t")))
		defer client.Close()
		var stored int64
		ends := must.Value(kadm.NewClient(client).ListEndOffsets(t.Context(), "t"))
		ends.Each(func(end kadm.ListedOffset) { stored += end.Offset })
		if stored != lines {
			t.Fatalf("%q: %d lines are stored", flags, stored)
		}
		var numbers [3][]string
		for read := 0; read < lines; {
			fetches := client.PollFetches(t.Context())
			must.Succeed(t, fetches.Err())
			for r := range fetches.RecordsAll() {
				_, number, _ := strings.Cut(string(r.Value), "\t")
				numbers[r.Partition] = append(numbers[r.Partition], number)
				read++
			}
		}
		for partition, found := range numbers {
			if !slices.IsSorted(found) {
				t.Errorf("%q: the lines of partition %d are out of order", flags, partition)
			}
		}
	}
}

func TestLongLinesWithoutAcks(t *testing.T) {
	b := brokerWithConfigs(t, 1, map[string]string{"max.message.bytes": "100000"})
	var input strings.Builder
	var want []string
	for i, valueBytes := range []int{20_000, 90_000, 30_000} {
		lines, keys := numberedLines(3000*i, 3000*(i+1))
		fmt.Fprintf(&input, "long\t%s\n%s", strings.Repeat("x", valueBytes), lines)
		want = slices.Concat(want, []string{"long"}, keys)
	}
	said := produceWith(t.Context(), b, ConsoleTool, input.String(), keyedLines+"--request-required-acks 0")
	eventually.True(t, "all lines", func() bool { return len(storedKeys(t, b)) >= len(want) })
	if got := storedKeys(t, b); said != "" || !slices.Equal(got, want) {
		t.Errorf("the %d stored records are not the lines in their order:\n%.1000s", len(got), said)
	}
}

// startConsole runs the console producer on topic t, until wait is called.
func startConsole(t *testing.T, b *tidemarktest.Broker, flags string) (input io.Writer, wait func() string) {
	r, w := io.Pipe()
	var out transcript
	var running sync.WaitGroup
	running.Go(func() {
		ConsoleTool.Run(t.Context(), &cli.Env{Stdin: r, Stdout: io.Discard, Stderr: &out, Now: time.Now},
			strings.Fields("--topic t --timeout 0 --bootstrap-server "+b.Addr()+" "+keyedLines+flags))
	})
	return w, func() string {
		must.Succeed(t, w.Close())
		running.Wait()
		return out.String()
	}
}

func TestTopicThatIsCreatedAgainGetsLines(t *testing.T) {
	for _, acks := range []string{"-1", "1", "0"} {
		b := brokerWithConfigs(t, 1, nil)
		input, wait := startConsole(t, b, "--request-required-acks "+acks)
		fmt.Fprintln(input, "old\tvalue")
		eventually.True(t, "the first line", func() bool { return len(storedKeys(t, b)) == 1 })
		client := must.Value(kgo.NewClient(kgo.SeedBrokers(b.Addr())))
		_, err := kadm.NewClient(client).DeleteTopic(t.Context(), "t")
		client.Close()
		must.Succeed(t, err, b.CreateTopic(t.Context(), "t", 1, nil))
		fmt.Fprintln(input, "new\tvalue")
		eventually.True(t, "a line in the new topic with acks="+acks, func() bool {
			if acks == "0" { // the producer learns of the change only by losing lines
				fmt.Fprintln(input, "new\tvalue")
			}
			return len(storedKeys(t, b)) > 0
		})
		if said := wait(); strings.Contains(said, "ERROR") {
			t.Errorf("acks=%s:\n%.1000s", acks, said)
		}
	}
}

func TestRetryWithoutIdempotenceWarns(t *testing.T) {
	b := brokerWithConfigs(t, 1, nil)
	b.Inject(kmsg.Produce, tidemarktest.Fault{Drop: true, After: true, Times: 1})
	said := produceWith(t.Context(), b, ConsoleTool, "k\tv\n", keyedLines+"--request-required-acks 1")
	if got := storedKeys(t, b); len(got) != 2 || !strings.Contains(said, "duplicates") {
		t.Errorf("%d records are stored after:\n%.1000s", len(got), said)
	}
}

func TestInvalidRecordFailsOnlyItsBatch(t *testing.T) {
	b := brokerWithConfigs(t, 1, map[string]string{"cleanup.policy": "compact"})
	lines, keys := numberedLines(0, 4000)
	said := produceWith(t.Context(), b, ConsoleTool, "no key\n"+lines, keyedLines)
	got := storedKeys(t, b)
	failed := len(keys) - len(got)
	if !strings.Contains(said, "without key") || failed > 16384/100 || !slices.Equal(got, keys[failed:]) ||
		strings.Count(said, "Error when sending") != failed+1 {
		t.Errorf("%d records are stored after:\n%.1000s", len(got), said)
	}
}

func TestRetriesKeepEachLineOnceAndInOrder(t *testing.T) {
	for _, fault := range []tidemarktest.Fault{{Drop: true, After: true, Times: 2},
		{Err: kerr.NotLeaderForPartition, Times: 2}} {
		b := brokerWithConfigs(t, 1, nil)
		b.Inject(kmsg.Produce, fault)
		lines, keys := numberedLines(0, 2000)
		large := "large\t" + strings.Repeat("x", 50_000) + "\n"
		said := produceWith(t.Context(), b, ConsoleTool, lines+large, keyedLines)
		if got := storedKeys(t, b); said != "" || !slices.Equal(got, append(keys, "large")) {
			t.Errorf("%+v: %d records are stored after:\n%.1000s", fault, len(got), said)
		}
	}
}

func TestLineBreaksAcrossReads(t *testing.T) {
	input := iotest.OneByteReader(strings.NewReader("a\r\nb\rc\n\n\r\r\nd\r\n"))
	r := must.Value(newLineReader(&cli.Env{Stdin: input, Now: time.Now}, cli.Properties{}))
	r.maxLineBytes = 1
	var got []string
	for parsed, err := r.next(); err == nil && parsed.value != nil; parsed, err = r.next() {
		got = append(got, string(parsed.value))
	}
	if want := []string{"a", "b", "c", "", "", "", "d"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRestartOfTheBrokerLosesNoLine(t *testing.T) {
	b := brokerWithConfigs(t, 1, nil)
	restarted := make(chan error, 1)
	b.Inject(kmsg.Produce, tidemarktest.Fault{After: true, Times: 1, Drop: true,
		Hook: func(context.Context, *tidemarktest.Request) kmsg.Response {
			restarted <- b.Restart()
			return nil
		}})
	lines, keys := numberedLines(0, 2000)
	said := produceWith(t.Context(), b, ConsoleTool, lines, keyedLines+"+retries=1 +retry.backoff.ms=1")
	must.Succeed(t, <-restarted)
	if got := storedKeys(t, b); strings.Contains(said, "ERROR") || !slices.Equal(got, keys) {
		t.Errorf("%d records are stored after:\n%.1000s", len(got), said)
	}
}
