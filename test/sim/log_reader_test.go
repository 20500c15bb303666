//go:build synctests

package sim

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
)

// interruptedOutput calls a function before its first write.
type interruptedOutput struct {
	text      bytes.Buffer
	interrupt func()
}

func (o *interruptedOutput) Write(p []byte) (int, error) {
	if interrupt := o.interrupt; interrupt != nil {
		o.interrupt = nil
		interrupt()
	}
	return o.text.Write(p)
}

// readCluster runs "tidemark log", as the application if the cluster is secured. If during is not nil, it runs when the
// first result is printed.
func readCluster(t *testing.T, c *cluster.Cluster, command string, during func()) proc.Result {
	stdout, stderr := &interruptedOutput{interrupt: during}, new(bytes.Buffer)
	exit := scenario.RunLogTool(t.Context(), t, c, command+" --zone UTC --bootstrap-server "+c.Broker(1).Addr,
		stdout, stderr)
	return proc.Result{Stdout: stdout.text.String(), Stderr: stderr.String(), Exit: exit}
}

var readingCommands = []string{"cat", "cat --from @1700000000", "find --time earliest", "histogram"}

func TestLogToolsSurviveLeaderChanges(t *testing.T) {
	after := func(fault scenarioFunc) scenarioFunc {
		return func(t *testing.T, c *cluster.Cluster) {
			c.CreateTopic(t, "orders", nil, []int32{1, 2, 3}, []int32{1, 3, 2}, []int32{1, 2, 3})
			c.FillTopic(t, "orders", 10, 10, 10)
			c.WaitInSync(t, "orders")
			const command = "cat --json --from @1700000000"
			want := readCluster(t, c, command, nil)
			got := readCluster(t, c, command, func() {
				c.FillTopic(t, "orders", 1, 1, 1) // past the end of the search
				fault(t, c)
			})
			if got.Exit != 0 || got.Stdout != want.Stdout || strings.Count(got.Stdout, "\n") != 30 {
				t.Errorf("got %+v, want %+v", got, want)
			}
			c.EndFaults(t)
		}
	}
	runEach(t, cluster.Options{Brokers: cluster.AllGo}, scenarios{
		"election":   after(func(t *testing.T, c *cluster.Cluster) { c.MakeLeader(t, "orders", c.Broker(2)) }),
		"crash":      after(func(t *testing.T, c *cluster.Cluster) { c.Broker(1).Kill(t) }),
		"power loss": after(func(t *testing.T, c *cluster.Cluster) { c.Broker(1).PowerOff(t, scenario.NewRand(t)) }),
	})
}

func TestLogToolsAgreeWithAConsumer(t *testing.T) {
	run(t, cluster.Options{Brokers: cluster.AllGo[:2], Settings: scenario.SearchSettings}, scenario.SearchesOfChangingLogs)
}

func TestLogToolsFollowACluster(t *testing.T) {
	run(t, cluster.Options{Brokers: cluster.AllGo[:2]}, func(t *testing.T, c *cluster.Cluster) {
		c.CreateTopic(t, "orders", nil, []int32{1, 2}, []int32{2, 1})
		c.FillTopic(t, "orders", 5)
		ctx, interrupt := context.WithTimeout(t.Context(), 10*time.Minute)
		defer interrupt()
		r, w := io.Pipe()
		defer r.Close()
		status, lines := make(chan int, 1), bufio.NewReader(r)
		go func() {
			defer w.Close()
			status <- scenario.RunLogTool(ctx, t, c, "cat -f --last 1 --fail-if-partial --bootstrap-server "+c.Broker(1).Addr,
				w, io.Discard)
		}()
		expect := func(want string, limit time.Duration) {
			t.Helper()
			began := time.Now()
			if got, _ := lines.ReadString('\n'); !strings.HasPrefix(got, want) || time.Since(began) > limit {
				t.Fatalf("got %q after %s, want %q", got, time.Since(began), want)
			}
		}
		expect("orders-0\t4\t", time.Second)
		c.FillTopic(t, "orders", 0, 1)
		expect("orders-1\t0\t", 300*time.Millisecond)
		c.MakeLeader(t, "orders", c.Broker(2))
		c.FillTopic(t, "orders", 1)
		expect("orders-0\t5\t", 2*time.Second)
		c.Broker(1).Kill(t)
		c.Broker(2).Kill(t)
		time.Sleep(2 * time.Minute)
		c.EndFaults(t)
		c.WaitInSync(t, "orders")
		c.FillTopic(t, "orders", 1)
		expect("orders-0\t6\t", 5*time.Second)
		must.Succeed(t, must.Value(kadm.NewClient(c.Client(t)).CreatePartitions(ctx, 1, "orders")).Error())
		time.Sleep(time.Second)
		c.FillTopic(t, "orders", 0, 0, 2)
		expect("orders-2\t0\t", 10*time.Second)
		expect("orders-2\t1\t", time.Second)
		interrupt()
		if len(must.Value(io.ReadAll(lines))) > 0 || <-status != 0 {
			t.Error("the command has printed more records, or failed")
		}
	})
}

func TestLogToolsFollowATopicThatIsOfflineAtFirst(t *testing.T) {
	run(t, cluster.Options{Brokers: cluster.AllGo[:2]}, func(t *testing.T, c *cluster.Cluster) {
		for id, topic := range []string{"orders", "payments"} {
			c.CreateTopic(t, topic, nil, []int32{int32(id + 1)})
			c.FillTopic(t, topic, 1)
		}
		c.Broker(2).Kill(t)
		time.Sleep(30 * time.Second)
		ctx, interrupt := context.WithTimeout(t.Context(), 2*time.Minute)
		defer interrupt()
		var out strings.Builder
		status := make(chan int, 1)
		go func() {
			status <- scenario.RunLogTool(ctx, t, c, "cat -f --bootstrap-server "+c.Broker(1).Addr, &out, io.Discard)
		}()
		time.Sleep(30 * time.Second)
		c.EndFaults(t)
		if code := <-status; code != 2 || cluster.ContainsAll(out.String(), "orders-0\t0\t", "payments-0\t0\t") != nil {
			t.Errorf("got status %d and:\n%s", code, &out)
		}
	})
}

func TestLogToolsReportOfflinePartitions(t *testing.T) {
	run(t, cluster.Options{Brokers: cluster.AllGo[:2]}, func(t *testing.T, c *cluster.Cluster) {
		c.CreateTopic(t, "orders", nil, []int32{2}, []int32{2}, []int32{2}, []int32{1})
		c.FillTopic(t, "orders", 1, 1, 1, 1)
		c.Broker(2).Stop(t)
		for _, command := range readingCommands {
			began := time.Now()
			r := readCluster(t, c, command+" --topic orders,missing", nil)
			if r.Exit != 2 || !strings.Contains(r.Stdout, "orders") || time.Since(began) > 15*time.Second ||
				cluster.ContainsAll(r.Stderr, "0-2", "offline", "missing") != nil {
				t.Errorf("%s: after %s: %+v", command, time.Since(began), r)
			}
		}
		c.Broker(1).WantNoTopic(t, "missing")
	})
}

func TestLogToolsNeedReadPermission(t *testing.T) {
	run(t, cluster.Options{Brokers: cluster.AllGo[:1], Secured: true}, func(t *testing.T, c *cluster.Cluster) {
		for topic, operation := range map[string]string{"readable": "Read", "visible": "Describe", "hidden": "Create"} {
			c.MustTidemark(t, "kafka-acls", "--bootstrap-server", c.Broker(1).Addr, "--add", "--allow-principal",
				"User:"+cluster.AppUser, "--operation", operation, "--topic", topic)
			c.CreateTopic(t, topic, nil, []int32{1})
			c.FillTopic(t, topic, 3)
		}
		for _, command := range append(readingCommands, "find --time @4000000000") {
			want := readCluster(t, c, command+" --json --topic readable", nil)
			got := readCluster(t, c, command+" --json --topic readable,visible,hidden", nil)
			records, omissions, _ := strings.Cut(got.Stdout, `{"type":"omitted"`)
			if want.Exit != 0 || want.Stdout == "" || got.Exit != 2 || records != want.Stdout ||
				cluster.ContainsAll(omissions, `"topic":"hidden"`, `"topic":"visible"`) != nil ||
				cluster.ContainsAll(got.Stderr, "visible", "Read permission", "hidden") != nil {
				t.Errorf("%s: got %+v; only the readable topic gives %+v", command, got, want)
			}
		}
	})
}

func TestFindAndHistogramOfCluster(t *testing.T) {
	run(t, cluster.Options{Brokers: cluster.AllGo[:1]}, func(t *testing.T, c *cluster.Cluster) {
		c.CreateTopic(t, "orders", nil, []int32{1})
		client := c.Client(t)
		for i, minute := range []int{1, 5, 2, 6, 4, 2} {
			must.Succeed(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Key: fmt.Append(nil, i),
				Timestamp: time.Date(2026, time.December, 31, 12, minute, 0, 0, time.UTC)}).FirstErr())
		}
		for command, want := range map[string]string{
			"find --time NOON:03:00Z":                                   `orders-0  offset 1  2026-12-31T12:05`,
			"find --time NOON:03:00Z --nearest":                         `key "4"`,
			"find --time NOON:03:00Z --explain --json":                  `"indexes":["time-index"]`,
			"find --time NOON:07:00Z":                                   "0 to 5; its largest timestamp is 2026-12-31T12:06",
			"find --time max":                                           `key "3"`,
			"find --time latest":                                        "(the end offset is 6)",
			"find --offset 2":                                           `key "2"`,
			"find --offset 6":                                           "none",
			"histogram --by minute":                                     "12:02:00Z  2 ",
			"histogram --by minute --from NOON:04:00Z":                  "not in these bars: 3 offsets",
			"histogram --by minute --from NOON:02:00Z --to NOON:03:00Z": "12:02:00Z  2 ",
		} {
			r := readCluster(t, c, strings.ReplaceAll(command, "NOON", "2026-12-31T12"), nil)
			if r.Exit != 0 || !strings.Contains(r.Stdout, want) {
				t.Errorf("%s: got %+v, want %q", command, r, want)
			}
		}
	})
}
