package logcmd

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/output/progressbar"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/tidemarktest"
	"tidemark/vfs"
)

// brokerWithTopics returns a client of a new broker, and the flag that selects that broker.
func brokerWithTopics(t *testing.T, partitions int32, topics ...string) (*kgo.Client, string) {
	b := tidemarktest.Start(t, tidemarktest.Options{Config: map[string]string{"allow.everyone.if.no.acl.found": "true",
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}})
	for _, topic := range topics {
		must.Succeed(t, b.CreateTopic(t.Context(), topic, partitions, nil))
	}
	return tieredNode{T: t}.dial(b.Addr()), " --bootstrap-server " + b.Addr()
}

func TestCatFindsAnOrderInACluster(t *testing.T) {
	client, cluster := brokerWithTopics(t, 2, "orders", "payments")
	produce := func(topic string, partition int32, key string, value []byte, age time.Duration) {
		must.Succeed(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Partition: partition, Key: []byte(key),
			Value: value, Timestamp: time.Now().Add(-age * time.Hour)}).FirstErr())
	}
	produce("orders", 0, "order-4711", []byte("shipped"), 1)
	produce("orders", 0, "order-4711", nil, 2)
	produce("orders", 1, "order-4711", []byte("draft"), 72)
	produce("orders", 1, "order-47110", []byte("other"), 5)
	produce("orders", 1, "order-4711", []byte("placed"), 4)
	produce("payments", 1, "order-4711", []byte("paid"), 3)
	check := func(flags string, status int, want string, messages ...string) {
		t.Helper()
		command := "cat" + cluster + " --topic orders,payments --key-equals order-4711 --from yesterday " + flags
		if got := strings.ReplaceAll(positions(expectLog(t, command, status, messages...)), "\n", ";"); got != want {
			t.Errorf("%s: got %s, want %s", flags, got, want)
		}
	}
	check("", 0, "orders-0 0;orders-0 1;orders-1 2;payments-1 0;")
	check("--sort time", 0, "orders-1 2;payments-1 0;orders-0 1;orders-0 0;")
	check("--sort time --limit 1 --partition 0", 0, "orders-0 1;")
	check("--newest", 0, "orders-0 1;payments-1 0;", "orders-0: offset 1 is a tombstone")
	check("--newest --topic ordres", 2, "orders-0 1;payments-1 0;", "ordres: no such topic", "did you mean orders?")
	check("--decode", 2, "", "the topic _schemas does not exist")
	check("--partition 2", 2, "", "the partitions of orders are 0, 1")

	admin := kadm.NewClient(client)
	if topics := must.Value(admin.ListTopicsWithInternal(t.Context())); len(topics) != 2 {
		t.Errorf("the searches have created topics: %v", topics.Names())
	}
	must.Value(admin.CreateACLs(t.Context(), kadm.NewACLs().Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).
		Allow("User:*").AllowHosts("*").Operations(kadm.OpDescribe)))
	check("--partition 1", 2, "payments-1 0;", "orders: cannot read partition 1")
	check("--newest", 2, "payments-1 0;", "orders: cannot read partitions 0 and 1", "the search is incomplete")
	expectLog(t, "top --json --fail-if-partial"+cluster, 2, `"kind":"unreadable"`, `"type":"large"`)
}

func TestCatDecodesWithTheSchemasOfACluster(t *testing.T) {
	dir := withKeysOfEveryKind(t)
	client, cluster := brokerWithTopics(t, 1, "_schemas", "registry", "people")
	for to, from := range map[string]string{"_schemas": "_schemas", "registry": "_schemas", "people": "people"} {
		var records []*kgo.Record
		must.Succeed(t, inspect.Cat(vfs.OS(), offlinetest.Target(t, vfs.OS(), dir+"/"+from+"-0"), commitlog.DefaultConfig(),
			inspect.CatOptions{}, func(r inspect.Record) error {
				records = append(records, &kgo.Record{Topic: to, Key: r.Key, Value: r.Value})
				return nil
			}))
		must.Succeed(t, client.ProduceSync(t.Context(), records...).FirstErr())
	}
	for _, flag := range []string{"--decode", "--schemas registry", "--schemas " + dir} {
		expectLog(t, `cat --topic people --key-equals "customer-17" `+flag+cluster, 0, "\t\"customer-17\"\t")
	}
}

func TestSearchFlagsThatConflict(t *testing.T) {
	_, cluster := brokerWithTopics(t, 1)
	for command, advice := range map[string]string{
		"cat":                                       "pass --bootstrap-server",
		"cat --command-config c dir":                "needs --bootstrap-server",
		"cat dir" + cluster:                         "with --topic",
		"top --config c" + cluster:                  "--command-config",
		"export --set a=b" + cluster:                "the brokers apply",
		"cat --history latest" + cluster:            "specify the bucket",
		"cat --topic __cluster_metadata" + cluster:  "specify its directory",
		"top --invert dir":                          "needs a filter",
		"histogram --producer 1 --producer 2 dir":   "--producer 5,7",
		"export --header a=b -o out dir":            "need --format parquet",
		"groups s3://bucket":                        "has no committed offsets",
		"cat --newest --key-equals a --limit 1 dir": "one record for each key",
		"cat --key-equals a --key-equals b dir":     "specify one key",
		"cat --key-equals a --key-hex 00 dir":       "only one of",
		"cat --follow dir":                          "needs a running cluster",
		"cat --follow --to 5" + cluster:             "has no end",
		"cat --last -1 dir":                         "0 or more",
		"cat --last 1 --newest --key-equals a dir":  "--last or --follow",
		"cat --max-lateness 5" + cluster:            "such as 0s",
		"cat --sort key dir":                        "offset or time",
	} {
		expectLog(t, command, 2, advice)
	}
}

func TestClientSettingsOfASearch(t *testing.T) {
	_, cluster := brokerWithTopics(t, 1, "orders")
	file := t.TempDir() + "/client.properties"
	command := "cat --command-config " + file + cluster
	expectLog(t, command, 2, "--command-config", "no such file")
	must.Succeed(t, os.WriteFile(file, []byte("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN"), 0o600))
	expectLog(t, command, 2, "JAAS")
}

func TestSearchSkipsTheRemoteLogMetadata(t *testing.T) {
	_, cluster := brokerWithTopics(t, 1, "orders", "__remote_log_metadata")
	if out := expectLog(t, "find --time latest"+cluster, 0); strings.Contains(out, "__remote") {
		t.Errorf("got %s", out)
	}
	expectLog(t, "find --time latest --topic _*,orders"+cluster, 0, "__remote_log_metadata-0")
}

func TestCorruptBatchFailsTheSearchOfACluster(t *testing.T) {
	for bootstrap, fails := range map[string]bool{"": false, "kafka1:9092": true} {
		o := newOptions(&cli.Env{Stdout: t.Output(), Stderr: t.Output()})
		o.cluster.Bootstrap = bootstrap
		o.omitCorrupt(target.Target{Topic: "orders"}, 1)
		if incomplete, err := o.clusterIncomplete(), o.finishOmitted(); incomplete != fails || (err != nil) != fails {
			t.Errorf("--bootstrap-server %q: got %t and %v", bootstrap, incomplete, err)
		}
	}
}

type sourceOfSize struct{ scan.Source }

func (sourceOfSize) Info() scan.Info { return scan.Info{Start: 100, End: 500} }

func TestLongSearchOfAClusterPrintsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		o := newOptions(&cli.Env{Stdout: t.Output(), Stderr: &out})
		p := o.startClusterProgress("cat", []target.Target{{Source: sourceOfSize{}}})
		p.Add(100)
		time.Sleep(progressbar.LineInterval * 3 / 2)
		p.End()
		if out.String() != "progress: 100 of 400 offsets (25%)\n" {
			t.Errorf("got %q", out.String())
		}
	})
}

// positions reduces the output of cat to its first two columns.
func positions(out string) string {
	var text []byte
	for line := range strings.Lines(out) {
		columns := strings.SplitN(line, "\t", 3)
		text = fmt.Appendln(text, columns[0], columns[1])
	}
	return string(text)
}

func TestSearchOfAClusterFailsAtAHoleWithoutRetries(t *testing.T) {
	b := brokertest.Start(t, brokertest.DirWithoutSegments(t, 2), nil)
	for _, filter := range []string{"", " --key k", " --key absent"} {
		_, errs, status := callLog(t, "cat --topic orders --bootstrap-server "+b.Addresses()[0]+filter)
		if status != 2 || !strings.Contains(errs, "offsets 2 to 4 were not read") || strings.Contains(errs, "gave up") {
			t.Errorf("cat%s: status %d and\n%s", filter, status, errs)
		}
	}
}
