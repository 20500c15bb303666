package backupcmd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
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
	"tidemark/internal/config"
	"tidemark/internal/offline/backup"
	"tidemark/record"
	"tidemark/test/harness/backuptest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/restoretest"
	"tidemark/tidemarktest"
	"tidemark/vfs"
)

type liveRestore struct {
	*restoretest.Fixture
	broker *tidemarktest.Broker
}

func newLiveRestore(t *testing.T, settings ...string) liveRestore {
	settings = append(settings, "offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=1")
	b := tidemarktest.Start(t, tidemarktest.Options{Config: must.Value(cmdflags.ParseSet(settings))})
	return liveRestore{restoretest.New(t, b.Addr(), func(ctx context.Context, args ...string) (string, int) {
		var out, errs strings.Builder
		c, exit := Command(&cli.Env{Stdout: &out, Stderr: &errs, Now: time.Now}), new(cli.Exit)
		c.SilenceUsage, c.SilenceErrors = true, true
		c.SetArgs(args[1:])
		if err := c.ExecuteContext(ctx); err != nil && !errors.As(err, &exit) {
			t.Fatal(err)
		}
		return out.String() + errs.String(), exit.Code
	}), b}
}

// backUpOrders backs up two partitions with three records each, which a restore sends one by one.
func (f liveRestore) backUpOrders(configs ...string) (records []*kgo.Record) {
	f.Create("orders", 2, append(configs, "max.message.bytes=400")...)
	for i := range int32(6) {
		records = append(records, &kgo.Record{Partition: i / 3, Key: fmt.Appendf(nil, "%200d", i),
			Timestamp: time.Now().Add(-time.Hour)})
	}
	f.Produce("orders", records...)
	f.Commit("billing", "orders", 3, 1)
	f.BackUp()
	return records
}

// atRequest runs an action after the broker has handled the nth request of an API. The response can be dropped.
func (f liveRestore) atRequest(key kmsg.Key, nth int32, drop bool, action func()) {
	var seen atomic.Int32
	f.broker.Inject(key, tidemarktest.Fault{After: true, Drop: drop,
		Match: func(*tidemarktest.Request) bool { return seen.Add(1) == nth },
		Hook:  func(_ context.Context, r *tidemarktest.Request) kmsg.Response { action(); return r.Response }})
}

func TestLiveRestoreScenarios(t *testing.T) {
	t.Parallel()
	f := newLiveRestore(t)
	f.DeleteUnderGroup()
	f.RestoreStrictTopic()
	f.RestoreFromOtherCluster()
}

func TestLiveRestoreOfAShareGroup(t *testing.T) {
	t.Parallel()
	f := newLiveRestore(t, "share.coordinator.state.topic.num.partitions=1", "group.share.min.heartbeat.interval.ms=50",
		"group.share.heartbeat.interval.ms=50")
	f.RestoreShareGroup()
	f.broker.Inject(kmsg.AlterShareGroupOffsets, tidemarktest.Fault{
		Hook: func(context.Context, *tidemarktest.Request) kmsg.Response {
			return &kmsg.AlterShareGroupOffsetsResponse{ErrorCode: kerr.UnsupportedVersion.Code}
		}})
	f.Restore(1, "--topic jobs --as again --group workers --apply", "the cluster has no share groups")
}

func TestLiveRestoreOfARestoredTopic(t *testing.T) {
	t.Parallel()
	f := newLiveRestore(t)
	want := f.backUpOrders()
	for _, point := range []string{"1", "1", "3"} {
		f.Delete("orders")
		f.Restore(0, "--topic orders --apply --point "+point, "3 changes made")
		f.ExpectRecords(f.Read("orders"), want)
		f.ExpectOffsets("billing", "orders", 3, 1)
		f.BackUp()
	}
	for _, group := range must.Value(f.Admin.ListGroups(t.Context())).Groups() {
		for _, o := range must.Value(f.Admin.FetchOffsets(t.Context(), group)).Sorted() {
			if group != "billing" && o.At >= 0 {
				t.Errorf("group %s has offset %d, so its lag would grow", group, o.At)
			}
		}
	}
}

func TestLiveRestoreOfAPointWithOmissions(t *testing.T) {
	t.Parallel()
	f := newLiveRestore(t)
	want := f.backUpOrders()
	f.Delete("orders")
	addPointWithout := func(topic string) {
		d := backup.Dir{FS: vfs.OS(), Path: f.Dir}
		p := must.Value(d.Read(1))
		p.Topics = slices.DeleteFunc(p.Topics, func(t *backup.Topic) bool { return t.Name == topic })
		p.Omitted = []backup.Omission{{Kind: "topic", What: topic, Topic: topic}}
		w := must.Value(d.OpenWriter(p.ClusterID, time.Now))
		must.Succeed(t, w.Add(p), w.Close())
	}
	addPointWithout("orders")
	f.Restore(2, "--topic orders --point 2 --apply", "omits topic orders", "pass --point 1 (")
	f.Restore(1, "--offsets-only --group billing --apply", "does not have the topic")
	f.Restore(1, "--topic orders --as early --apply", "its later records are missing")
	addPointWithout("__share_group_state")
	f.Restore(1, "--topic orders --as shared --apply", "left: restore point 3 omits the offsets of share groups")
	addPointWithout("__consumer_offsets")
	f.Restore(2, "--offsets-only --group billing --apply", "pass an earlier --point\n")
	f.Restore(2, "--topic orders --apply", "omits the committed offsets", "--without-groups")
	f.Restore(0, "--topic orders --without-groups --apply")
	f.ExpectRecords(f.Read("orders"), want)
}

func TestLiveRestoreRefusesAnActiveGroupOfTheConsumerProtocol(t *testing.T) {
	t.Parallel()
	f := newLiveRestore(t)
	f.backUpOrders()
	heartbeat := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	heartbeat.Group, heartbeat.MemberID, heartbeat.RebalanceTimeoutMillis = "billing", "member", 60000
	heartbeat.SubscribedTopicNames, heartbeat.Topics = []string{"orders"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	must.Succeed(t, kerr.ErrorForCode(must.Value(heartbeat.RequestWith(t.Context(), f.Client())).ErrorCode))
	f.Delete("orders")
	f.Restore(2, "--topic orders --apply", `"billing" is active`)
	heartbeat.MemberEpoch = -1
	must.Succeed(t, kerr.ErrorForCode(must.Value(heartbeat.RequestWith(t.Context(), f.Client())).ErrorCode))
	f.Restore(0, "--topic orders --apply")
	f.ExpectOffsets("billing", "orders", 3, 1)
}

// A canceled restore sends no further request, so it leaves the cluster as SIGKILL would.
func TestLiveRestoreResumesAfterEveryChange(t *testing.T) {
	t.Parallel()
	for key, requests := range map[kmsg.Key]int32{kmsg.CreateTopics: 2, kmsg.IncrementalAlterConfigs: 2, kmsg.Produce: 2,
		kmsg.OffsetCommit: 5} {
		for i := range requests {
			t.Run(fmt.Sprint(key.Name(), i+1), func(t *testing.T) {
				t.Parallel()
				f := newLiveRestore(t)
				want := f.FillStrictTopic()
				f.Commit("audit", "strict", 1, 1)
				f.BackUp()
				f.Delete("strict")
				ctx, cancel := context.WithCancel(t.Context())
				f.atRequest(key, i+1, true, cancel)
				f.Expect(ctx, 2, "restore --topic strict --apply --bootstrap-server "+f.Address)
				f.BackUp()
				f.Restore(0, "--topic strict --apply", "restore point 1 ")
				f.ExpectRecords(f.Read("strict"), want)
				f.ExpectConfigs("strict", append(restoretest.StrictConfigs, "retention.ms=604800000")...)
				f.ExpectOffsets("audit", "strict", 1, 1)
			})
		}
	}
}

func TestLiveRestoreToAnotherNameKeepsItsPoint(t *testing.T) {
	t.Parallel()
	f := newLiveRestore(t)
	want := f.backUpOrders()
	flags := "--topic orders --as old --time now --apply --checkpoint-file " + filepath.Join(t.TempDir(), "progress")
	f.Restore(0, flags, `with --group: "billing"`)
	f.ExpectOffsets("billing", "old")
	f.Produce("orders", kgo.StringRecord("later"))
	later := &kgo.Record{Partition: 1}
	f.Produce("old", later)
	f.BackUp()
	f.Restore(0, flags+" --group billing --json", `{"type":"source","point":1,`,
		`{"topic":"old","partition":1,"savedOffset":1,"offset":1}`, `{"type":"summary","applied":true,"actions":1,`)
	f.Restore(2, strings.Replace(flags, "--time now", "--point 2", 1), "already holds a restore of orders from point 1")
	f.ExpectRecords(f.Read("old"), append(want, later))
	must.Value(f.Admin.DeleteRecords(t.Context(), kadm.OffsetsList{{Topic: "old", At: 2}}.Offsets()))
	f.Restore(1, flags, "has lost 2 of the restored records")
}

func TestLiveRestoreOfARecreatedTopic(t *testing.T) {
	t.Parallel()
	f := newLiveRestore(t)
	want, intoDir := f.backUpOrders(), "restore --apply --topic orders "+t.TempDir()
	f.Delete("orders")
	f.BackUp()
	f.Restore(2, "--topic orders --point 2", "pass --point 1 (")
	f.Expect(t.Context(), 2, intoDir, "pass --point 1 (")
	f.Create("orders", 1)
	f.BackUp()
	f.Restore(1, "--topic orders --point 3 --as empty --apply", "left: topic orders has no committed records")
	f.Expect(t.Context(), 1, intoDir, "left: topic orders was deleted and created again", "pass --point 1 (")
	newer := kgo.StringRecord("newer")
	f.Produce("orders", newer)
	f.BackUp()
	f.Expect(t.Context(), 0, "list", "deleted\n", " 3-4 ", "recreated\n")
	f.Expect(t.Context(), 0, "list --topic e*", "current\n")
	f.Expect(t.Context(), 2, "list --topic typo", `matches "typo"`)
	f.Restore(2, "--topic orders --apply", "--point 1 (", " or --point 4 (")
	f.Restore(2, "--topic orders --apply --point 1", "already has records")
	f.Restore(0, "--topic orders --apply --point 1 --as older")
	f.ExpectRecords(f.Read("older"), want)
	f.ExpectRecords(f.Read("orders"), []*kgo.Record{newer})
}

func TestLiveRestoreStopsAtAnotherProducer(t *testing.T) {
	t.Parallel()
	for position := range 2 {
		f := newLiveRestore(t)
		want, other := f.backUpOrders(), &kgo.Record{Partition: 1}
		f.Delete("orders")
		f.broker.Inject(kmsg.Produce, tidemarktest.Fault{Times: 1,
			Match: func(r *tidemarktest.Request) bool {
				return slices.ContainsFunc(r.Body.(*kmsg.ProduceRequest).Topics[0].Partitions,
					func(p kmsg.ProduceRequestTopicPartition) bool {
						return p.Partition == 1 && record.Batch(p.Records).BaseSequence() == int32(position)
					})
			},
			Hook: func(context.Context, *tidemarktest.Request) kmsg.Response { f.Produce("orders", other); return nil }})
		for range 2 {
			f.Restore(2, "--topic orders --apply", "records of other clients")
		}
		f.ExpectOffsets("billing", "orders")
		f.Restore(0, "--topic orders --apply --as older")
		f.ExpectRecords(f.Read("older"), want)
	}
}

func TestLiveRestoreLeavesAGroupThatJoinsMeanwhile(t *testing.T) {
	t.Parallel()
	f := newLiveRestore(t)
	f.backUpOrders()
	f.Delete("orders")
	member := f.Client(kgo.ConsumerGroup("billing"), kgo.DisableAutoCommit())
	f.atRequest(kmsg.Produce, 1, false, func() {
		member.AddConsumeTopics("orders")
		member.PollFetches(t.Context())
	})
	f.Restore(1, "--topic orders --apply", "left: offsets are not restored")
	f.ExpectOffsets("billing", "orders")
	member.Close()
	f.Restore(0, "--topic orders --apply")
	f.ExpectOffsets("billing", "orders", 3, 1)
}

func TestLiveRestoreOfCompactedRecords(t *testing.T) {
	t.Parallel()
	f := newLiveRestore(t, "log.cleaner.backoff.ms=10")
	f.Create("users", 1, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01", "segment.ms=1")
	for i, key := range "abbbcd" {
		f.Produce("users", &kgo.Record{Key: []byte{byte(key)}, Timestamp: time.Now().Add(time.Duration(i-9) * time.Hour)})
	}
	eventually.True(t, "compaction", func() bool { return len(f.Read("users")) == 4 })
	f.Commit("gap", "users", 2)
	f.Commit("after", "users", 4)
	f.BackUp()
	f.Restore(0, "--topic users --as copy --group gap --group after --apply")
	f.ExpectRecords(f.Read("copy"), f.Read("users"))
	f.ExpectOffsets("gap", "copy", 1)
	f.ExpectOffsets("after", "copy", 2)
}

func TestLiveRestoreAndRetention(t *testing.T) {
	t.Parallel()
	source := newLiveRestore(t, "log.initial.task.delay.ms=3600000")
	want := source.backUpOrders("retention.bytes=300")
	f := newLiveRestore(t, "log.retention.ms=1000", "log.cleanup.policy=compact",
		"log.message.timestamp.type=LogAppendTime")
	f.Dir = source.Dir
	f.Restore(0, "--topic orders --apply", "--add-config retention.bytes=300")
	f.ExpectRecords(f.Read("orders"), want)
	f.ExpectConfigs("orders", "retention.bytes=-1", "retention.ms=604800000", "cleanup.policy=delete",
		"message.timestamp.type=LogAppendTime")
	f.Restore(1, "--topic orders --as short --set retention.ms=60000 --apply", "left: with --set retention.ms=60000")
	f.Restore(0, "--topic orders --as day --set retention.ms=86400000 --apply", "topic day expire at")
}

func TestLiveRestoreOfOffsetsOnly(t *testing.T) {
	t.Parallel()
	f := newLiveRestore(t)
	f.backUpOrders()
	f.Commit("billing", "orders", 0, 3)
	const flags = "--offsets-only --group billing"
	f.Restore(1, flags, "orders-1: 1 ")
	f.Restore(2, flags+" --group typo --apply", `no offsets of group "typo"`)
	member := f.Client(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	member.PollFetches(t.Context())
	f.Restore(2, flags+" --apply", "is active")
	f.ExpectOffsets("billing", "orders", 0, 3)
	member.Close()
	f.Restore(0, flags+" --apply")
	f.ExpectOffsets("billing", "orders", 3, 1)
	must.Value(f.Admin.DeleteRecords(t.Context(), kadm.OffsetsList{{Topic: "orders", Partition: 1, At: 2}}.Offsets()))
	f.Restore(1, flags+" --topic orders --apply", "before 2 have been deleted")
	f.ExpectOffsets("billing", "orders", 3, 2)
	f.Delete("orders")
	f.Create("orders", 2)
	f.Restore(1, flags+" --apply", "no longer has the original topic", "nothing was changed")
}

func TestLiveRestoreWithMinimalACLs(t *testing.T) {
	t.Parallel()
	source := newLiveRestore(t)
	want := source.backUpOrders()
	f := newLiveRestore(t, "authorizer.class.name="+config.StandardAuthorizer, "allow.everyone.if.no.acl.found=true")
	f.Dir = source.Dir
	grant := func(b *kadm.ACLBuilder, pattern kadm.ACLPattern, user string, operations ...kadm.ACLOperation) {
		b.Allow("User:" + user).ResourcePatternType(pattern).Operations(operations...)
		must.Succeed(t, must.Value(f.Admin.CreateACLs(t.Context(), b))[0].Err)
	}
	const literal, user = kadm.ACLPatternLiteral, "ANONYMOUS"
	grant(kadm.NewACLs().Topics("*").Groups("*"), literal, "other", kadm.OpAll)
	f.Restore(2, "--topic orders --apply", "the restore needs Create")
	grant(kadm.NewACLs().Topics("orders"), literal, user, kadm.OpCreate, kadm.OpWrite, kadm.OpRead, kadm.OpDescribeConfigs)
	f.Restore(2, "--topic orders --apply", `describe group "billing"`, "nothing was changed")
	grant(kadm.NewACLs().Groups("billing", "tidemark-restore-"), kadm.ACLPatternPrefixed, user, kadm.OpRead)
	grant(kadm.NewACLs().Clusters(), literal, "other", kadm.OpAll)
	f.Restore(0, "--topic orders --apply")
	f.ExpectRecords(f.Read("orders"), want)
	f.ExpectOffsets("billing", "orders", 3, 1)
}

func TestLiveRestoreOfAReleasedBackup(t *testing.T) {
	t.Parallel()
	f := newLiveRestore(t)
	must.Succeed(t, exec.Command("tar", "-xzf", "../../../../test/released/testdata/11941821/backup.tar.gz", "-C", f.Dir,
		"--strip-components=1").Run())
	for _, topic := range []string{"orders", "ledger"} {
		f.Restore(0, "--apply --point 2 --topic "+topic)
		got, want := f.Read(topic), backuptest.Committed(t, backup.Dir{FS: vfs.OS(), Path: f.Dir}, 2, topic)
		same := func(a *kgo.Record, b backuptest.Record) bool {
			return string(a.Key) == b.Key && string(a.Value) == b.Value
		}
		if len(want) == 0 || !slices.EqualFunc(got, want, same) {
			t.Errorf("the %d records of %s differ from the %d in the backup", len(got), topic, len(want))
		}
	}
	segment := must.Value(filepath.Glob(filepath.Join(f.Dir, "orders-1", "*.log")))[0]
	must.Succeed(t, os.WriteFile(segment, []byte("corrupt"), 0o644))
	f.Restore(2, "--apply --topic orders --as damaged", "backup verify")
	if f.Exists("damaged") {
		t.Error("a topic was created from a damaged backup")
	}
}

func TestLiveRestoreFlags(t *testing.T) {
	f := newLiveRestore(t)
	f.backUpOrders()
	for flags, text := range map[string]string{
		"":                                     "specify the topic",
		"--topic orders dir":                   "either into DIR",
		"--topic a,b":                          "one name",
		"--topic typo":                         `no topic "typo"`,
		"--topic __consumer_offsets":           "internal topic",
		"--topic orders --as a/b":              "a/b",
		"--topic orders --as=":                 "--as is empty",
		"--topic orders --brokers 1":           "only to a restore into DIR",
		"--topic orders --timeout 0":           "positive",
		"--topic orders":                       "already has records",
		"--offsets-only":                       "needs --group",
		"--offsets-only --group g --as b":      "--as cannot be combined",
		"--topic a --group g --without-groups": "either --group",
	} {
		f.Restore(2, "--apply "+flags, text)
	}
	file := filepath.Join(t.TempDir(), "client.properties")
	must.Succeed(t, os.WriteFile(file, []byte("bootstrap.servers="+f.Address), 0o644))
	t.Setenv(cli.ConfigVariable, file)
	f.Delete("orders")
	const restore = "restore --apply --topic orders "
	f.Expect(t.Context(), 2, restore, "specify a backup and a new directory")
	f.Expect(t.Context(), 2, restore+"--command-config=", "is empty")
	f.Expect(t.Context(), 2, restore+"--group billing "+t.TempDir(), "--group needs --bootstrap-server")
	f.Expect(t.Context(), 0, restore+t.TempDir(), "node 1 of cluster")
	if f.Exists("orders") {
		t.Fatal("the environment has selected a cluster")
	}
	f.Expect(t.Context(), 0, restore+"--without-groups --command-config "+file, "copy 6 records")
	f.ExpectOffsets("billing", "orders")
}
