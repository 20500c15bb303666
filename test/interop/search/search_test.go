//go:build oracle

package search

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/proc"
)

const (
	timeRange = " --from 2024-01-01T12:20:00Z --to 2024-01-01T12:30:00Z"
	committed = " --isolation read_committed"
)

var partitions = []struct {
	topic string
	index int32
}{{"orders", 0}, {"orders", 1}, {"payments", 0}} // payments-1 stays empty

func TestLogToolsAgainstKafka(t *testing.T) {
	kafka := node.Start(t, node.Kafka{}, node.Quick, node.LongSessions,
		map[string]string{"auto.create.topics.enable": "true", "log.retention.ms": "-1"})
	admin := kadm.NewClient(kafka.Client(t))
	fill(t, kafka, admin)
	topics := must.Value(admin.ListTopicsWithInternal(t.Context())).Names()
	cluster, dir := "--bootstrap-server="+kafka.Addr, kafka.Dir()

	// These run first because Kafka creates topics asynchronously.
	for _, command := range [][]string{{"find", "--time", "earliest"}, {"cat"}, {"histogram"}, {"top"},
		{"export", "-o", t.TempDir()}} {
		r := proc.Run(t, "", proc.Tidemark(t), slices.Concat([]string{"log"}, command, []string{cluster, "--topic=typo"})...)
		if r.Exit != 2 || !strings.Contains(r.Stderr, "typo") {
			t.Errorf("%s of an unknown topic: %+v", command[0], r)
		}
	}
	for command, count := range map[string]int{
		"find --time earliest":                          4,
		"find --time max":                               4,
		"find --time 2024-01-01T12:50:00Z":              4,
		"find --time 2024-01-01T12:20:00Z --nearest":    4,
		"find --offset 130":                             4,
		"cat":                                           3 * 5 * 60,
		"cat --control":                                 3 * (5*60 + 2),
		"cat" + committed:                               3 * 3 * 60,
		"cat" + timeRange:                               3 * 5 * 10,
		"cat --sort time" + timeRange + committed:       3 * 3 * 10,
		"cat --from 70 --to 75":                         3 * 5,
		"cat --last 70" + committed:                     3 * 70,
		"cat --max-lateness 1h" + timeRange:             3 * 5 * 10,
		"cat --grep aborted":                            3 * 60,
		"cat --grep aborted|open" + committed:           0,
		"cat --key-equals order-1":                      3 * 5,
		"cat --key-equals order-1 --newest" + committed: 2,
		"histogram --exact --by day":                    2,
		"histogram --exact --by minute" + timeRange:     2,
		"top":                        10,
		"top --by value" + timeRange: 10,
	} {
		t.Run(command, func(t *testing.T) { compare(t, count, runLog(t, command, cluster), runLog(t, command, dir)) })
	}
	t.Run("export", func(t *testing.T) { compareExports(t, cluster, dir) })

	if groups := must.Value(admin.ListGroups(t.Context())); len(groups) > 0 {
		t.Errorf("the tools created the groups %v", groups.Groups())
	}
	// Even a lookup of a group's coordinator would have created __consumer_offsets.
	if after := must.Value(admin.ListTopicsWithInternal(t.Context())).Names(); !slices.Equal(after, topics) {
		t.Errorf("the topics changed from %v to %v", topics, after)
	}
}

// fill writes five runs of 60 records to each partition: two without a transaction, and a committed, an aborted and an
// open transaction. Each run has one record for each minute of the same hour, out of order.
func fill(t *testing.T, kafka *node.Node, admin *kadm.Client) {
	must.Succeed(t, must.Value(admin.CreateTopics(t.Context(), 2, 1, nil, "orders", "payments")).Error())
	produce := func(name string, options ...kgo.Opt) *kgo.Client {
		client := kafka.Client(t, append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
		if name != "plain" {
			must.Succeed(t, client.BeginTransaction())
		}
		var records []*kgo.Record
		for i := range 60 {
			for _, p := range partitions {
				records = append(records, &kgo.Record{Topic: p.topic, Partition: p.index, Key: fmt.Append(nil, "order-", i),
					Value: bytes.Repeat([]byte(name), i+1), Headers: []kgo.RecordHeader{{Key: "run", Value: []byte(name)}},
					Timestamp: time.Date(2024, time.January, 1, 12, i*37%60, 0, 0, time.UTC)})
			}
		}
		for chunk := range slices.Chunk(records, 4*len(partitions)) {
			must.Succeed(t, client.ProduceSync(t.Context(), chunk...).FirstErr())
		}
		return client
	}
	begin := func(name string) *kgo.Client {
		return produce(name, kgo.TransactionalID(name), kgo.TransactionTimeout(15*time.Minute))
	}
	produce("plain", kgo.ProducerBatchCompression(kgo.NoCompression()))
	toAbort, toCommit := begin("aborted"), begin("committed")
	produce("plain", kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	must.Succeed(t, toCommit.EndTransaction(t.Context(), kgo.TryCommit), toAbort.EndTransaction(t.Context(), kgo.TryAbort))
	for _, p := range partitions {
		eventually.True(t, "Kafka has written both markers", func() bool {
			return must.Value(admin.ListCommittedOffsets(t.Context(), p.topic))[p.topic][p.index].Offset == 4*60+2
		})
	}
	begin("open")
}

// runLog runs "tidemark log" on both topics, and returns its JSON objects without the fields that name the source.
func runLog(t *testing.T, command string, args ...string) (objects []string) {
	t.Helper()
	if !strings.HasPrefix(command, "find") && !strings.Contains(command, "--isolation") {
		command += " --isolation read_uncommitted"
	}
	const mayBePartial = " --fail-if-partial=false" // a transaction is open
	args = append(strings.Fields("log "+command+mayBePartial+" --json --zone UTC --topic orders,payments"), args...)
	r := proc.Run(t, "", proc.Tidemark(t), args...)
	if r.Exit != 0 {
		t.Fatalf("%v: %+v", args, r)
	}
	for line := range strings.Lines(r.Stdout) {
		var fields map[string]json.RawMessage
		must.Succeed(t, json.Unmarshal([]byte(line), &fields))
		delete(fields, "dir")
		delete(fields, "dirs")
		objects = append(objects, string(must.Value(json.Marshal(fields))))
	}
	return objects
}

func compare(t *testing.T, count int, fromCluster, fromDir []string) {
	t.Helper()
	if len(fromCluster) != count || len(fromDir) != count {
		t.Errorf("got %d objects from the cluster and %d from the directory, want %d", len(fromCluster), len(fromDir), count)
	}
	for i := range min(len(fromCluster), len(fromDir)) {
		if fromCluster[i] != fromDir[i] {
			t.Fatalf("object %d differs\ncluster:   %s\ndirectory: %s", i, fromCluster[i], fromDir[i])
		}
	}
}

func compareExports(t *testing.T, cluster, dir string) {
	for command, pattern := range map[string]string{
		"export":                  "*/*.log",
		"export" + timeRange:      "*/*.log",
		"export --format parquet": "*.parquet",
		"export --format parquet" + timeRange + committed: "*.parquet",
	} {
		export := func(source string) (files [][]byte) {
			out := t.TempDir()
			runLog(t, command, "-o", out, source)
			for _, name := range must.Value(filepath.Glob(filepath.Join(out, pattern))) {
				files = append(files, must.Value(os.ReadFile(name)))
			}
			return files
		}
		got, want := export(cluster), export(dir)
		if len(want) < len(partitions) || !slices.EqualFunc(got, want, bytes.Equal) {
			t.Errorf("%s: the %d files from the cluster differ from the %d from the directory", command, len(got), len(want))
		}
	}
}
