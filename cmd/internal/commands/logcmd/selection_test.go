package logcmd

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/human"
	"tidemark/internal/kafka"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/trial"
	"tidemark/tidemarktest"
)

// event is what the model knows of a record that the test has produced.
type event struct {
	*kgo.Record
	version string
	aborted bool
}

func (e event) ms() int64 { return e.Timestamp.UnixMilli() }

func transactionalClient(t *testing.T, b *tidemarktest.Broker, id string) *kgo.Client {
	client := must.Value(kgo.NewClient(kgo.SeedBrokers(b.Addr()), kgo.TransactionalID(id),
		kgo.RecordPartitioner(kgo.ManualPartitioner())))
	t.Cleanup(client.Close)
	return client
}

// produceEvents writes one event a second, some of them late or early, in transactions of two producers.
func produceEvents(t *testing.T, b *tidemarktest.Broker, rng *rand.Rand) (all []event) {
	clients := []*kgo.Client{transactionalClient(t, b, "a"), transactionalClient(t, b, "b")}
	for txn := range 24 {
		var records []*kgo.Record
		for range 25 {
			key, ms := rng.Int32N(40), searchEpoch+1000*int64(len(all))
			if rng.IntN(10) == 0 {
				ms += rng.Int64N(400_000) - 300_000
			}
			e := event{&kgo.Record{Topic: "orders", Partition: key % 3, Key: fmt.Append(nil, "k", key),
				Value: fmt.Append(nil, "total=", rng.IntN(100)), Timestamp: time.UnixMilli(ms)},
				[]string{"", "1.4", "1.42"}[rng.IntN(3)], txn%5 == 1}
			if e.version != "" {
				e.Headers = []kgo.RecordHeader{{Key: "version", Value: []byte(e.version)}}
			}
			all, records = append(all, e), append(records, e.Record)
		}
		client := clients[txn%2]
		must.Succeed(t, client.BeginTransaction(), client.ProduceSync(t.Context(), records...).FirstErr(),
			client.EndTransaction(t.Context(), txn%5 != 1))
	}
	slices.SortStableFunc(all, func(a, b event) int { return int(a.Partition - b.Partition) })
	return all
}

func linesOf[T any](t *testing.T, command string) (all []T) {
	t.Helper()
	for line := range strings.Lines(expectLog(t, command+" --json", 0)) {
		var one T
		must.Succeed(t, json.Unmarshal([]byte(line), &one))
		all = append(all, one)
	}
	return all
}

func waitForTransactions(t *testing.T) {
	before := transactionWait
	transactionWait = time.Minute
	t.Cleanup(func() { transactionWait = before })
}

func TestCommandsSelectTheSameRecords(t *testing.T) {
	waitForTransactions(t) // the last markers are written in the background
	n := newSearchNode(t, map[string]int32{"orders": 3})
	b := n.start()
	all := produceEvents(t, b, rand.New(rand.NewPCG(trial.Seed(t), 0)))
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 110, -1)
	offsets.AddOffset("orders", 2, 1<<20, -1)
	must.Succeed(t, kadm.NewClient(tieredNode{T: t}.dial(b.Addr())).CommitAllOffsets(t.Context(), "shipping", offsets))

	const from, to = searchEpoch + 200_500, searchEpoch + 410_500
	window := fmt.Sprint(" --topic orders --from ", from, " --to ", to, " ")
	isBad := func(e event) bool { return e.version == "1.42" }
	filters := map[string]func(event) bool{
		"":                                       func(event) bool { return true },
		"--header version=1.42":                  isBad,
		"--header version --invert":              func(e event) bool { return e.version == "" },
		"--header version=1.42 --key 1 --invert": func(e event) bool { return !isBad(e) || !slices.Contains(e.Key, '1') },
		"--grep =1 --grep ^k2 --isolation read_uncommitted": func(e event) bool {
			return e.Key[1] == '2' && e.Value[len("total=")] == '1'
		},
		"--key-equals k7 --invert":                   func(e event) bool { return string(e.Key) != "k7" },
		fmt.Sprint("--producer ", all[0].ProducerID): func(e event) bool { return e.ProducerID == all[0].ProducerID },
	}
	check := func(source string) {
		for flags, matches := range filters {
			visible := slices.DeleteFunc(slices.Clone(all), func(e event) bool {
				return e.aborted && !strings.Contains(flags, readUncommitted)
			})
			selects := func(e event) bool { return from <= e.ms() && e.ms() < to && matches(e) }
			selected := slices.DeleteFunc(slices.Clone(visible), func(e event) bool { return !selects(e) })
			checkRecords(t, window+flags+source, selected)
			checkCounts(t, window+flags+source, selected)
			checkLateness(t, window+flags+source, visible, selects)
		}
	}
	check(" --bootstrap-server " + b.Addr())
	expectLog(t, "groups --bootstrap-server "+b.Addr(), 0, "shipping  0        orders-0   110 ")
	hideFindRanges(b)
	onClusterAndDisk(t, n, b, check)
}

type position struct {
	Partition int32
	Offset    int64
	Aborted   bool
}

func checkRecords(t *testing.T, flags string, selected []event) {
	var want []position
	newest := map[string]position{}
	for _, e := range selected {
		want = append(want, position{e.Partition, e.Offset, e.aborted})
		newest[string(e.Key)] = want[len(want)-1]
	}
	if got := linesOf[position](t, "cat"+flags); !slices.Equal(got, want) {
		t.Errorf("cat%s: got %v, want %v", flags, got, want)
	}
	if got := linesOf[position](t, "top -n 1000"+flags); len(got) != len(want) {
		t.Errorf("top%s: got %d records, want %d", flags, len(got), len(want))
	}
	want = nil
	for _, key := range slices.Sorted(maps.Keys(newest)) {
		want = append(want, newest[key])
	}
	if got := linesOf[position](t, "cat --newest"+flags); !slices.Equal(got, want) {
		t.Errorf("cat --newest%s: got %v, want %v", flags, got, want)
	}
}

func checkCounts(t *testing.T, flags string, selected []event) {
	want, read := map[string]int64{}, 0
	for _, e := range selected {
		want[e.version]++
		if e.Partition == 2 || e.Partition == 0 && e.Offset < 110 {
			read++
		}
	}
	got := map[string]int64{}
	type share struct {
		Type, Value string
		Records     int64
	}
	for _, l := range linesOf[share](t, "top --group-by header:version"+flags) {
		if l.Type == "share" {
			got[l.Value] = l.Records
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("top --group-by%s: got %v, want %v", flags, got, want)
	}
	var inBars, exported int64
	for _, bar := range linesOf[histogram](t, "histogram --exact --by minute"+flags)[0].Bars {
		inBars += bar.Offsets.About
	}
	for _, file := range linesOf[struct{ Records int64 }](t, "export --format parquet -o "+t.TempDir()+flags) {
		exported += file.Records
	}
	if total := int64(len(selected)); inBars != total || exported != total {
		t.Errorf("%s: %d records in the bars and %d in the export, want %d", flags, inBars, exported, total)
	}
	expectLog(t, "groups"+flags, 0, fmt.Sprintf("shipping has read %d of these %d record", read, len(selected)))
}

func checkLateness(t *testing.T, flags string, visible []event, selects func(event) bool) {
	var all []int64
	streamTime := map[int32]int64{}
	for _, e := range visible {
		streamTime[e.Partition] = max(streamTime[e.Partition], e.ms())
		if selects(e) {
			all = append(all, streamTime[e.Partition]-e.ms())
		}
	}
	got := linesOf[latenessResult](t, "histogram --lateness"+flags)[0]
	if got.Records != int64(len(all)) {
		t.Fatalf("histogram --lateness%s: got %+v for %d records", flags, got, len(all))
	}
	if len(all) == 0 {
		return
	}
	slices.Sort(all)
	if p90 := all[(9*len(all)+9)/10-1]; got.P90Ms < p90 || got.P90Ms > p90+p90/100 || got.MaxMs != all[len(all)-1] {
		t.Errorf("histogram --lateness%s: got %+v for %v", flags, got, all)
	}
}

func TestOpenTransactionCountsOnlyIfItHoldsSelectedRecordsBack(t *testing.T) {
	n := newSearchNode(t, map[string]int32{"orders": 1})
	b := n.start()
	client := transactionalClient(t, b, "t")
	must.Succeed(t, tieredNode{T: t}.dial(b.Addr()).ProduceSync(t.Context(),
		&kgo.Record{Topic: "orders", Value: []byte("old"), Timestamp: time.UnixMilli(searchEpoch)}).FirstErr())
	must.Succeed(t, client.BeginTransaction(),
		client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("new")}).FirstErr())
	cluster := " --bootstrap-server " + b.Addr()
	for _, source := range []string{cluster, " " + n.dir} {
		for _, command := range []string{"cat", "cat --grep new", "cat --last 1", "top", "histogram --exact"} {
			expectOmitted(t, "open-transaction", "from offset 1 on", command+" --topic orders"+source)
		}
		for _, flags := range []string{"--grep old", "--limit 1", "--to 2024-01-01", "--grep new --invert --last 1"} {
			expectLog(t, "cat --topic orders "+flags+source, 0, "old")
		}
	}

	waitForTransactions(t)
	commit := sync.OnceFunc(func() { must.Succeed(t, client.EndTransaction(t.Context(), kgo.TryCommit)) })
	b.Inject(kmsg.Fetch, tidemarktest.Fault{Hook: func(_ context.Context, r *tidemarktest.Request) kmsg.Response {
		if r.Body.(*kmsg.FetchRequest).IsolationLevel == 0 { // the search has found the transaction open
			commit()
		}
		return nil
	}})
	var inFiles sync.WaitGroup
	inFiles.Go(func() { expectLog(t, "cat --topic orders --format raw --explain "+n.dir, 0, "old\nnew\n") })
	expectLog(t, "cat --topic orders --format raw"+cluster, 0, "old\nnew\n")
	inFiles.Wait()
}

// TestRangeThatCompactionHasPassedIsPartial writes ten keys once a second, and compacts the first 50 of 60 records.
func TestRangeThatCompactionHasPassedIsPartial(t *testing.T) {
	n := searchNode{t, t.TempDir()}
	b := n.start()
	must.Succeed(t, b.CreateTopic(t.Context(), "customers", 1, map[string]string{"cleanup.policy": "compact"}), b.Close())
	l := n.openLog(kafka.TopicPartition{Topic: "customers"}, 1<<20)
	for i := range int64(60) {
		if i == 50 {
			l.rollAndIndex()
			l.compact()
		}
		l.append(0, record.None, record.Record{Key: fmt.Append(nil, i%10), Value: []byte("v"),
			Timestamp: searchEpoch + 1000*i})
	}
	must.Succeed(t, l.log.Close())
	at := func(second int64) string { return human.FormatTime(searchEpoch+1000*second, time.UTC) }
	check := func(source string, cleanedTo int64) {
		source = " --topic customers" + source
		earliest := human.FormatTime(searchEpoch+1000*(cleanedTo-1)+1, time.UTC)
		for _, command := range []string{"cat --key-equals 3 --newest --to " + at(20), "cat --newest --to " + at(45),
			"top --from " + at(5) + " --to " + at(15), "histogram --exact --to " + at(45),
			"export --format parquet -o " + t.TempDir() + " --to " + at(45)} {
			expectOmitted(t, "compacted", "can be answered is "+earliest, command+source)
		}
		expectOmitted(t, "compacted", fmt.Sprint("is offset ", cleanedTo), "cat --to 45"+source)
		for _, flags := range []string{"", "--from " + at(5), "--to " + earliest, "--from " + at(52) + " --to " + at(55)} {
			expectComplete(t, "cat --newest "+flags+source)
		}
	}
	check(" --zone UTC "+n.dir, 50)
	alone := t.TempDir() + "/customers-0"
	must.Succeed(t, os.CopyFS(alone, os.DirFS(n.dir+"/customers-0")))
	check(" --zone UTC "+alone, 60)
	follower := t.TempDir() // it has copied the compacted log, and keeps its metadata log elsewhere
	must.Succeed(t, os.CopyFS(follower, os.DirFS(n.dir)))
	must.Succeed(t, os.RemoveAll(follower+"/__cluster_metadata-0"))
	must.Succeed(t, os.WriteFile(follower+"/cleaner-offset-checkpoint", []byte("0\n0\n"), 0o644))
	check(" --zone UTC "+follower+"/customers-0", 60)
	b = n.start()
	check(" --zone UTC --bootstrap-server "+b.Addr(), 50)
	hideFindRanges(b)
	check(" --zone UTC --bootstrap-server "+b.Addr(), 60)
}

// compactedNode has one partition of the topic customers, in which the cleaner has seen all records. Each record is
// given as its key, an @ and its time in seconds.
func compactedNode(t *testing.T, policy string, records ...string) searchNode {
	n := searchNode{t, t.TempDir()}
	b := n.start()
	must.Succeed(t, b.CreateTopic(t.Context(), "customers", 1, map[string]string{"cleanup.policy": policy}), b.Close())
	l := n.openLog(kafka.TopicPartition{Topic: "customers"}, 1<<20)
	for _, text := range records {
		key, second, _ := strings.Cut(text, "@")
		l.append(0, record.None, record.Record{Key: []byte(key), Value: []byte("v"),
			Timestamp: searchEpoch + 1000*must.Value(strconv.ParseInt(second, 10, 64))})
	}
	l.rollAndIndex()
	l.compact()
	must.Succeed(t, l.log.Close())
	return n
}

// The result has the current record of each key, unless that record is older than the range.
func TestRangeUpToTheEndOfACompactedLogIsCompleteDespiteLateRecords(t *testing.T) {
	n := compactedNode(t, "compact", "a@1", "b@20", "c@21", "d@22", "c@2", "e@23")
	from := fmt.Sprint("cat --topic customers --from ", searchEpoch+10_000, " ")
	expectComplete(t, from+n.dir)
	b := n.start()
	expectComplete(t, from+"--bootstrap-server "+b.Addr())
	hideFindRanges(b)
	expectComplete(t, from+"--bootstrap-server "+b.Addr())
}

// Kafka does not tell how far the cleaner has come, and the topic's policy is no longer compact.
func TestCompactedRangeIsPartialAfterAChangeOfThePolicy(t *testing.T) {
	b := compactedNode(t, "delete", "x@0", "a@1", "b@2", "c@3", "b@4", "d@5", "e@6").start()
	hideFindRanges(b)
	command := "cat --topic customers --bootstrap-server " + b.Addr()
	seconds := func(from, to int64) string {
		return fmt.Sprint(command, " --from ", searchEpoch+1000*from, " --to ", searchEpoch+1000*to)
	}
	for _, partial := range []string{command + " --to 4", seconds(0, 4), seconds(2, 3)} {
		expectOmitted(t, "compacted", "may have passed", partial)
	}
	for _, complete := range []string{command, command + " --to 2", command + " --from 3 --to 5", seconds(4, 6)} {
		expectComplete(t, complete)
	}
}

func TestGapFarPastTheRangeCountsOnKafkaIfThePolicyIsUnknown(t *testing.T) {
	records := []string{"a@1"}
	for i := range 10_100 {
		records = append(records, fmt.Sprint(i, "@20"))
	}
	b := compactedNode(t, "compact", append(records, "late@2", "late@21")...).start()
	hideFindRanges(b)
	b.Inject(kmsg.DescribeConfigs, tidemarktest.Fault{Err: kerr.TopicAuthorizationFailed})
	expectOmitted(t, "compacted", "may have passed",
		fmt.Sprint("cat --topic customers --bootstrap-server ", b.Addr(), " --to ", searchEpoch+10_000))
}

func TestCompactedRangeBeforeAMarkerIsPartial(t *testing.T) {
	n := newSearchNode(t, map[string]int32{"orders": 1})
	l := n.openLog(kafka.TopicPartition{Topic: "orders"}, 1<<20)
	for _, ms := range []int64{searchEpoch, searchEpoch + 60_000} {
		l.append(1, record.None, record.Record{Key: []byte("k"), Value: []byte("v"), Timestamp: ms})
		l.endTransaction(1, true)
	}
	l.rollAndIndex()
	l.compact()
	must.Succeed(t, l.log.Close())
	alone := t.TempDir() + "/orders-0"
	must.Succeed(t, os.CopyFS(alone, os.DirFS(n.dir+"/orders-0")))
	expectOmitted(t, "compacted", "may have passed", fmt.Sprint("cat --from ", searchEpoch, " --to ", searchEpoch+1),
		alone)
}

func TestAbortedRecordMakesNoOtherLate(t *testing.T) {
	n := newSearchNode(t, map[string]int32{"orders": 1})
	l := n.openLog(kafka.TopicPartition{Topic: "orders"}, 1<<20)
	l.append(1, record.None, record.Record{Timestamp: searchEpoch + 60_000})
	l.endTransaction(1, false)
	l.append(0, record.None, record.Record{Timestamp: searchEpoch})
	must.Succeed(t, l.log.Close())
	expectLog(t, "histogram --lateness --topic orders "+n.dir, 0, "0 of 1 record")
	expectLog(t, "export --to 1 --topic orders -o "+t.TempDir()+" "+n.dir, 0, "ends inside a transaction")
}

func TestMostRecentReplicaIsRead(t *testing.T) {
	n := newSearchNode(t, map[string]int32{"orders": 1})
	tp := kafka.TopicPartition{Topic: "orders"}
	copyOf := func(from searchNode) searchNode {
		other := searchNode{t, t.TempDir()}
		must.Succeed(t, os.CopyFS(other.dir, os.DirFS(from.dir)))
		return other
	}
	write := func(node searchNode, epoch int32, values ...string) {
		l := node.openLog(tp, 1<<20)
		for _, value := range values {
			o := l.options(0)
			o.LeaderEpoch = epoch
			b := record.NewBuilder(o)
			must.Succeed(t, b.Append(searchEpoch, nil, []byte(value), nil))
			must.Value(l.log.AppendAsFollower(b.Bytes()))
		}
		must.Succeed(t, l.log.Close())
	}
	write(n, 5, "common")
	diverged := copyOf(n)
	write(diverged, 5, "lost", "lost")
	write(n, 6, "acknowledged")
	expect := func(want string, paths ...string) {
		t.Helper()
		if got := expectLog(t, "cat --format raw --topic orders "+strings.Join(paths, " "), 0, "most recent"); got != want {
			t.Errorf("%v: got %q, want %q", paths, got, want)
		}
	}
	expect("common\nacknowledged\n", diverged.dir, n.dir)
	expect("common\nacknowledged\n", n.dir+"/orders-0", diverged.dir+"/orders-0")

	b := n.start()
	must.Value(kadm.NewClient(tieredNode{T: t}.dial(b.Addr())).DeleteTopic(t.Context(), "orders"))
	must.Succeed(t, b.CreateTopic(t.Context(), "orders", 1, nil), b.Close())
	write(n, 0, "new")
	expect("new\n", diverged.dir, n.dir)
}
