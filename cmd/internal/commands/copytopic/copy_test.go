package copytopic

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/broker/ids"
	"tidemark/internal/kafka"
	"tidemark/record"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
	"tidemark/tidemarktest"
)

// fixture is a broker with the topics "in" and "out", which have two partitions each.
type fixture struct {
	*tidemarktest.Broker
	t     *testing.T
	admin *kadm.Client
}

// smallBatches makes a batch hold two of the records of fill.
var smallBatches = map[string]string{"max.message.bytes": "400"}

func newFixture(t *testing.T, targetConfigs map[string]string) *fixture {
	t.Parallel()
	f := &fixture{t: t, Broker: tidemarktest.Start(t, tidemarktest.Options{})}
	must.Succeed(t, f.CreateTopic(t.Context(), "in", 2, nil), f.CreateTopic(t.Context(), "out", 2, targetConfigs))
	f.admin = kadm.NewClient(f.client())
	return f
}

func (f *fixture) client(options ...kgo.Opt) *kgo.Client {
	c := must.Value(kgo.NewClient(append(options, kgo.SeedBrokers(f.Addr()), kgo.DefaultProduceTopic("in"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(8<<20))...))
	f.t.Cleanup(c.Close)
	return c
}

func (f *fixture) produce(c *kgo.Client, records ...*kgo.Record) {
	f.t.Helper()
	must.Succeed(f.t, c.ProduceSync(f.t.Context(), records...).FirstErr())
}

// fill writes six records to each partition, and returns their values.
func (f *fixture) fill() (values []string) {
	var records []*kgo.Record
	for i := range int32(12) {
		values = append(values, fmt.Sprintf("%-100d", i))
		records = append(records, &kgo.Record{Partition: i / 6, Value: []byte(values[i])})
	}
	f.produce(f.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(50*time.Millisecond)),
		records...)
	return values
}

func (f *fixture) deleteBefore(topic string, offset int64) {
	deleted, err := f.admin.DeleteRecords(f.t.Context(), kadm.OffsetsList{{Topic: topic, At: offset}}.Offsets())
	must.Succeed(f.t, err, deleted.Error())
}

// expectTarget compares the values in "out", partition after partition.
func (f *fixture) expectTarget(want ...string) {
	f.t.Helper()
	ctx, left := f.t.Context(), int64(0)
	must.Value(f.admin.ListEndOffsets(ctx, "out")).Each(func(o kadm.ListedOffset) { left += o.Offset })
	must.Value(f.admin.ListStartOffsets(ctx, "out")).Each(func(o kadm.ListedOffset) { left -= o.Offset })
	var values [2][]string
	for c := f.client(kgo.ConsumeTopics("out"), kgo.FetchMaxWait(50*time.Millisecond)); left > 0; {
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			values[r.Partition] = append(values[r.Partition], string(r.Value))
			left--
		})
	}
	if got := slices.Concat(values[:]...); !slices.Equal(got, want) {
		f.t.Fatalf("the target has\n%.4q, want\n%.4q", got, want)
	}
}

func (f *fixture) run(ctx context.Context, succeeds bool, flags string, want ...string) {
	f.t.Helper()
	var out brokertest.SharedLog
	c := Command(&cli.Env{Stdout: &out, Stderr: &out, Now: time.Now})
	c.SilenceUsage = true
	c.SetErr(&out)
	c.SetArgs(strings.Fields("--topic in --as out --from " + f.Addr() + " --bootstrap-server " + f.Addr() + " " + flags))
	err := c.ExecuteContext(ctx)
	text := out.String()
	if (err == nil) != succeeds || strings.Contains(text, "delete it") ||
		slices.ContainsFunc(want, func(part string) bool { return !strings.Contains(text, part) }) {
		f.t.Fatalf("copy-topic %s: %v, want success %t and %q in\n%s", flags, err, succeeds, want, text)
	}
}

func (f *fixture) succeeds(flags string, want ...string) {
	f.t.Helper()
	f.run(f.t.Context(), true, flags, want...)
}

func (f *fixture) fails(flags string, want ...string) {
	f.t.Helper()
	f.run(f.t.Context(), false, flags, want...)
}

// interrupt stops a copy at the first request that matches, and drops the response. No later request is handled, so the
// cluster is left as after SIGKILL.
func (f *fixture) interrupt(key kmsg.Key, match func(*tidemarktest.Request) bool, applied bool, flags string,
	want ...string) {
	f.t.Helper()
	ctx, cancel := context.WithCancel(f.t.Context())
	defer cancel()
	var matched atomic.Bool
	later := f.Inject(key, tidemarktest.Fault{Drop: true,
		Match: func(*tidemarktest.Request) bool { return matched.Load() },
		Hook: func(context.Context, *tidemarktest.Request) kmsg.Response {
			<-ctx.Done() // a pipelined request must not close the connection earlier, because the copy would retry
			return nil
		}})
	defer later.Remove()
	f.Inject(key, tidemarktest.Fault{After: applied, Drop: true, Times: 1,
		Match: func(r *tidemarktest.Request) bool { return match(r) && !matched.Swap(true) },
		Hook:  func(context.Context, *tidemarktest.Request) kmsg.Response { cancel(); return nil }})
	f.run(ctx, false, flags, append(want, "interrupted")...)
}

// writes matches a Produce request whose batch for a partition begins with that record of fill.
func writes(index int32) func(*tidemarktest.Request) bool {
	return func(r *tidemarktest.Request) bool {
		for _, p := range r.Body.(*kmsg.ProduceRequest).Topics[0].Partitions {
			it := must.Value(record.NewIterator(p.Records, record.IterOptions{}))
			if it.Next() && strings.HasPrefix(string(it.Record().Value), fmt.Sprint(index, " ")) {
				return true
			}
		}
		return false
	}
}

// skipSecond leaves partition 1 out of a copy, so that it shares no request with partition 0.
const skipSecond = "--start-offsets 1=6"

func request(nth int32) func(*tidemarktest.Request) bool {
	var seen atomic.Int32
	return func(*tidemarktest.Request) bool { return seen.Add(1) == nth }
}

func withoutRecords(_ context.Context, r *tidemarktest.Request) kmsg.Response {
	for _, p := range fetchedPartitions(r) {
		p.RecordBatches = []byte{}
	}
	return r.Response
}

func fetchedPartitions(r *tidemarktest.Request) (all []*kmsg.FetchResponseTopicPartition) {
	partitions := r.Response.(*kmsg.FetchResponse).Topics[0].Partitions
	for i := range partitions {
		all = append(all, &partitions[i])
	}
	return all
}

func TestTransientFailuresAreRetried(t *testing.T) {
	f := newFixture(t, smallBatches)
	want := f.fill()
	f.Inject(kmsg.Fetch, tidemarktest.Fault{After: true, Hook: withoutRecords, Times: 2})
	f.Inject(kmsg.Fetch, tidemarktest.Fault{Err: kerr.NotLeaderForPartition, Times: 1})
	f.Inject(kmsg.Produce, tidemarktest.Fault{After: true, Drop: true, Times: 1})
	f.Inject(kmsg.Produce, tidemarktest.Fault{Match: writes(4), Times: 1, Err: kerr.UnknownProducerID})
	f.succeeds("", "out-0: records copied: 6\nout-1: records copied: 6\n")
	f.expectTarget(want...)
	if groups := must.Value(f.admin.ListGroups(t.Context())); len(groups) > 0 {
		t.Errorf("a complete copy leaves the groups %v", groups.Groups())
	}
	f.fails("", "already has records", "duplicates")
}

// Each response lists all partitions, so a request for each checkpoint would make a copy quadratic.
func TestMetadataIsNotRequestedForEachPartition(t *testing.T) {
	const partitions = 200
	f := newFixture(t, nil)
	must.Value(f.admin.UpdatePartitions(t.Context(), partitions, "in", "out"))
	var records []*kgo.Record
	for p := range int32(partitions) {
		records = append(records, &kgo.Record{Partition: p, Value: []byte("v")})
	}
	f.produce(f.client(), records...)
	requests := f.Inject(kmsg.Metadata, tidemarktest.Fault{})
	f.succeeds("", "out-199: records copied: 1")
	if n := requests.Hits(); n > 30 {
		t.Errorf("%d Metadata requests for %d partitions", n, partitions)
	}
}

// A rejected batch would be split, but only after several more requests on new connections.
func TestBatchesFitIntoTheSegmentsOfTheTarget(t *testing.T) {
	f := newFixture(t, map[string]string{"internal.segment.bytes": "400"})
	values := f.fill()
	f.Inject(kmsg.Produce, tidemarktest.Fault{Drop: true, Match: func(r *tidemarktest.Request) bool {
		for _, p := range r.Body.(*kmsg.ProduceRequest).Topics[0].Partitions {
			if len(p.Records) > 400 {
				t.Errorf("a batch has %d bytes", len(p.Records))
			}
		}
		return false
	}})
	f.succeeds("")
	f.expectTarget(values...)
}

func TestEmptyFetchesFailTheCopy(t *testing.T) {
	f := newFixture(t, nil)
	f.fill()
	f.Inject(kmsg.Fetch, tidemarktest.Fault{After: true, Hook: withoutRecords})
	f.fails("--timeout 1ms --json", "in-0: fetch offset 0: no progress", "nothing was written",
		`"partition":1,"records":0,"unacknowledgedRecords":0,"startOffset":0,"nextOffset":0,"endOffset":6`)
}

func TestUnconfirmedOffsetsAtTheEnd(t *testing.T) {
	for name, succeeds := range map[string]bool{"compact": false, "compact without a size": true, "delete": false,
		"delete without a size": false} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, nil)
			policy, withoutSize := strings.CutSuffix(name, " without a size")
			if withoutSize {
				f.Inject(kmsg.DescribeLogDirs, tidemarktest.Fault{Err: kerr.ClusterAuthorizationFailed})
			}
			must.Succeed(t, f.CreateTopic(t.Context(), "keyed", 2, map[string]string{"cleanup.policy": policy}))
			client, now := f.client(), time.Now()
			for i, value := range []string{"a", "b", "c"} { // the largest timestamp must not reveal b
				f.produce(client, &kgo.Record{Topic: "keyed", Partition: int32(i / 2), Key: []byte(value),
					Value: []byte(value), Timestamp: now.Add(-time.Duration(i) * time.Second)})
			}
			onlyFirstBatches := f.Inject(kmsg.Fetch, tidemarktest.Fault{Topic: "keyed", After: true,
				Hook: func(_ context.Context, r *tidemarktest.Request) kmsg.Response {
					for _, p := range fetchedPartitions(r) {
						h, first, _, err := record.NextEntry(p.RecordBatches)
						p.RecordBatches = first
						if err != nil || h.BaseOffset > 0 {
							p.RecordBatches = []byte{}
						}
					}
					return r.Response
				}})
			flags := "--topic keyed --json --checkpoint-file " + filepath.Join(t.TempDir(), "progress")
			f.run(t.Context(), succeeds, flags+" --timeout 1ms", "offsets 1 to 1 are unconfirmed", "--start-offsets 0=2\n",
				`"nextOffset":1,"endOffset":2,"skippedOffsets":0,"unconfirmedOffsets":1}`)
			f.expectTarget("a", "c")
			onlyFirstBatches.Remove()
			f.succeeds(flags, "resuming at source offset 1")
			f.expectTarget("a", "b", "c")
		})
	}
}

func TestCopyContinuesAfterCompaction(t *testing.T) {
	f := newFixture(t, parseConfigs("retention.ms=-1")) // so that the check of the configs fetches nothing
	client := f.client()
	f.produce(client, kgo.KeyStringRecord("a", "old"))
	f.produce(client, kgo.KeyStringRecord("b", "kept"))
	f.Inject(kmsg.Fetch, tidemarktest.Fault{After: true, Times: 1,
		Hook: func(_ context.Context, r *tidemarktest.Request) kmsg.Response {
			f.produce(client, kgo.KeyStringRecord("a", "new"))
			p := &r.Response.(*kmsg.FetchResponse).Topics[0].Partitions[0]
			_, _, p.RecordBatches, _ = record.NextEntry(p.RecordBatches)
			return r.Response
		}})
	f.succeeds("--json", `"nextOffset":3,"endOffset":3`)
	f.expectTarget("kept", "new")
}

func TestCopyStopsAtRecordsThatAreDeletedMeanwhile(t *testing.T) {
	f := newFixture(t, parseConfigs("retention.ms=-1")) // so that the check of the configs fetches nothing
	f.fill()
	f.Inject(kmsg.DescribeConfigs, tidemarktest.Fault{After: true, Times: 1,
		Hook: func(_ context.Context, r *tidemarktest.Request) kmsg.Response {
			f.deleteBefore("in", 2)
			return r.Response
		}})
	f.fails(skipSecond, "offsets 0 to 1 were deleted", "nothing was written")
}

func TestBatchInDoubtIsResentOnlyIfMissing(t *testing.T) {
	for applied, requests := range map[bool]int32{true: 1, false: 2} {
		t.Run(fmt.Sprint(applied), func(t *testing.T) {
			f := newFixture(t, smallBatches)
			want := f.fill()
			var sent atomic.Int32
			f.Inject(kmsg.Produce, tidemarktest.Fault{After: applied, Drop: true,
				Match: func(r *tidemarktest.Request) bool { return writes(2)(r) && sent.Add(1) == 1 }})
			f.succeeds("", "out-0: records copied: 6")
			f.expectTarget(want...)
			if got := sent.Load(); got != requests {
				t.Errorf("the batch was sent %d times, want %d", got, requests)
			}
		})
	}
}

func TestResendWithoutReadPermissionWarns(t *testing.T) {
	f := newFixture(t, smallBatches)
	want := f.fill()
	f.Inject(kmsg.Produce, tidemarktest.Fault{After: true, Drop: true, Times: 1})
	denial := f.Inject(kmsg.Fetch, tidemarktest.Fault{Topic: "out", Err: kerr.TopicAuthorizationFailed})
	f.succeeds("", "may duplicate it")
	denial.Remove()
	f.expectTarget(want...)
}

func TestWithheldRecordsAreNoOffsetGap(t *testing.T) {
	const earliestLocal, maxTimestamp = -4, -3
	for name, c := range map[string]struct {
		localStart, newest  int64
		throttleMs, replica int32
		lookupError         int16
	}{
		"remote":        {localStart: 6, newest: 100, replica: -1},
		"throttled":     {throttleMs: 1, newest: 100, replica: -1},
		"redirected":    {newest: 100, replica: 2},
		"still growing": {newest: 99, replica: -1},
		"failed lookup": {lookupError: kerr.RequestTimedOut.Code, replica: -1},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, nil)
			f.fill()
			f.Inject(kmsg.Fetch, tidemarktest.Fault{After: true,
				Hook: func(ctx context.Context, r *tidemarktest.Request) kmsg.Response {
					response := r.Response.(*kmsg.FetchResponse)
					p := &response.Topics[0].Partitions[0]
					response.ThrottleMillis, p.PreferredReadReplica = c.throttleMs, c.replica
					p.HighWatermark, p.LastStableOffset = 100, 100
					return withoutRecords(ctx, r)
				}})
			f.Inject(kmsg.ListOffsets, tidemarktest.Fault{Topic: "in", After: true,
				Hook: func(_ context.Context, r *tidemarktest.Request) kmsg.Response {
					asked := r.Body.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Timestamp
					if offset, ok := map[int64]int64{earliestLocal: c.localStart, maxTimestamp: c.newest}[asked]; ok {
						partitions := r.Response.(*kmsg.ListOffsetsResponse).Topics[0].Partitions
						partitions[0].Offset = offset
						if asked == maxTimestamp {
							partitions[0].ErrorCode = c.lookupError
						}
					}
					return r.Response
				}})
			f.fails(skipSecond+" --timeout 1ms", "fetch offset 0: no progress")
		})
	}
}

func TestResumeWithoutIdempotence(t *testing.T) {
	for _, applied := range []bool{true, false} {
		t.Run(fmt.Sprint(applied), func(t *testing.T) {
			f := newFixture(t, smallBatches)
			want := f.fill()
			f.Inject(kmsg.InitProducerID, tidemarktest.Fault{Err: kerr.ClusterAuthorizationFailed})
			f.interrupt(kmsg.Produce, writes(2), applied, skipSecond, "a retry may duplicate records")
			f.produce(f.client(kgo.DisableIdempotentWrite()), &kgo.Record{Topic: "out", Value: []byte("other")})
			f.succeeds("--append", "out-0: records copied: 6")
			f.expectTarget(slices.Insert(want, map[bool]int{true: 4, false: 2}[applied], "other")...)
		})
	}
}

func TestHighWatermarkBehindTheEndIsNoOffsetGap(t *testing.T) {
	f := newFixture(t, nil)
	want, flag := f.fill(), "--checkpoint-file "+filepath.Join(t.TempDir(), "copy.json")
	f.Inject(kmsg.ListOffsets, tidemarktest.Fault{Topic: "in", After: true,
		Hook: func(_ context.Context, r *tidemarktest.Request) kmsg.Response {
			partitions := r.Response.(*kmsg.ListOffsetsResponse).Topics[0].Partitions
			for i, p := range partitions {
				if p.Partition == 0 && p.Offset == 6 {
					partitions[i].Offset = 8
				}
			}
			return r.Response
		}})
	f.fails(flag+" --timeout 1ms", "fetch offset 6", "offset gap", "log verify", "--start-offsets 0=8")
	f.succeeds(flag + " --start-offsets 0=8")
	f.expectTarget(want...)
}

func TestStartOffsetsDoNotIgnoreAnUnreadableCheckpoint(t *testing.T) {
	f := newFixture(t, smallBatches)
	want := f.fill()
	f.interrupt(kmsg.Produce, writes(4), true, "")
	outage := f.Inject(kmsg.OffsetFetch, tidemarktest.Fault{Err: kerr.UnknownServerError})
	f.fails("--append --start-offsets 0=6 --timeout 1ms", "cannot tell whether there is a copy to resume")
	outage.Remove()
	f.succeeds("--append --start-offsets 0=6")
	f.expectTarget(want...)
}

func TestCopyIDIncludesTheClusterUnlessTheTopicIDIsUnique(t *testing.T) {
	t.Parallel()
	target, derived := &topic{name: "out"}, kadm.TopicID(ids.Derived("topic in"))
	for id, same := range map[kadm.TopicID]bool{{}: false, derived: false, {1}: true} {
		a, b := &topic{name: "in", id: id, cluster: "a"}, &topic{name: "in", id: id, cluster: "b"}
		if got := copyID(a, target) == copyID(b, target); got != same {
			t.Errorf("topic id %v: two clusters share a checkpoint: %t, want %t", id, got, same)
		}
	}
}

func TestResumeAfterEveryRequest(t *testing.T) {
	for key, requests := range map[kmsg.Key]int32{kmsg.Produce: 6, kmsg.OffsetCommit: 4} {
		for i := range 2 * requests {
			nth, applied := 1+i/2, i%2 == 1
			t.Run(fmt.Sprint(key.Name(), nth, applied), func(t *testing.T) {
				f := newFixture(t, smallBatches)
				want := f.fill()
				match := request(nth)
				if key == kmsg.Produce {
					match = writes(2 * (nth - 1))
				}
				f.interrupt(key, match, applied, "", "out-0: ", "out-1: ")
				f.succeeds("", "out-0: records copied: 6", "out-1: records copied: 6")
				f.expectTarget(want...)
			})
		}
	}
}

// A retry begins with a single batch, but the batches of the first attempt may still be written.
func TestInterruptedRetryReportsTheEarlierAttempt(t *testing.T) {
	f := newFixture(t, smallBatches)
	f.fill()
	f.Inject(kmsg.Produce, tidemarktest.Fault{Drop: true, Match: writes(4)})
	f.Inject(kmsg.Produce, tidemarktest.Fault{Drop: true, Times: 1, Match: writes(2)})
	f.interrupt(kmsg.Produce, writes(2), false, skipSecond, "records copied: 2;", "2 to 5 were sent")
}

func TestResumeAmongOtherRecordsAndAfterRetention(t *testing.T) {
	f := newFixture(t, smallBatches)
	want := f.fill()
	f.interrupt(kmsg.Produce, writes(2), true, "", "records copied: 2; source offsets 2 to 5 remain",
		"2 to 5 were sent")
	f.produce(f.client(), &kgo.Record{Topic: "out", Value: []byte("live")})
	f.deleteBefore("in", 4)
	f.deleteBefore("out", 1)
	f.fails("", "pass --append to resume")
	f.fails("--append --isolation read_uncommitted", "pass --isolation read_committed")
	f.succeeds("--append", "resuming at source offset 4")
	f.expectTarget(slices.Insert(want, 4, "live")[1:]...)
}

func TestResumeWhileTheLastBatchIsAboveTheHighWatermark(t *testing.T) {
	f := newFixture(t, smallBatches)
	want := f.fill()
	f.interrupt(kmsg.Produce, writes(2), true, skipSecond)
	lag := f.Inject(kmsg.ListOffsets, tidemarktest.Fault{Topic: "out", After: true,
		Hook: func(_ context.Context, r *tidemarktest.Request) kmsg.Response {
			partitions := r.Response.(*kmsg.ListOffsetsResponse).Topics[0].Partitions
			for i := range partitions {
				partitions[i].Offset = min(partitions[i].Offset, 2)
			}
			return r.Response
		}})
	f.Inject(kmsg.Produce, tidemarktest.Fault{Match: writes(2), After: true, // the replicas catch up meanwhile
		Hook: func(_ context.Context, r *tidemarktest.Request) kmsg.Response { lag.Remove(); return r.Response }})
	f.Inject(kmsg.DescribeConfigs, tidemarktest.Fault{Err: kerr.TopicAuthorizationFailed}) // changes the batch size
	f.succeeds("", "resuming at source offset 2")
	f.expectTarget(want...)
}

// A broker that has expired the producer would store the batch again.
func TestUnreplicatedBatchIsNotResent(t *testing.T) {
	f := newFixture(t, smallBatches)
	want := f.fill()
	f.interrupt(kmsg.Produce, writes(2), true, skipSecond)
	var polls atomic.Int32
	f.Inject(kmsg.ListOffsets, tidemarktest.Fault{Topic: "out", After: true,
		Hook: func(_ context.Context, r *tidemarktest.Request) kmsg.Response {
			partitions := r.Response.(*kmsg.ListOffsetsResponse).Topics[0].Partitions
			if r.Body.(*kmsg.ListOffsetsRequest).ReplicaID == debuggingReplica {
				polls.Add(1)
			} else if polls.Load() < 3 {
				partitions[0].Offset = min(partitions[0].Offset, 2)
			}
			return r.Response
		}})
	f.Inject(kmsg.Produce, tidemarktest.Fault{Match: writes(2), Err: kerr.InvalidRequest})
	f.succeeds("")
	f.expectTarget(want...)
}

func TestSourceWithAnotherTopicIDIsRefused(t *testing.T) {
	f := newFixture(t, nil)
	want := f.fill()
	topics := must.Value(f.admin.ListTopics(f.t.Context()))
	f.fails("--topic-id "+kafka.UUID(topics["out"].ID).String(), "another topic with that name")
	f.succeeds("--topic-id " + kafka.UUID(topics["in"].ID).String())
	f.expectTarget(want...)
}

func TestResumeNamesOffsetsThatTheSourceHasDeleted(t *testing.T) {
	f := newFixture(t, smallBatches)
	want := f.fill()
	f.interrupt(kmsg.Produce, writes(2), false, "")
	f.deleteBefore("in", 5)
	f.fails("", "offsets 2 to 4 of in-0 were deleted", "--start-offsets 0=5")
	f.succeeds("--start-offsets 0=5", "offsets 2 to 4 are skipped")
	f.expectTarget(slices.Delete(want, 2, 5)...)
}

func TestResumeFromAFile(t *testing.T) {
	f := newFixture(t, smallBatches)
	want, flag := f.fill(), "--checkpoint-file "+filepath.Join(t.TempDir(), "copy.json")
	f.Inject(kmsg.FindCoordinator, tidemarktest.Fault{Err: kerr.GroupAuthorizationFailed})
	f.interrupt(kmsg.Produce, writes(8), true, flag, "run the same command again")
	f.fails(flag+" --as in --append", "not a checkpoint of this source and target")
	f.succeeds(flag)
	f.expectTarget(want...)
	f.fails(flag, "no unfinished copy")
}

func TestEmptiedTargetIsCopiedAgain(t *testing.T) {
	f := newFixture(t, smallBatches)
	want := f.fill()
	f.interrupt(kmsg.Produce, writes(2), true, skipSecond)
	f.deleteBefore("out", 4)
	f.succeeds("", "starts again")
	f.expectTarget(want...)
}

func TestMissingPermissions(t *testing.T) {
	t.Run("Write", func(t *testing.T) {
		f := newFixture(t, nil)
		f.fill()
		f.Inject(kmsg.Produce, tidemarktest.Fault{Err: kerr.TopicAuthorizationFailed})
		f.fails("--append", "Write on topic out", "nothing was written")
	})
	t.Run("Delete", func(t *testing.T) {
		f := newFixture(t, nil)
		f.fill()
		f.Inject(kmsg.DeleteGroups, tidemarktest.Fault{Err: kerr.GroupAuthorizationFailed})
		f.succeeds("")
		f.fails("", "no unfinished copy")
	})
	for _, key := range []kmsg.Key{kmsg.FindCoordinator, kmsg.OffsetCommit} {
		t.Run(key.Name(), func(t *testing.T) {
			f := newFixture(t, smallBatches)
			want := f.fill()
			f.Inject(key, tidemarktest.Fault{Err: kerr.GroupAuthorizationFailed})
			const flags = "--append --start-offsets 0=2,1=6"
			want = want[:6]
			f.interrupt(kmsg.Produce, writes(2), false, skipSecond, "cannot resume automatically", flags+"\n")
			f.succeeds(flags)
			f.expectTarget(want...)
		})
	}
}

func TestRecordsThatFitOnlyCompressed(t *testing.T) {
	f := newFixture(t, nil)
	large := strings.Repeat(`{"paid":true}`, 90_000)
	var want []string
	for _, codec := range []kgo.CompressionCodec{kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(),
		kgo.ZstdCompression()} {
		c := f.client(kgo.ProducerBatchCompression(codec))
		f.produce(c, kgo.StringRecord(large))
		f.produce(c, kgo.StringRecord("a"), kgo.StringRecord(large), kgo.StringRecord("b"))
		want = append(want, large, "a", large, "b")
	}
	f.succeeds("")
	f.expectTarget(want...)
}

func TestNothingIsWrittenAfterARejectedRecord(t *testing.T) {
	noise := make([]byte, 1000)
	must.Value(rand.NewChaCha8([32]byte{}).Read(noise))
	for code, bad := range map[string]*kgo.Record{"INVALID_RECORD": {}, "MESSAGE_TOO_LARGE": {Key: noise}} {
		t.Run(code, func(t *testing.T) {
			f := newFixture(t, map[string]string{"cleanup.policy": "compact", "max.message.bytes": "600"})
			f.produce(f.client(), kgo.KeyStringRecord("a", "a"), bad, kgo.KeyStringRecord("b", "b"))
			for range 2 {
				f.fails("", "offset 1: "+code, "--start-offsets 0=2")
				f.expectTarget("a")
			}
			f.succeeds("--start-offsets 0=2")
			f.expectTarget("a", "b")
		})
	}
}

func TestTransactions(t *testing.T) {
	f := newFixture(t, nil)
	a, b := f.client(kgo.TransactionalID("a")), f.client(kgo.TransactionalID("b"))
	for i, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryAbort} {
		must.Succeed(t, a.BeginTransaction(), b.BeginTransaction())
		f.produce(a, kgo.StringRecord(fmt.Sprint("a", i)))
		f.produce(b, kgo.StringRecord(fmt.Sprint("b", i)))
		must.Succeed(t, a.EndTransaction(t.Context(), commit), b.EndTransaction(t.Context(), !commit))
	}
	must.Succeed(t, a.BeginTransaction(), b.BeginTransaction())
	f.produce(b, &kgo.Record{Partition: 1}) // waits for the last marker of b
	f.produce(a, kgo.StringRecord("open"))
	f.fails("", "a transaction is open")
	f.succeeds("--isolation read_committed", "out-0: source offsets 12 to 12 are skipped")
	f.expectTarget("b0", "a1", "b2")
	f.succeeds("--append --isolation read_uncommitted")
	f.expectTarget("b0", "a1", "b2", "a0", "b0", "a1", "b1", "a2", "b2", "open", "")
}

// The second window fails after the timeout has passed, but also after the target has accepted one of its batches.
func TestEachResponseCountsAsProgress(t *testing.T) {
	f := newFixture(t, smallBatches)
	c := f.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ManualFlushing())
	var want []string
	for i := range maxWindowBatches + 2 {
		want = append(want, fmt.Sprintf("%-200d", i)) // one fits in a batch of the target
		c.Produce(t.Context(), kgo.StringRecord(want[i]), nil)
	}
	must.Succeed(t, c.Flush(t.Context()))
	failure := f.Inject(kmsg.Produce, tidemarktest.Fault{Match: writes(maxWindowBatches + 1), Times: 1,
		Err: kerr.NotEnoughReplicas})
	f.succeeds("--timeout 1ns --checkpoint-file " + filepath.Join(t.TempDir(), "progress"))
	f.expectTarget(want...)
	if failure.Hits() != 1 {
		t.Error("no batch has failed")
	}
}
