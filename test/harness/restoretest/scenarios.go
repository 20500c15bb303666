package restoretest

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/backup"
	"tidemark/record"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
	"tidemark/vfs"
)

// DeleteUnderGroup deletes a topic while a group consumes it. After the restore, the group must get exactly the
// records that it had not processed, although it resets to the latest offset.
func (f *Fixture) DeleteUnderGroup() {
	ctx, cancel := context.WithTimeout(f.T.Context(), proc.Timeout)
	defer cancel()
	f.Create("orders", 3, "retention.ms=864000000")
	written := f.writeTransactions()
	deleted, err := f.Admin.DeleteRecords(ctx, kadm.OffsetsList{{Topic: "orders", At: 1}}.Offsets())
	must.Succeed(f.T, err, deleted.Error())

	member := []kgo.Opt{kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit()}
	running := f.Client(member...)
	must.Succeed(f.T, running.PollFetches(ctx).Err())
	must.Succeed(f.T, running.CommitRecords(ctx, written[0][2], written[1][1])) // the latter precedes a marker
	f.BackUp()
	f.Delete("orders")
	f.BackUp()
	f.Expect(ctx, 0, "list --json --topic orders", `"state":"deleted or excluded","points":[1]`)

	const flags = "--topic orders --group billing"
	f.Restore(1, flags, `"billing" is active`, "would: create topic orders with 3 partitions", "would: copy 14 records",
		"orders-0: 2 (in the backup: 7)", "offsets of the records change")
	f.Restore(2, flags+" --apply", `"billing" is active`, "may skip restored records")
	if f.Exists("orders") {
		f.T.Fatal("the topic was created while its group was active")
	}
	running.Close()
	f.Restore(0, flags+" --apply", "restore point 1 ")
	f.ExpectConfigs("orders", "retention.ms=864000000")
	resumed := f.Client(append(member, kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()))...)
	f.ExpectRecords(f.readToEnd(resumed, "orders"), slices.Concat(written[0][3:], written[1][2:], written[2]))
	must.Succeed(f.T, resumed.CommitUncommittedOffsets(ctx))
	resumed.Close()

	f.BackUp()
	f.Restore(0, flags+" --apply", "nothing remains")
	f.ExpectOffsets("billing", "orders", 4, 5, 5)
	f.ExpectRecords(f.Read("orders"), slices.Concat(written[:]...)[1:])
}

// writeTransactions commits, aborts, commits and leaves a transaction open, and then adds a plain record to each
// partition. It returns the committed records.
func (f *Fixture) writeTransactions() (committed [3][]*kgo.Record) {
	ctx, c := f.T.Context(), f.Client(kgo.TransactionalID("shop"), kgo.TransactionTimeout(10*time.Minute))
	for round := range 4 {
		var records []*kgo.Record
		for i := range int32(6) {
			records = append(records, &kgo.Record{Topic: "orders", Partition: i % 3, Value: fmt.Append(nil, round, i),
				Timestamp: time.Now().Add(-time.Duration(i) * time.Hour), Headers: []kgo.RecordHeader{{Key: "trace"}}})
			if round%2 == 0 {
				committed[i%3] = append(committed[i%3], records[i])
			}
		}
		must.Succeed(f.T, c.BeginTransaction(), c.ProduceSync(ctx, records...).FirstErr())
		if round < 3 {
			must.Succeed(f.T, c.EndTransaction(ctx, round%2 == 0))
		}
	}
	for i := range int32(3) {
		r := &kgo.Record{Partition: i, Key: []byte{}}
		f.Produce("orders", r)
		committed[i] = append(committed[i], r)
	}
	return committed
}

// StrictConfigs would each reject or alter one of the records of [Fixture.FillStrictTopic].
var StrictConfigs = []string{"message.timestamp.type=LogAppendTime", "message.timestamp.before.max.ms=1000",
	"message.timestamp.after.max.ms=1000", "max.message.bytes=400", "cleanup.policy=compact"}

// FillStrictTopic creates the topic "strict" with two partitions, and returns its records.
func (f *Fixture) FillStrictTopic() []*kgo.Record {
	f.Create("strict", 2, "min.compaction.lag.ms=864000000")
	f.Produce("strict", &kgo.Record{Timestamp: time.Now().Add(-time.Hour), Value: make([]byte, 500)},
		&kgo.Record{Timestamp: time.Now().Add(30 * time.Minute), Value: make([]byte, 500)})
	f.Configure("strict", StrictConfigs...)
	f.Produce("strict", &kgo.Record{Partition: 1, Key: []byte("tombstone")})
	return f.Read("strict")
}

// RestoreStrictTopic plans a restore into an empty topic, as a consumer would have created it, and then replaces that.
func (f *Fixture) RestoreStrictTopic() {
	want := f.FillStrictTopic()
	f.Commit("audit", "strict", 1, 9)
	f.BackUp()
	f.Delete("strict")
	eventually.True(f.T, "the deletion of the offsets", func() bool {
		return len(must.Value(f.Admin.FetchOffsets(f.T.Context(), "audit"))) == 0
	})
	f.Create("strict", 1)
	f.Commit("audit", "strict", 0)
	f.BackUp()
	f.Restore(1, "--topic strict", "was created again", "would: add 1 partition", "lacks cleanup.policy=compact,")
	f.Delete("strict")
	f.Restore(1, "--topic strict", "before the copy", "after the copy")
	f.Restore(0, "--topic strict --apply", "offset 9 of strict-1, which ends at 1")
	f.ExpectRecords(f.Read("strict"), want)
	f.ExpectConfigs("strict", append(StrictConfigs, "retention.ms=604800000")...)
	f.ExpectOffsets("audit", "strict", 1, 1)
}

// RestoreShareGroup restores a share group, which would otherwise start at the end of the topic.
func (f *Fixture) RestoreShareGroup() {
	ctx, cancel := context.WithTimeout(f.T.Context(), proc.Timeout)
	defer cancel()
	f.Create("jobs", 1)
	jobs := []*kgo.Record{kgo.StringRecord("deleted"), kgo.StringRecord("done"), kgo.StringRecord("waiting")}
	f.Produce("jobs", jobs...)
	must.Value(f.Admin.DeleteRecords(ctx, kadm.OffsetsList{{Topic: "jobs", At: 1}}.Offsets()))
	eventually.NoError(f.T, func() error {
		altered, err := f.Admin.AlterShareGroupOffsets(ctx, "workers", kadm.OffsetsList{{Topic: "jobs", At: 2}}.Offsets())
		return cmp.Or(err, altered.Error())
	})
	f.BackUp()
	f.Restore(0, "--offsets-only --group workers --apply", "jobs-0: 2 (in the backup: 2)")
	f.Delete("jobs")
	f.Restore(0, "--topic jobs --apply", "jobs-0: 1 (in the backup: 2)")
	member := f.Client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"))
	f.ExpectRecords(member.PollFetches(ctx).Records(), jobs[2:])
	f.Restore(2, "--topic jobs --as again --group workers --apply", `"workers" is active`)
	member.Close()
}

// RestoreFromOtherCluster restores a topic with more replicas than there are brokers, and configs that do not apply.
func (f *Fixture) RestoreFromOtherCluster() {
	f.Dir = f.T.TempDir()
	w := must.Value(backup.Dir{FS: vfs.OS(), Path: f.Dir}.OpenWriter("other", time.Now))
	c, b := w.Copy(kafka.TopicPartition{Topic: "moved"}), record.NewBuilder(record.DefaultBuilderOptions())
	must.Succeed(f.T, b.Append(1000, nil, []byte("old"), nil), c.Restart(kafka.UUID{1}, 0), c.Append(b.Bytes()))
	topic := &backup.Topic{Name: "moved", ID: kafka.UUID{1}, Replicas: 3,
		Partitions: []*backup.Partition{{End: 1, PlainEnd: 1}},
		Configs: map[string]string{"min.insync.replicas": "2", "remote.storage.enable": "true", "local.retention.ms": "1",
			"leader.replication.throttled.replicas": "0:7", "tidemark.unknown": "1", "segment.ms": "7654321"}}
	must.Succeed(f.T, w.Add(&backup.Point{ClusterID: "other", TimeMs: 2000, Topics: []*backup.Topic{topic}}), w.Close())
	f.Restore(1, "--topic moved --apply", "is 1 instead of 3", "left: the config tidemark.unknown=1 is omitted",
		"tiered storage is not turned on", "--add-config retention.ms=604800000")
	f.ExpectConfigs("moved", "min.insync.replicas=1", "remote.storage.enable=false", "segment.ms=7654321",
		"leader.replication.throttled.replicas=", "retention.ms=-1")
	f.ExpectRecords(f.Read("moved"), []*kgo.Record{{Timestamp: time.UnixMilli(1000), Value: []byte("old")}})
}
