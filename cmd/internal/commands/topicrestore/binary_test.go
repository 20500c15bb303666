//go:build long

package topicrestore_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/release"
	"tidemark/test/harness/restoretest"
	"tidemark/tidemarktest"
)

func TestGuideAndPowerLoss(t *testing.T) {
	t.Parallel()
	n := node.Start(t, node.Binary{}, node.Quick, restoretest.GuideSettings)
	restoretest.New(t, n.Addr, runBackup).FollowGuide(n.Dir())
	restoretest.New(t, n.Addr, runBackup).RestoreAfterLoss(n)
}

// Most batches do not wait for the replicas, so a new leader may lack some that the old one has acknowledged.
func TestLeaderFailsDuringARestore(t *testing.T) {
	source := newFixture(t)
	want := source.FillOld("orders", 2, 1000)
	source.BackUp()
	ports, dir := proc.FreePorts(t, 4), t.TempDir()
	address := func(i int) string { return fmt.Sprint("127.0.0.1:", ports[i]) }
	brokers := map[int32]*proc.Process{}
	for id := 1; id <= 3; id++ {
		roles, listeners := "broker", "PLAINTEXT://"+address(id)
		if id == 1 {
			roles += ",controller"
			listeners += ",CONTROLLER://" + address(0)
		}
		args := []string{"serve", "--data", filepath.Join(dir, fmt.Sprint(id))}
		for _, setting := range []string{fmt.Sprint("node.id=", id), "process.roles=" + roles, "listeners=" + listeners,
			"controller.listener.names=CONTROLLER", "controller.quorum.voters=1@" + address(0), "tidemark.admin.listener=",
			"broker.heartbeat.interval.ms=200", "broker.session.timeout.ms=3000", "offsets.topic.num.partitions=1",
			"offsets.topic.replication.factor=3", "tidemark.controller.open=true"} {
			args = append(args, "--set", setting)
		}
		brokers[int32(id)] = proc.Start(t, fmt.Sprint("node", id), proc.Tidemark(t), args...)
	}
	brokers[1].WaitListening(t, address(1))
	f := restoretest.New(t, address(1), runBackup)
	f.Dir = source.Dir
	// A broker that is still fenced would get replicas, but lead none of them.
	eventually.True(t, "three unfenced brokers", func() bool {
		listed, err := f.Admin.ListBrokers(t.Context())
		return err == nil && len(listed) == 3
	})
	must.Value(f.Admin.CreateTopic(t.Context(), 3, 3, nil, "orders"))
	// The restore may look the topic up on any broker.
	client := f.Client()
	lookUp := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}}
	for id := range brokers {
		eventually.True(t, "the topic on each broker", func() bool {
			response, err := lookUp.RequestWith(t.Context(), client.Broker(int(id)))
			return err == nil && response.Topics[0].ErrorCode == 0
		})
	}
	partitions := must.Value(f.Admin.ListTopics(t.Context(), "orders"))["orders"].Partitions
	var partition int32
	if partitions[0].Leader == 1 { // the controller must stay
		partition = 1
	}
	leader := partitions[partition].Leader
	var run sync.WaitGroup
	var out string
	run.Go(func() {
		out, _ = f.TryRestore(restore)
	})
	segment := filepath.Join(dir, fmt.Sprint(leader), fmt.Sprint("orders-", partition), "00000000000000000000.log")
	eventually.True(t, "the first records", func() bool {
		info, err := os.Stat(segment)
		return err == nil && info.Size() > 1000
	})
	brokers[leader].Kill(t)
	run.Wait()
	if !strings.Contains(out, "done: copy ") {
		t.Fatal(out)
	}
	var got []*kgo.Record
	for c := f.Client(kgo.ConsumeTopics("orders")); len(got) < len(want); {
		got = append(got, c.PollFetches(t.Context()).Records()...)
	}
	slices.SortStableFunc(got, func(a, b *kgo.Record) int { return int(a.Partition - b.Partition) })
	f.ExpectRecords(got, want)
}

// kill runs a binary until the broker receives its nth batch, which it stores or not.
func (f fixture) kill(nth int, stored bool, binary, args string) {
	ctx, cancel := context.WithCancel(f.T.Context())
	defer cancel()
	ended := make(chan struct{})
	fault := f.broker.Inject(kmsg.Produce, tidemarktest.Fault{After: stored, Drop: true,
		Match: func(*tidemarktest.Request) bool { nth--; return nth == 0 },
		Hook:  func(context.Context, *tidemarktest.Request) kmsg.Response { cancel(); <-ended; return nil }})
	out, _ := exec.CommandContext(ctx, binary, strings.Fields(args)...).CombinedOutput()
	close(ended)
	if fault.Hits() != 1 {
		f.T.Fatalf("the command has ended early:\n%s", out)
	}
	fault.Remove()
}

// Release 0.6.0 has a producer for each partition. With this limit, it sends one record at a time.
func TestResumeRelease060(t *testing.T) {
	t.Parallel()
	released := release.Binary(t, "fd77b6f7")
	const oneByOne = "max.message.bytes=700"
	for _, stored := range []bool{false, true} {
		for _, mode := range []string{"group", "file"} {
			t.Run(fmt.Sprint("restore ", mode, " ", stored), func(t *testing.T) {
				f := newFixture(t)
				want := f.FillOld("orders", 3, 3, oneByOne)
				f.Commit("billing", "orders", 9, 7, 2)
				f.BackUp()
				f.Delete("orders")
				flags, offsets := restore, []int64{9, 7, 2}
				if mode == "file" {
					flags += "--checkpoint-file " + filepath.Join(t.TempDir(), "progress")
				}
				f.kill(14, stored, released, "backup restore "+f.Dir+" --bootstrap-server "+f.Address+" "+flags)
				f.interrupt(1, flags)
				f.Restore(0, flags, "of an earlier run")
				f.ExpectRecords(f.Read("orders"), want)
				f.ExpectOffsets("billing", "orders", offsets...)
			})
		}
		t.Run(fmt.Sprint("copy-topic ", stored), func(t *testing.T) {
			f := newFixture(t)
			want := f.FillOld("orders", 3, 3)
			f.Create("copy", 3, oneByOne, "retention.ms=-1")
			args := "copy-topic --topic orders --as copy --from " + f.Address + " --bootstrap-server " + f.Address
			f.kill(14, stored, released, args)
			if r := proc.Run(t, "", proc.Tidemark(t), strings.Fields(args)...); r.Exit != 0 {
				t.Fatal(r.Stderr)
			}
			f.ExpectRecords(f.Read("copy"), want)
		})
	}
}
