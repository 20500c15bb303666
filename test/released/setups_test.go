package released

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	server "tidemark/internal/broker"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/proc"
	"tidemark/tidemarktest"
	"tidemark/vfs"
)

func wantText(t *testing.T, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) {
		t.Errorf("want %q in:\n%s", want, got)
	}
}

// fillSource writes three records to the topic "in", and creates the topic "out".
func (b broker) fillSource(t *testing.T) {
	b.tool(t, "kafka-topics --create --topic in")
	b.tool(t, "kafka-topics --create --topic out")
	b.tool(t, "kafka-producer-perf-test --topic in --num-records 3 --record-size 10 --throughput -1")
}

func (b broker) wantCopy(t *testing.T, notice string) {
	t.Helper()
	r := proc.Run(t, "", proc.Tidemark(t), "copy-topic", "--topic", "in", "--as", "out", "--from", b.address,
		"--bootstrap-server", b.address)
	if r.Exit != 0 {
		t.Fatalf("%+v", r)
	}
	wantText(t, r.Stderr, notice)
	wantText(t, b.tool(t, "kafka-get-offsets --topic out"), "out:0:3\n")
}

func TestCopyFromSourceThatEndsInAGap(t *testing.T) {
	t.Parallel()
	n := node.NewStandalone(t, node.Binary{}, node.Quick)
	n.Start(t)
	b := broker{address: n.Addr}
	b.fillSource(t)
	n.Stop(t)
	must.Succeed(t, os.WriteFile(filepath.Join(n.Dir(), "in-0", layout.FileName(8, layout.Log)), nil, 0o644))
	n.Start(t)
	b.wantCopy(t, "offsets 3 to 7 hold no records")
}

func TestCopyToTargetWithoutInitProducerID(t *testing.T) {
	t.Parallel()
	target := tidemarktest.Start(t, tidemarktest.Options{})
	b := broker{address: target.Addr()}
	b.fillSource(t)
	target.Inject(kmsg.ApiVersions, tidemarktest.Fault{After: true,
		Hook: func(_ context.Context, r *tidemarktest.Request) kmsg.Response {
			versions := r.Response.(*kmsg.ApiVersionsResponse)
			versions.ApiKeys = slices.DeleteFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
				return k.ApiKey == kmsg.InitProducerID.Int16()
			})
			return versions
		}})
	b.wantCopy(t, "a retry may duplicate records")
}

func TestStateMayGrowUpToGOMEMLIMIT(t *testing.T) {
	t.Parallel()
	const groups, partitions, metadataBytes = 140, 20, 32000 // two thirds of the limit
	n := node.NewStandalone(t, node.Binary{Env: []string{"GOMEMLIMIT=110MiB"}}, node.Quick, map[string]string{
		"tidemark.memory.limit.bytes": fmt.Sprint(128 << 20), "offset.metadata.max.bytes": fmt.Sprint(metadataBytes)})
	n.Start(t)
	b, admin := broker{address: n.Addr}, kadm.NewClient(n.Client(t))
	b.tool(t, fmt.Sprint("kafka-topics --create --topic a --partitions ", partitions))
	var offsets kadm.Offsets
	for p := range int32(partitions) {
		offsets.Add(kadm.Offset{Topic: "a", Partition: p, Metadata: strings.Repeat("m", metadataBytes)})
	}
	for group := range groups {
		must.Succeed(t, admin.CommitAllOffsets(t.Context(), fmt.Sprint(group), offsets))
	}
	b.fillSource(t)
}

// reservedBlocks is a disk as root sees it when only the reserved blocks are free: none are available, but writes work.
type reservedBlocks struct{ vfs.FS }

func (reservedBlocks) TotalBytes(string) (int64, bool, error) { return 4 << 30, true, nil }
func (reservedBlocks) FreeBytes(string) (int64, bool, error)  { return 0, true, nil }

func TestRootUsesReservedBlocks(t *testing.T) {
	t.Parallel()
	for _, open := range []string{"false", "true"} {
		n := node.Start(t, node.InProcess{Configure: func(o *server.Options) { o.FS = reservedBlocks{o.FS} }},
			map[string]string{"tidemark.controller.open": open})
		b := broker{address: n.Addr}
		b.fillSource(t)
		wantText(t, b.tool(t, "kafka-get-offsets --topic in"), "in:0:3\n")
	}
}

// Without fsync, the missing node may have the only copy of some records, so the election needs a request.
func TestTwoOfThreeKilledNodesAcceptWrites(t *testing.T) {
	t.Parallel()
	const topic = "survivor"
	c := cluster.Start(t, cluster.Options{Combined: cluster.AllGo, Settings: map[string]string{
		"broker.session.timeout.ms": "9000", "replica.lag.time.max.ms": "10000"}})
	c.AwaitVoters(t)
	c.CreateTopic(t, topic, nil, []int32{1, 2, 3}, []int32{2, 3, 1})
	c.FillTopic(t, topic, 10, 10)
	for _, n := range c.Brokers {
		n.Kill(t)
	}
	c.Broker(1).Launch(t)
	c.Broker(2).Start(t)
	c.Broker(1).AwaitReady(t)
	c.WaitFor(t, topic, "the fencing of all former leaders", func(p cluster.Partition) bool { return p.Leader < 0 })
	c.MustTidemark(t, "kafka-leader-election", "--bootstrap-server", c.Broker(1).Addr, "--election-type", "unclean",
		"--all-topic-partitions")
	c.WaitFor(t, topic, "a leader", func(p cluster.Partition) bool { return p.Leader >= 0 && len(p.ISR) == 2 })
	c.FillTopic(t, topic, 10, 10)
	c.Broker(1).WantPrinted(t, topic+":0:20 "+topic+":1:20", "kafka-get-offsets", "--topic", topic)
}
