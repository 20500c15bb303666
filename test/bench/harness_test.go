//go:build linux && (oracle || long)

package bench

import (
	"encoding/json"
	"errors"
	"flag"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/record"
	"tidemark/test/harness/benchpage"
	"tidemark/test/harness/manual"
	"tidemark/test/harness/repo"
)

// answering is a connection to a server that answers every request with one response.
func answering(t *testing.T, r kmsg.Response) *wire {
	client, server := net.Pipe()
	t.Cleanup(func() { client.Close(); server.Close() })
	text := r.AppendTo([]byte{0, 0, 0, 0, 0, 0, 0, 1, 0})
	text[2], text[3] = byte((len(text)-4)>>8), byte(len(text)-4)
	go func() {
		for {
			if _, err := server.Write(text); err != nil {
				return
			}
		}
	}()
	w := &wire{conn: client}
	w.in = newReader(client)
	return w
}

// Responses are read by hand as they are by kmsg.
func TestResponses(t *testing.T) {
	produced := kmsg.NewPtrProduceResponse()
	produced.Version = 9
	produced.Topics = []kmsg.ProduceResponseTopic{{Topic: "topic", Partitions: []kmsg.ProduceResponseTopicPartition{
		{Partition: 3, ErrorCode: kerr.NotLeaderForPartition.Code}}}}
	if err := answering(t, produced).produced(); !errors.Is(err, kerr.NotLeaderForPartition) {
		t.Errorf("produce: %v", err)
	}
	listed := kmsg.NewPtrListOffsetsResponse()
	listed.Version = 7
	listed.Topics = []kmsg.ListOffsetsResponseTopic{{Topic: "topic", Partitions: []kmsg.ListOffsetsResponseTopicPartition{
		{Partition: 3, Timestamp: 17, Offset: 1 << 40}}}}
	if offset, err := answering(t, listed).lookedUp(); err != nil || offset != 1<<40 {
		t.Errorf("lookup: %d, %v", offset, err)
	}
	set, err := batch(10, 100, base, record.None)
	if err != nil {
		t.Fatal(err)
	}
	moveTo(set, 10, base+5)
	if !record.Batch(set).ValidCRC() || record.Batch(set).MaxTimestamp() != base+14 {
		t.Error("a batch that was moved is not valid")
	}
	fetched := kmsg.NewPtrFetchResponse()
	fetched.Version = 12
	fetched.Topics = []kmsg.FetchResponseTopic{{Topic: "topic", Partitions: []kmsg.FetchResponseTopicPartition{
		{Partition: 3, RecordBatches: append(set, set[:len(set)/2]...), // the second is cut
			AbortedTransactions: []kmsg.FetchResponseTopicPartitionAbortedTransaction{{ProducerID: 1}, {FirstOffset: 2}}}}}}
	w := answering(t, fetched)
	if n, next, err := w.fetched(0); err != nil || n != len(set) || next != 10 {
		t.Errorf("fetch: %d bytes, next offset %d, %v; want %d and 10", n, next, err, len(set))
	}
	if n := testing.AllocsPerRun(100, func() { _, _, _ = w.fetched(0) }); n > 0 {
		t.Errorf("%v allocations for a fetch", n)
	}
}

// The number of a question is where kmsg reads it.
func TestRequestTemplates(t *testing.T) {
	q := vary(fetchRequest("topic", 0, mark, 500, 1))
	r := fetchRequest("topic", 0, 1<<33, 500, 1)
	if string(q.with(1<<33)) != string(appendFrame(nil, r)) {
		t.Error("offset of a fetch")
	}
	q = vary(produceRequest("topic", int32(mark>>32), []byte("records")))
	if string(q.with(7)) != string(appendFrame(nil, produceRequest("topic", 7, []byte("records")))) {
		t.Error("partition of a produce request")
	}
}

func TestHeadlineTable(t *testing.T) {
	d := &document{Workloads: map[string][]round{"gzip": {
		{figures{cpuEach: 8, resident: 600}, figures{cpuEach: 2, resident: 40}, figures{cpuEach: 1}},
		{Kafka: figures{cpuEach: 10}, Tidemark: figures{cpuEach: 2}},
		{Kafka: figures{cpuEach: 30}, Tidemark: figures{cpuEach: 3}},
	}}}
	const want = "| 10.0 | 2.00 | **0.2** (0.1–0.25) | 1.00 | 600 / 40.0 |"
	table := d.headlineTable(headlineSuite.workloads)
	if !strings.Contains(table, want) || strings.Contains(table, "fsync") {
		t.Errorf("want the line %q, and none of a case that was not measured, in\n%s", want, table)
	}
}

var rewriteFlag = flag.Bool("rewrite", false, "let TestPage update the pages and the README from the stored figures")

// The pages show the stored figures, and the README shows those of the pages.
func TestPage(t *testing.T) {
	read := func(file string) (d *document) {
		text, err := os.ReadFile(repo.Path(file))
		if err := errors.Join(err, json.Unmarshal(text, &d)); err != nil {
			t.Fatal(err)
		}
		return d
	}
	check := func(block, file string, tables func(*document) string) {
		d := read(file)
		manual.Section(t, repo.Path(benchpage.PageOf(block)), block, d.Block(tables(d)), *rewriteFlag)
	}
	for _, s := range []suite{headlineSuite, defaultsSuite, patternSuite} {
		check(s.block, s.file, s.text)
	}
	check("production", productionFile, (*document).productionBlock)
	check("growth", figuresFile, (*document).growthTables)
	readmeSection(t, repo.Path("."), *rewriteFlag)
}

func TestWorkloadNamesAreUnique(t *testing.T) {
	seen := map[string]bool{}
	for _, w := range slices.Concat(headlineSuite.workloads, defaultsSuite.workloads, patternSuite.workloads) {
		if seen[w.name] {
			t.Errorf("two workloads are named %s", w.name)
		}
		seen[w.name] = true
	}
}
