package topicrestore_test

import (
	"context"
	"errors"
	"fmt"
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
	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/cmd/internal/commands/backupcmd"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/backup"
	"tidemark/record"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
	"tidemark/test/harness/restoretest"
	"tidemark/tidemarktest"
	"tidemark/vfs"
)

type fixture struct {
	*restoretest.Fixture
	broker *tidemarktest.Broker
}

func runBackup(ctx context.Context, args ...string) (string, int) {
	var out brokertest.SharedLog
	c := backupcmd.Command(&cli.Env{Stdout: &out, Stderr: &out, Now: time.Now})
	c.SilenceUsage, c.SilenceErrors = true, true
	c.SetArgs(args[1:])
	exit := new(cli.Exit)
	if err := c.ExecuteContext(ctx); err != nil && !errors.As(err, &exit) {
		return err.Error(), -1
	}
	return out.String(), exit.Code
}

func newFixture(t *testing.T, settings ...string) fixture {
	t.Parallel()
	config := must.Value(cmdflags.ParseSet(append(settings, "offsets.topic.num.partitions=1")))
	b := tidemarktest.Start(t, tidemarktest.Options{Config: config})
	return fixture{restoretest.New(t, b.Addr(), runBackup), b}
}

// deleted returns a fixture whose backup has the deleted topic "orders", with ten batches of three records in one
// partition. The group "billing" has processed 20.
func deleted(t *testing.T, settings ...string) (fixture, []*kgo.Record) {
	f := newFixture(t, settings...)
	records := f.FillOld("orders", 1, 10)
	f.Commit("billing", "orders", 20)
	f.BackUp()
	f.Delete("orders")
	return f, records
}

const restore = "--topic orders --apply "

func batchOf(r *tidemarktest.Request) record.Batch {
	return r.Body.(*kmsg.ProduceRequest).Topics[0].Partitions[0].Records
}

// nthWrite matches a Produce request of a restore, and with orLater all that follow.
func nthWrite(nth int32, orLater bool) func(*tidemarktest.Request) bool {
	var seen atomic.Int32
	return func(r *tidemarktest.Request) bool {
		if r.ClientID != "backup-restore" {
			return false
		}
		n := seen.Add(1)
		return n == nth || orLater && n > nth
	}
}

// interrupt ends a restore after the broker has stored that many batches, of which the last gets no response.
func (f fixture) interrupt(batches int32, flags string) {
	ctx, cancel := context.WithCancel(f.T.Context())
	defer cancel()
	defer f.broker.Inject(kmsg.Produce, tidemarktest.Fault{Match: nthWrite(batches+1, true), Drop: true}).Remove()
	f.broker.Inject(kmsg.Produce, tidemarktest.Fault{Match: nthWrite(batches, false), After: true, Drop: true,
		Hook: func(context.Context, *tidemarktest.Request) kmsg.Response { cancel(); return nil }})
	f.Expect(ctx, 2, "restore --bootstrap-server "+f.Address+" "+flags)
}

// during runs an action after the broker has stored the nth batch of a restore, and before it responds.
func (f fixture) during(nth int32, action func()) {
	f.broker.Inject(kmsg.Produce, tidemarktest.Fault{Match: nthWrite(nth, false), After: true,
		Hook: func(_ context.Context, r *tidemarktest.Request) kmsg.Response { action(); return r.Response }})
}

func (f fixture) deleteBefore(offset int64) {
	deleted, err := f.Admin.DeleteRecords(f.T.Context(), kadm.OffsetsList{{Topic: "orders", At: offset}}.Offsets())
	must.Succeed(f.T, err, deleted.Error())
}

func TestOffsetsOfAnEarlierTopicAreIgnored(t *testing.T) {
	f, want := deleted(t)
	// In this point, the topic has been recreated, but the commit for its predecessor is not deleted yet.
	dir := backup.Dir{FS: vfs.OS(), Path: f.Dir}
	point := must.Value(dir.Read(1))
	w := must.Value(dir.OpenWriter(point.ClusterID, time.Now))
	topic := point.Topics[slices.IndexFunc(point.Topics, func(t *backup.Topic) bool { return t.Name == "orders" })]
	topic.ID[0]++
	log := w.Copy(kafka.TopicPartition{Topic: "orders"})
	b := record.NewBuilder(record.DefaultBuilderOptions())
	for _, r := range want {
		must.Succeed(t, b.Append(r.Timestamp.UnixMilli(), r.Key, r.Value, nil))
	}
	must.Succeed(t, log.Restart(topic.ID, 0), log.Append(b.Bytes()))
	topic.Partitions = []*backup.Partition{{End: 30, PlainEnd: 30}}
	must.Succeed(t, w.Add(point), w.Close())
	f.Restore(0, restore+"--point 2", "orders-0: 0 (in the backup: none)")
	f.ExpectOffsets("billing", "orders", 0)
}

func TestFaultsDuringTheCopy(t *testing.T) {
	const forgetful = "producer.id.expiration.check.interval.ms=1"
	for name, c := range map[string]struct {
		fault   tidemarktest.Fault
		setting []string
	}{
		"lost request":                    {fault: tidemarktest.Fault{Drop: true}},
		"lost response":                   {fault: tidemarktest.Fault{Drop: true, After: true}},
		"new leader":                      {fault: tidemarktest.Fault{Err: kerr.NotLeaderForPartition}},
		"timeout":                         {fault: tidemarktest.Fault{Err: kerr.RequestTimedOut, After: true}},
		"unknown producer":                {fault: tidemarktest.Fault{Err: kerr.UnknownProducerID}},
		"lost request, expired producer":  {tidemarktest.Fault{Drop: true}, []string{forgetful}},
		"lost response, expired producer": {tidemarktest.Fault{Drop: true, After: true}, []string{forgetful}},
	} {
		t.Run(name, func(t *testing.T) {
			f, want := deleted(t, c.setting...)
			c.fault.Match = nthWrite(3, false)
			f.broker.Inject(kmsg.Produce, c.fault)
			f.Restore(0, restore)
			f.ExpectRecords(f.Read("orders"), want)
			f.ExpectOffsets("billing", "orders", 20)
		})
	}
}

func TestLostBatchIsWrittenAgain(t *testing.T) {
	f, want := deleted(t)
	f.broker.Inject(kmsg.Produce, tidemarktest.Fault{Match: nthWrite(10, false),
		Hook: func(_ context.Context, r *tidemarktest.Request) kmsg.Response {
			acknowledged := kmsg.ProduceResponseTopicPartition{BaseOffset: int64(batchOf(r).BaseSequence())}
			return &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{{Topic: "orders",
				Partitions: []kmsg.ProduceResponseTopicPartition{acknowledged}}}}
		}})
	f.Restore(0, restore, "has lost records that it had acknowledged")
	f.ExpectRecords(f.Read("orders"), want)
}

func TestResume(t *testing.T) {
	for _, name := range []string{"plain", "file", "no idempotence", "no idempotence, zstd"} {
		t.Run(name, func(t *testing.T) {
			f, want := deleted(t)
			flags := restore
			if name == "file" {
				flags += "--checkpoint-file " + filepath.Join(t.TempDir(), "progress")
			}
			if strings.Contains(name, "no idempotence") {
				f.broker.Inject(kmsg.InitProducerID, tidemarktest.Fault{Err: kerr.ClusterAuthorizationFailed,
					Match: func(r *tidemarktest.Request) bool { return r.ClientID == "backup-restore" }})
			}
			if strings.Contains(name, "zstd") {
				flags += "--set compression.type=zstd "
			}
			f.interrupt(4, flags)
			must.Succeed(t, f.broker.Restart()) // which makes it forget the producer
			f.Restore(0, flags, "copy 18 records to topic orders, after the 12 of an earlier run")
			f.ExpectRecords(f.Read("orders"), want)
			f.ExpectOffsets("billing", "orders", 20)
		})
	}
}

func TestResumeAfterRecordsWereDeleted(t *testing.T) {
	t.Run("some", func(t *testing.T) {
		f, want := deleted(t)
		f.interrupt(9, restore)
		f.deleteBefore(25)
		f.Restore(1, restore, "has lost 25 of the restored records", "will read 0 records again and skip 5 records")
		f.ExpectRecords(f.Read("orders"), want[25:])
	})
	t.Run("all", func(t *testing.T) {
		f, want := deleted(t)
		f.interrupt(4, restore)
		f.deleteBefore(12)
		f.interrupt(2, restore)
		f.Restore(0, restore, "after the 6 of an earlier run")
		f.ExpectRecords(f.Read("orders"), want)
		f.ExpectOffsets("billing", "orders", 32)
	})
}

func TestOtherRecordsAreNotMistakenForProgress(t *testing.T) {
	f, _ := deleted(t)
	f.interrupt(9, restore)
	f.Produce("orders", &kgo.Record{}, &kgo.Record{}, &kgo.Record{}) // as many as are missing
	f.Restore(2, restore, "records of other clients")
	f.ExpectOffsets("billing", "orders")
}

func TestSimultaneousRuns(t *testing.T) { newFixture(t).RestoreTwiceAtOnce(4) }

func TestOvertakenRunStops(t *testing.T) {
	f, want := deleted(t)
	f.during(1, func() {
		f.Restore(0, restore)
		f.Commit("billing", "orders", 29)
	})
	f.Restore(2, restore, "another run of this restore")
	f.ExpectRecords(f.Read("orders"), want)
	f.ExpectOffsets("billing", "orders", 29)
}

func TestRunWithOtherCheckpointsIsRecognized(t *testing.T) {
	f, want := deleted(t)
	flags := restore + "--checkpoint-file " + filepath.Join(t.TempDir(), "progress")
	f.interrupt(4, flags)
	f.Restore(2, restore, "12 records from an earlier run of this restore", "the same --checkpoint-file")
	f.Restore(0, flags, "after the 12 of an earlier run")
	f.ExpectRecords(f.Read("orders"), want)
}

func TestPlanCountsWhatGroupsReadAgain(t *testing.T) {
	f, _ := deleted(t)
	f.Restore(1, "--topic orders", `group "billing" will read 0 records again and skip 0 records`, " ago): topic orders",
		"--topic orders --topic-id ", " --append --start-offsets 0=30\n")
	f.Restore(1, "--topic orders --without-groups", `group "billing" is not restored`,
		"read 20 records again with auto.offset.reset=earliest, or skip 10 records with latest")

	f.Create("orders", 1, "retention.ms=-1")
	f.Produce("orders", &kgo.Record{}, &kgo.Record{}, &kgo.Record{})
	f.Commit("billing", "orders", 2)
	f.Commit("new", "orders", 3)
	f.Restore(2, "--topic orders", "already has records of other clients")
	f.deleteBefore(3)
	f.Restore(1, "--topic orders --without-groups --json", `"group":"billing","restored":false`, `"endOffsets":[30]`)
	f.Restore(0, restore, `group "billing" will read 0 records again and skip 0`, `group "new" is not restored`)
	f.ExpectOffsets("billing", "orders", 23)
}

func TestRunningGroupThatIsNotRestoredIsReported(t *testing.T) {
	f := newFixture(t)
	f.FillOld("orders", 1, 2)
	f.Commit("billing", "orders", 6)
	f.Commit("audit", "orders", 1)
	f.BackUp()
	f.Commit("audit", "orders", 4)
	f.Restore(1, "--offsets-only --group audit", `group "audit" will read 3 records again and skip 0`)
	f.deleteBefore(6)
	joined := make(chan struct{})
	f.Client(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { close(joined) }))
	<-joined
	for _, flags := range []string{"--group audit", "--without-groups --apply"} {
		f.Restore(1, "--topic orders "+flags, `left: group "billing" is active and is not restored`,
			`group "billing" is not restored, and will read 6 records again and skip 0`)
	}
}

func TestAdviceIncludesAnOpenTransaction(t *testing.T) {
	f := newFixture(t, "transaction.state.log.num.partitions=1")
	f.Create("orders", 2)
	c := f.Client(kgo.TransactionalID("shop"), kgo.DefaultProduceTopic("orders"))
	f.Produce("orders", &kgo.Record{Partition: 1})
	must.Succeed(t, c.BeginTransaction(), c.ProduceSync(t.Context(), &kgo.Record{}, &kgo.Record{Partition: 1}).FirstErr())
	for range 3 { // the command does not grow with the number of batches
		must.Succeed(t, c.ProduceSync(t.Context(), &kgo.Record{}).FirstErr())
		f.Produce("orders", &kgo.Record{})
	}
	id, _, err := c.ProducerID(t.Context())
	must.Succeed(t, err)
	f.BackUp()
	f.Restore(1, "--topic orders --as old",
		fmt.Sprintf("--as old --append --start-offsets 1=1 --producer-offsets 0:%d=0,0=7\n", id))
}

func TestRecordThatFitsOnlyCompressed(t *testing.T) {
	f := newFixture(t)
	f.Create("orders", 1, "max.message.bytes=2000")
	large := &kgo.Record{Topic: "orders", Value: make([]byte, 5000)}
	must.Succeed(t, f.Client().ProduceSync(t.Context(), large).FirstErr())
	f.BackUp()
	f.Restore(0, restore+"--as plain --set compression.type=uncompressed",
		"set max.message.bytes=2000 for topic plain after")
	f.ExpectRecords(f.Read("plain"), []*kgo.Record{large})
}

func TestManyPartitionsShareRequests(t *testing.T) {
	const partitions = 200
	f := newFixture(t)
	want := f.FillOld("orders", partitions, 1)
	f.BackUp()
	var lookups atomic.Int32
	f.broker.Inject(kmsg.ListOffsets, tidemarktest.Fault{Match: func(r *tidemarktest.Request) bool {
		lookups.Add(int32(len(r.Body.(*kmsg.ListOffsetsRequest).Topics[0].Partitions)))
		return false
	}})
	commits := f.broker.Inject(kmsg.OffsetCommit, tidemarktest.Fault{})
	f.Restore(0, restore+"--as copy", fmt.Sprint("copy ", len(want), " records"))
	if lookups.Load() > 10*partitions || commits.Hits() > 3 {
		t.Errorf("%d offsets were looked up, and there were %d commits", lookups.Load(), commits.Hits())
	}
	f.ExpectRecords(f.Read("copy"), want)
}

// Both records are in one batch, whose header shows neither of their properties.
func TestConfigsThatNeedTheRecordsAreChecked(t *testing.T) {
	f := newFixture(t)
	f.Create("orders", 1)
	c := f.Client(kgo.ManualFlushing(), kgo.DefaultProduceTopic("orders"))
	want := []*kgo.Record{{Key: []byte("new")}, {Timestamp: time.Now().Add(-100 * time.Hour)}}
	for _, r := range want {
		c.Produce(t.Context(), r, nil)
	}
	must.Succeed(t, c.Flush(t.Context()))
	f.BackUp()
	for i, config := range []string{"cleanup.policy=compact", "message.timestamp.before.max.ms=180000000"} {
		name := fmt.Sprint("copy", i)
		f.Restore(0, restore+"--as "+name+" --set "+config)
		f.ExpectRecords(f.Read(name), want)
		f.ExpectConfigs(name, config)
	}
}
