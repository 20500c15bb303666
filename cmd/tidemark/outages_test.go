package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/tidemarktest"
	"tidemark/vfs"
)

// A clusterCommand is a command line and its result on a healthy cluster.
//
// In the line, CLUSTER stands for --bootstrap-server ADDRESS --command-config FILE, and NEW for an unused name. SOURCE
// is FILE with another user.
type clusterCommand struct {
	line   string
	status int
	output string

	endless    bool // the test interrupts it once the output has appeared
	noLogin    bool // it takes no credentials
	allBrokers bool // its result needs a response from every broker
	diagnoses  bool // it reports each outage instead of overcoming it
}

var clusterCommands = []clusterCommand{
	{line: "backup create CLUSTER --without-credentials DIR", output: "restore point", allBrokers: true},
	{line: "backup restore CLUSTER --apply --topic orders --as NEW BACKUP", output: "2 records"},
	{line: "cluster accept-loss CLUSTER --topic orders --partition 0", allBrokers: true},
	{line: "cluster decommission CLUSTER --broker 7", status: 1, output: "broker 7", allBrokers: true},
	{line: "cluster rebalance CLUSTER", allBrokers: true},
	{line: "cluster set-replication-factor 1 CLUSTER --topic orders", allBrokers: true},
	{line: "container cub kafka-ready -b ADDRESS 1 600", noLogin: true},
	{line: "copy-topic CLUSTER --from ADDRESS --from-config SOURCE --topic orders --as NEW-created",
		output: "records copied: 2"},
	{line: "log cat CLUSTER --topic orders", output: "second"},
	{line: "log cat CLUSTER --topic orders --follow", output: "second", endless: true},
	{line: "log export CLUSTER --topic orders -o DIR", output: "offsets 0 to 1"},
	{line: "log find CLUSTER --topic orders --time 1000", output: "orders-0"},
	{line: "log groups CLUSTER --topic orders --from 0", output: "readers has read", allBrokers: true},
	{line: "log histogram CLUSTER --topic orders", output: "orders"},
	{line: "log repair CLUSTER --config SERVER"},
	{line: "log replay CLUSTER --topic orders --as NEW --apply", output: "wrote 2 records"},
	{line: "log top CLUSTER --topic orders", output: "orders"},
	{line: "log verify CLUSTER --config SERVER"},
	{line: "standby add CLUSTER --node 7 orders", status: 1, output: "7"},
	{line: "standby remove CLUSTER --node 7 orders"},
	{line: "why CLUSTER --timeout 2s", diagnoses: true},

	{line: "kafka-acls CLUSTER --list", status: 1, output: "No Authorizer"},
	{line: "kafka-broker-api-versions CLUSTER", output: "Produce(0)"},
	{line: "kafka-client-metrics CLUSTER --list"},
	{line: "kafka-cluster cluster-id CLUSTER", output: "Cluster ID"},
	{line: "kafka-configs CLUSTER --describe --topic orders", output: "configs for topic orders"},
	{line: "kafka-console-consumer CLUSTER --topic orders --from-beginning --max-messages 2", output: "second"},
	{line: "kafka-console-producer CLUSTER --topic NEW-created --sync"},
	{line: "kafka-console-share-consumer CLUSTER --topic orders --group NEW-share --max-messages 2", output: "second"},
	{line: "kafka-consumer-groups CLUSTER --describe --group readers", output: "orders"},
	{line: "kafka-consumer-perf-test CLUSTER --topic orders --group NEW --num-records 2 --timeout 600000",
		output: ", 2, "},
	{line: "kafka-delegation-tokens CLUSTER --describe", status: 1, output: "Delegation Token"},
	{line: "kafka-delete-records CLUSTER --offset-json-file OFFSETS", output: "low_watermark: 0"},
	{line: "kafka-e2e-latency CLUSTER --topic NEW-created --num-records 1 --producer-acks all --record-size 1",
		output: "Percentiles"},
	{line: "kafka-features CLUSTER describe", output: "metadata.version"},
	{line: "kafka-get-offsets CLUSTER --topic orders", output: "orders:0:2"},
	{line: "kafka-groups CLUSTER --list", output: "readers", allBrokers: true},
	{line: "kafka-leader-election CLUSTER --election-type preferred --topic orders --partition 0", output: "orders-0"},
	{line: "kafka-log-dirs CLUSTER --describe", output: "orders-0", allBrokers: true},
	{line: "kafka-metadata-quorum CLUSTER describe --status", output: "LeaderId"},
	{line: "kafka-producer-perf-test CLUSTER --topic NEW-created --num-records 3 --record-size 1 --throughput -1",
		output: "3 records sent"},
	{line: "kafka-reassign-partitions CLUSTER --list", output: "No partition reassignments"},
	{line: "kafka-replica-verification --broker-list ADDRESS --topics-include orders --report-interval-ms 1",
		output: "max lag is 0", endless: true, noLogin: true},
	{line: "kafka-share-consumer-perf-test CLUSTER --topic orders --group NEW-share --num-records 2 --timeout 600000",
		output: ", 2, "},
	{line: "kafka-share-groups CLUSTER --list", allBrokers: true},
	{line: "kafka-streams-application-reset CLUSTER --application-id NEW --input-topics orders --dry-run", output: "Done"},
	{line: "kafka-streams-groups CLUSTER --list", allBrokers: true},
	{line: "kafka-topics CLUSTER --describe --topic orders", output: "Partition: 0"},
	{line: "kafka-transactions CLUSTER describe-producers --topic orders --partition 0", output: "ProducerId"},
	{line: "kafka-verifiable-consumer CLUSTER --topic orders --group-id NEW --max-messages 2", output: "records_consumed"},
	{line: "kafka-verifiable-producer CLUSTER --topic NEW-created --max-messages 1", output: `"acked":1`},
	{line: "kafka-verifiable-share-consumer CLUSTER --topic orders --group-id NEW-share --max-messages 2",
		output: "records_consumed"},
}

var offlineTools = []string{"kafka-dump-log", "kafka-metadata-shell", "kafka-server-start", "kafka-server-stop",
	"kafka-storage"}

func TestEveryClusterCommandIsTestedWithOutages(t *testing.T) {
	var check func(c *cobra.Command)
	check = func(c *cobra.Command) {
		name := strings.TrimPrefix(c.CommandPath(), "tidemark ")
		connects := c.GroupID == kafkaGroup && !slices.Contains(offlineTools, name)
		for _, flag := range []string{"bootstrap-server", "bootstrap-servers"} {
			connects = connects || c.Flag(flag) != nil && !c.Flag(flag).Hidden && !c.HasSubCommands()
		}
		isRow := func(row clusterCommand) bool { return strings.HasPrefix(row.line, name+" ") }
		if connects && !slices.ContainsFunc(clusterCommands, isRow) {
			t.Errorf("add %s to clusterCommands", name)
		}
		for _, sub := range c.Commands() {
			check(sub)
		}
	}
	check(rootCommand(&cli.Env{}))
}

// The requests have such a long timeout that a command which waits for a silent address exceeds hangTimeout.
const (
	hangTimeout     = 2 * time.Minute
	patientSettings = "request.timeout.ms=300000\ndefault.api.timeout.ms=300000\n"
)

// maxSilentConnections allows five clients their first attempt and a probe.
const maxSilentConnections = 10

func TestCommandsPassOverASilentBootstrapServer(t *testing.T) {
	t.Parallel()
	c := newOutageCluster(t, tidemarktest.Start(t, tidemarktest.Options{Config: outageConfig}).Addr(), "")
	var running sync.WaitGroup
	defer running.Wait()
	for position, list := range map[string]string{"first": "%[1]s,%[2]s", "last": "%[2]s,%[1]s"} {
		running.Go(func() {
			forEachCommand(t, position, func(t *testing.T, command clusterCommand) {
				silent, connections := listenSilently(t)
				if command.diagnoses {
					command.status = 1
					command.output = silent
				}
				c.expect(t, command, fmt.Sprintf(list, silent, c.address), c.settings)
				if n := connections.Load(); n > maxSilentConnections {
					t.Errorf("%d connections to the silent address", n)
				}
			})
		})
	}
}

func TestCommandsPassOverAFrozenBroker(t *testing.T) {
	t.Parallel()
	b := tidemarktest.Start(t, tidemarktest.Options{Config: outageConfig})
	c := newOutageCluster(t, b.Addr(), "")
	silent, connections := listenSilently(t)
	host, port, _ := cli.HostPort(silent)
	b.Inject(kmsg.Metadata, tidemarktest.Fault{After: true,
		Match: func(r *tidemarktest.Request) bool { return r.ClientID != setupClientID },
		Hook: func(_ context.Context, r *tidemarktest.Request) kmsg.Response {
			response := r.Response.(*kmsg.MetadataResponse)
			response.Brokers = append(response.Brokers, kmsg.MetadataResponseBroker{NodeID: 9, Host: host, Port: int32(port)})
			return response
		}})
	forEachCommand(t, "frozen", func(t *testing.T, command clusterCommand) {
		if !command.allBrokers && !command.diagnoses {
			c.expect(t, command, c.address, c.settings)
		}
	})
	if connections.Load() == 0 {
		t.Error("no command has chosen the frozen broker")
	}
}

func TestCommandsAndRefusedLogins(t *testing.T) {
	t.Parallel()
	address, _ := startNodeWithLogin(t, outageConfig)
	c := newOutageCluster(t, address, librdkafkaLogin)
	var refusals atomic.Int32
	forEachCommand(t, "later", func(t *testing.T, command clusterCommand) {
		if !command.noLogin && !command.diagnoses {
			faults := new(loginFaults)
			c.expect(t, command, address, c.settings, kgo.Dialer(faults.dial))
			refusals.Add(faults.refusals.Load())
		}
	})
	if refusals.Load() == 0 {
		t.Error("no login was refused")
	}
	forEachCommand(t, "first", func(t *testing.T, command clusterCommand) {
		if !command.noLogin {
			command.endless = false
			output, _ := c.run(t, command, address, strings.Replace(c.settings, "topsecret", "wrong", 1))
			if !strings.Contains(output, "Invalid username or password") || strings.Contains(output, "still trying") {
				t.Errorf("wrong credentials are not reported:\n%s", output)
			}
		}
	})
}

// commandSlots keeps the commands of all tests within a low limit of open files. This process holds both ends of each
// connection.
var commandSlots = make(chan struct{}, vfs.Descriptors()/32)

// forEachCommand runs the subtests at once, because they spend their time waiting.
func forEachCommand(t *testing.T, prefix string, test func(*testing.T, clusterCommand)) {
	var running sync.WaitGroup
	for _, command := range clusterCommands {
		name, _, _ := strings.Cut(strings.ReplaceAll(command.line, " CLUSTER", " -"), " -")
		commandSlots <- struct{}{}
		running.Go(func() {
			defer func() { <-commandSlots }()
			t.Run(prefix+"/"+name, func(t *testing.T) { test(t, command) })
		})
	}
	running.Wait()
}

func TestSearchAtTheConnectionLimit(t *testing.T) {
	t.Parallel()
	address := tidemarktest.Start(t, tidemarktest.Options{
		Config: map[string]string{"max.connections.per.ip": "3", "num.partitions": "20"}}).Addr()
	cluster := " --topic orders --bootstrap-server " + address
	expectCommand(t, "kafka-console-producer"+cluster, 0)
	expectCommand(t, "log cat --from time:1800000 --grep hello"+cluster, 0, "hello", "!TLS")
}
