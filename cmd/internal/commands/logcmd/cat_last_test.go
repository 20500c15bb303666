package logcmd

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/cmd/internal/cli"
	"tidemark/test/harness/must"
	"tidemark/test/harness/trial"
)

// catAll also prints aborted and open transactions, unless a later flag says otherwise.
const catAll = "cat --isolation read_uncommitted" + mayBePartial

func TestBackwardSearchesAgreeWithForwardOnes(t *testing.T) {
	_, cluster := brokerWithTopics(t, 4, "orders") // the last partition stays empty
	client := must.Value(kgo.NewClient(kgo.SeedBrokers(strings.Fields(cluster)[1]), kgo.TransactionalID("t"),
		kgo.RecordPartitioner(kgo.ManualPartitioner())))
	defer client.Close()
	rng := rand.New(rand.NewPCG(trial.Seed(t), 0))
	for txn := range 10 {
		var records []*kgo.Record
		value := fmt.Append(nil, "aborts=", txn%3 != 0)
		for range 300 {
			records = append(records, &kgo.Record{Topic: "orders", Partition: rng.Int32N(3), Value: value,
				Key: fmt.Append(nil, "k", rng.IntN(400)), Timestamp: time.Unix(1_700_000_000+rng.Int64N(5), 0)})
		}
		must.Succeed(t, client.BeginTransaction(), client.ProduceSync(t.Context(), records...).FirstErr())
		if txn < 9 {
			must.Succeed(t, client.EndTransaction(t.Context(), txn%3 == 0))
		}
	}
	dir := " " + t.TempDir()
	expectLog(t, "export --from @1700000000 -o"+dir+cluster, 0, "nothing to export in orders-3")
	expectLog(t, "export --from @4000000000 -o "+t.TempDir()+cluster, 2, "nothing to export")

	for _, flags := range []string{"", "--control", "--isolation read_committed", "--key 17$", "--from 90 --to 500",
		"--to @1700000002"} {
		command := catAll + " --partition 1 " + flags
		all := slices.Collect(strings.Lines(expectLog(t, command+dir, 0)))
		for _, n := range []int{0, 1, 150, 5000} {
			for _, source := range []string{dir, cluster} {
				last := fmt.Sprint(command, " --last ", n, source)
				if got := expectLog(t, last, 0); got != strings.Join(all[max(len(all)-n, 0):], "") {
					t.Errorf("%s: got %d lines:\n%.300s", last, strings.Count(got, "\n"), got)
				}
			}
		}
	}
	for _, source := range []string{dir, cluster} {
		checkLimitsOfTopic(t, source)
		checkAbortedMarks(t, source)
	}
	for key := range 40 {
		command := fmt.Sprint(catAll, " --newest --isolation ", []string{readUncommitted, readCommitted}[key%2],
			" --key-equals k", key)
		if got, want := expectLog(t, command+cluster, 0), expectLog(t, command+dir, 0); got != want {
			t.Errorf("%s: got %s, want %s", command, got, want)
		}
	}
	for _, source := range []string{dir, cluster} {
		expectLog(t, "cat --last 1 --partition 0"+source, 1, "an open transaction")
	}
}

func checkLimitsOfTopic(t *testing.T, source string) {
	for _, flags := range []string{"", "--isolation read_committed", "--key 17$", "--from 90 --to @1700000002"} {
		lines := func(more ...any) []string {
			return slices.Collect(strings.Lines(expectLog(t, catAll+" "+flags+fmt.Sprint(more...)+source, 0)))
		}
		all, sorted := lines(), lines(" --sort time")
		for _, n := range []int{1, 7, 1200} {
			count := min(n, len(all))
			for flag, want := range map[string][]string{" --tail ": sorted[len(all)-count:], " --max-records ": all[:count],
				" --sort time --max-records ": sorted[:count]} {
				if got := lines(flag, n); !slices.Equal(got, want) {
					t.Errorf("%s%s%d%s: got %d lines:\n%.300s", flags, flag, n, source, len(got), strings.Join(got, ""))
				}
			}
		}
	}
}

func checkAbortedMarks(t *testing.T, source string) {
	for _, flags := range []string{"", "--control", "--last 150", "--tail 200", "--from @1700000003", "--key-equals k7"} {
		for line := range strings.Lines(expectLog(t, catAll+" --json "+flags+source, 0)) {
			if strings.Contains(line, `"aborted":true`) != strings.Contains(line, "aborts=true") {
				t.Fatalf("%s%s: wrong mark in %s", flags, source, line)
			}
		}
	}
	for _, flags := range []string{"--last 1", "--tail 1"} {
		expectLog(t, catAll+" --grep true "+flags+source, 0, "aborts=true\taborted\n")
	}
	expectLog(t, catAll+" --grep true --limit 1 --format hex"+source, 0, "  aborted  key ")
	expectLog(t, "top --isolation read_uncommitted --grep true"+source, 0, "  aborted\n")
}

func TestAbortBehindAnOpenTransactionIsMarked(t *testing.T) {
	_, cluster := brokerWithTopics(t, 1, "orders")
	for _, id := range []string{"open", "aborts"} {
		client := must.Value(kgo.NewClient(kgo.SeedBrokers(strings.Fields(cluster)[1]), kgo.TransactionalID(id)))
		defer client.Close()
		produce := func() {
			must.Succeed(t, client.BeginTransaction(), client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
		}
		produce()
		if id == "aborts" {
			must.Succeed(t, client.EndTransaction(t.Context(), kgo.TryAbort))
			produce() // this waits for the marker
		}
	}
	expectLog(t, catAll+cluster, 0, "null\taborted\n", "from offset 0 on may turn out")
}

func TestFollowWithTailAndMaxRecords(t *testing.T) {
	_, cluster := brokerWithTopics(t, 3, "orders")
	client := must.Value(kgo.NewClient(kgo.SeedBrokers(strings.Fields(cluster)[1]),
		kgo.RecordPartitioner(kgo.ManualPartitioner())))
	defer client.Close()
	produce := func(partition int32, seconds ...int64) {
		for _, s := range seconds {
			must.Succeed(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Partition: partition,
				Value: fmt.Append(nil, s), Timestamp: time.Unix(s, 0)}).FirstErr())
		}
	}
	produce(0, 9, 3)
	produce(1, 8, 4)
	if got := expectLog(t, "cat --follow --format raw --grep 8 --max-records 1"+cluster, 0); got != "8\n" {
		t.Errorf("got %q as the first match", got)
	}
	r, w := io.Pipe()
	go func() {
		defer w.Close()
		fmt.Fprint(w, "status ", run(t, &cli.Env{Stdout: w, Stderr: t.Output(), Now: time.Now},
			strings.Fields("log cat --follow --tail 2 --max-records 3 --format raw"+cluster)))
	}()
	lines := bufio.NewReader(r)
	got := must.Value(lines.ReadString('\n'))
	produce(2, 1, 2)
	if got += string(must.Value(io.ReadAll(lines))); got != "8\n9\n1\nstatus 0" {
		t.Errorf("got %q", got)
	}
}

func TestFollowEndsWithItsPipeOrLimit(t *testing.T) {
	client, cluster := brokerWithTopics(t, 1, "orders")
	produce := func(values ...string) {
		for _, v := range values {
			must.Succeed(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte(v)}).FirstErr())
		}
	}
	for _, limit := range []string{"0", "2"} {
		produce("a1", "a2", "b1")
		r, w, err := os.Pipe()
		must.Succeed(t, err)
		defer w.Close()
		defer r.Close()
		status, lines := make(chan int), bufio.NewReader(r)
		go func() {
			status <- run(t, &cli.Env{Stdout: w, Stderr: t.Output(), Now: time.Now},
				strings.Fields("log cat --follow --last 1 --grep ^a --format raw --limit "+limit+cluster))
		}()
		got := must.Value(lines.ReadString('\n'))
		produce("b2", "a3")
		got += must.Value(lines.ReadString('\n'))
		if limit == "0" {
			r.Close()
		}
		if code := <-status; code != 0 || got != "a2\na3\n" {
			t.Errorf("--limit %s: got %q and status %d", limit, got, code)
		}
	}
}
