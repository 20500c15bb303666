package logcmd

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/test/harness/must"
	"tidemark/test/harness/tiertest"
	"tidemark/tidemarktest"
)

// fillLarge writes 30 uncompressed batches.
func (s *replayScene) fillLarge(topic string, partitions int) []*kgo.Record {
	s.client = s.dial(kgo.ProducerBatchCompression(kgo.NoCompression()))
	s.create(topic, int32(partitions))
	return s.fill(topic, partitions, 600)
}

func TestReplayIsRepeatedOnlyOnRequest(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	s.create("a", 2)
	want := s.fill("a", 2, 50)
	const flags = "--topic a --as b --apply"
	s.expect(flags+" --json", 0, `{"type":"source","topic":"a","partition":0,"records":30,"startOffset":0,"endOffset":30}`,
		`"newTopic":true,"byKey":false,"records":50,"writtenEarlier":0,"written":50,"applied":true,"complete":true}`)
	s.expect(flags, 0, "nothing to do", "pass --again\n")
	s.expect(flags+" --again", 0, "wrote 50 records")
	s.expect(flags+" --again", 0, "pass --again=3")
	s.expect(flags+" --key ^a7$", 0, "wrote 1 record")
	s.expectRecords("b", slices.Concat(want, want, want[7:8])...)

	s.deleteGroups()
	s.expect(flags, 2, "already has records from a replay of this selection")
	must.Value(s.admin.DeleteTopic(t.Context(), "b"))
	s.expect(flags, 0, "created topic b")
	s.expectRecords("b", want...)

	must.Value(s.admin.DeleteTopic(t.Context(), "a"))
	s.create("a", 2)
	s.expect(flags, 2, "topic a was deleted and created again")
	s.expect(flags+" --again", 0, "no records are selected")
}

func TestReplayNeverReadsItsOwnOutput(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	want := s.fillLarge("a", 1)
	s.interrupt("--topic a --as a --apply")
	s.expect("--topic a --as a --apply", 0)
	s.expect("--topic a --as a --apply --again", 0, "wrote 600 records")
	s.expectRecords("a", slices.Concat(want, want, want)...)

	s.create("dead-1", 2)
	s.create("dead-2", 3)
	s.create("dead-all", 4)
	own, dead := s.fill("dead-all", 4, 10), slices.Concat(s.fill("dead-1", 2, 50), s.fill("dead-2", 3, 50))
	s.expect("--topic dead-* --as dead-all --apply", 0, "topic dead-all is not read", "partitioned by key")
	s.create("dead-3", 1)
	s.fill("dead-3", 1, 5)
	s.expect("--topic dead-* --as dead-all --apply", 0, "nothing to do")
	s.expectRecords("dead-all", slices.Concat(own, repartitioned(dead, 4))...)
	s.expect("--as b", 2, "select those to replay with --topic")
}

func TestSimultaneousReplays(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	want := s.fillLarge("a", 3)
	s.create("by-key", 2)
	for target, want := range map[string][]*kgo.Record{"new": want, "by-key": repartitioned(want, 2)} {
		flags := "--topic a --from 2h_ago --apply --as " + target
		var running sync.WaitGroup
		for i := range 3 {
			later := *s
			later.now = s.now.Add(time.Duration(i) * time.Second)
			running.Go(func() {
				if output, status := later.replay(flags); status != 0 && !strings.Contains(output, "another run") {
					t.Errorf("status %d:\n%s", status, output)
				}
			})
		}
		running.Wait()
		s.expect(flags, 0)
		s.expectRecords(target, want...)
	}
}

// The plan of the first run arrives only after the second one, which has selected more records, has finished.
func TestPlanThatArrivesLateIsNotCarriedOut(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	s.create("a", 2)
	s.create("b", 1)
	want := s.fill("a", 2, 40)
	const flags = "--topic a --as b --apply"
	s.broker.Inject(kmsg.OffsetCommit, tidemarktest.Fault{Times: 1,
		Hook: func(context.Context, *tidemarktest.Request) kmsg.Response {
			want = append(want, s.fill("a", 1, 5)...)
			if output, status := s.replay(flags); status != 0 {
				t.Error(output)
			}
			return nil
		}})
	s.expect(flags, 2, "another run")
	s.expect(flags, 2, "a simultaneous run")
	s.expectRecords("b", repartitioned(want, 1)...)
}

func TestReplayContinuesAfterFailedRequests(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	want := s.fillLarge("a", 2)
	s.create("b", 2)
	other := &kgo.Record{Topic: "b", Value: []byte("other"), Timestamp: s.now}
	isReplay := func(r *tidemarktest.Request) bool { return r.ClientID == "log-replay" }
	s.broker.Inject(kmsg.Produce, tidemarktest.Fault{Match: isReplay, Times: 2, After: true, Drop: true})
	s.broker.Inject(kmsg.Produce, tidemarktest.Fault{Match: isReplay, Times: 3, Err: kerr.NotLeaderForPartition})
	s.broker.Inject(kmsg.OffsetCommit, tidemarktest.Fault{Times: 1,
		Hook: func(context.Context, *tidemarktest.Request) kmsg.Response {
			s.produce(other)
			return nil
		}})
	s.expect("--topic a --as b --apply", 0)
	s.expectRecords("b", slices.Concat([]*kgo.Record{other}, want)...)
}

func TestReplayAfterRecordsWereDeleted(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	want := s.fillLarge("a", 1)
	for _, target := range []string{"early", "late", "emptied"} {
		s.interrupt("--topic a --apply --as " + target)
	}
	s.deleteBefore("emptied", 0, -1)
	s.expect("--topic a --apply --as emptied", 2, "retention or compaction has since removed")

	s.deleteBefore("a", 0, 1)
	s.deleteBefore("early", 0, 1)
	s.expect("--topic a --apply --as early", 0, "of earlier runs")
	s.expectRecords("early", want[1:]...)

	s.deleteBefore("a", 0, 590)
	s.expect("--topic a --apply --as late --json", 1, `"written":10,"applied":true,"complete":false`)
	s.expect("--topic a --apply --as late"+mayBePartial, 0, "nothing more can be written")
	s.expect("--topic a --apply --as late", 1, "the source no longer has")
	s.expectRecords("late", slices.Concat(want[:60], want[590:])...)
}

func TestReplayDoesNotReportUnreadableRecordsAsDeleted(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	want := s.fillLarge("a", 1)
	s.create("readable", 1)
	const flags = "--topic a,readable --as b --apply"
	s.interrupt(flags)
	denial := s.broker.Inject(kmsg.Fetch, tidemarktest.Fault{Topic: "a", Err: kerr.TopicAuthorizationFailed})
	output, status := s.replay(flags)
	if status != 2 || !strings.HasSuffix(output, "try again when the cluster can serve it\n") ||
		strings.Contains(output, "no longer has") {
		t.Errorf("the run that cannot read exits with %d:\n%s", status, output)
	}
	denial.Remove()
	s.expect(flags, 0)
	s.expectRecords("b", want...)
}

// Other clients overwrite the keys that an interrupted run has written, and compaction removes its batches.
func TestReplayAfterCompactionOfTheTarget(t *testing.T) {
	t.Parallel()
	n := searchNode{t, t.TempDir()}
	start := func() *replayScene {
		b := n.start()
		s := replaySceneAt(t, b.Addr())
		s.broker = b
		return s
	}
	s := start()
	s.now = searchClock().AddDate(0, 0, -7) // otherwise the cleaner keeps the header of the producer's last batch
	want := s.fillLarge("a", 1)
	s.create("b", 1, "cleanup.policy=compact")
	const flags = "--topic a --as b --apply"
	s.interrupt(flags)
	for _, r := range want[:60] {
		s.produce(&kgo.Record{Topic: "b", Key: r.Key, Value: []byte("newer"), Timestamp: s.now})
	}
	s.expect(flags, 2, "pass --overwrite")
	must.Succeed(t, s.broker.Close())
	l := n.openLog(kafka.TopicPartition{Topic: "b"}, 1<<20)
	l.rollAndIndex()
	l.compact()
	must.Succeed(t, l.log.Close())
	start().expect(flags+" --overwrite", 2, "compaction has since removed")
}

func TestReplayChecksTheConfigsOfTheTarget(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	s.client = s.dial(kgo.ProducerBatchCompression(kgo.NoCompression()))
	s.create("a", 1, "max.message.bytes=3000000", "message.timestamp.after.max.ms=999999999")
	want := s.produce(&kgo.Record{Topic: "a", Key: []byte("k"), Timestamp: s.now.AddDate(0, 0, -30)},
		&kgo.Record{Topic: "a", Key: []byte("k"), Timestamp: s.now.Add(5 * time.Hour)},
		&kgo.Record{Topic: "a", Value: make([]byte, 2<<20), Timestamp: s.now})
	s.expect("--topic a --as new --apply", 0, "retention.ms=-1,message.timestamp.after.max.ms=", ",max.message.bytes=2")
	s.expectRecords("new", want...)

	for i, c := range []struct{ config, selection, harm, consent string }{
		{"retention.ms=86400000", "--to 1", "would delete records", "--allow-deletion"},
		{"message.timestamp.type=LogAppendTime", "--to 1", "would replace the timestamps", "--new-timestamps"},
		{"message.timestamp.before.max.ms=1000", "--to 1", "would reject timestamps", ""},
		{"segment.ms=600000", "--to 2", "would reject timestamps", ""},
		{"segment.ms=600000", "--from 2", "would reject a record", ""},
		{"cleanup.policy=compact", "--to 2", "may remove older values", ""},
		{"cleanup.policy=compact", "--from 2", "would reject records without a key", ""},
	} {
		target := fmt.Sprint("target", i)
		s.create(target, 1, c.config)
		flags := "--topic a --apply --as " + target + " " + c.selection + " "
		s.expect(flags, 2, c.harm, "to fix that, run: tidemark kafka-configs")
		s.expectRecords(target)
		if c.consent != "" {
			s.expect(flags+c.consent, 0, "wrote 1 record")
		}
	}

	s.create("state", 1, "cleanup.policy=compact")
	s.fill("state", 1, 1)
	s.expect("--topic a --to 1 --as state --apply", 2, "pass --overwrite")
	s.expect("--topic a --to 1 --as state --apply --overwrite", 0, "wrote 1 record")
	s.expect("--topic a --to 1 --as state --apply", 0, "nothing to do")
}

func TestReplayOfAPartialSelection(t *testing.T) {
	s := newReplayScene(t)
	s.create("a", 1)
	want := s.fill("a", 1, 5)
	open := &kgo.Record{Topic: "a", Value: []byte("open"), Timestamp: s.now}
	client := s.dial(kgo.TransactionalID("t"))
	must.Succeed(t, client.BeginTransaction(), client.ProduceSync(t.Context(), open).FirstErr())
	const flags = "--topic a --as b --apply"
	s.expect(flags+" --json", 1, `"kind":"open-transaction"`, `"applied":false,"complete":false`)
	s.expect(flags+" --from 5", 1, "the part that can be read has no selected records")
	s.expect(flags+" --isolation read_uncommitted", 2, "pass --commit-aborted")
	if s.exists("b") {
		t.Fatal("the topic was created")
	}
	s.expect(flags+mayBePartial, 0, "wrote 5 records", "with --catch-up")
	must.Succeed(t, client.EndTransaction(t.Context(), kgo.TryAbort))
	s.expect(flags, 1, "the selection of the first run was partial", "add --catch-up")
	s.expectRecords("b", want...)
	later := s.fill("a", 1, 1)
	s.expect(flags+" --catch-up", 0, "wrote 1 record")
	s.expect(flags, 0, "nothing to do")
	s.expectRecords("b", slices.Concat(want, later)...)
	s.expect("--topic a --as c --apply --isolation read_uncommitted --commit-aborted", 0)
	s.expectRecords("c", append(want, open, later[0])...)
}

func TestReplayFromFilesAndBackupsToAnotherCluster(t *testing.T) {
	t.Parallel()
	n := newSearchNode(t, map[string]int32{"a": 3})
	b := n.start()
	source, s, backup := replaySceneAt(t, b.Addr()), newReplayScene(t), t.TempDir()+"/backup"
	want, target := source.fill("a", 3, 100), " --apply --target-server "+s.addr
	expectOnBackup(t, "backup create --without-credentials --bootstrap-server "+b.Addr(), backup, 0)
	source.expect("--topic a --as a"+target, 0)
	s.expectRecords("a", want...)
	must.Succeed(t, b.Close())

	s.expect(n.dir+" --topic a --as b", 2, "--target-server")
	s.expect(n.dir+" --topic a --as b"+target, 0)
	s.expectRecords("b", want...)
	s.expect(n.dir+" --topic a --as a"+target, 2, "belongs to a command with other arguments")
	s.expect(backup+"/a-1 --from 3 --as c"+target, 0, "with 3 partitions")
	s.expectRecords("c", slices.Concat(want[23:40], want[80:])...)

	tp := kafka.TopicPartition{Topic: "a", Partition: 2}
	l := n.openLog(tp, 1<<20)
	l.rollAndIndex()
	must.Succeed(t, l.log.Close())
	args := strings.Fields(n.upload(tiertest.Plain, tp))
	s.expect(args[2]+" --config "+args[1]+" --topic a --partition 2 --as d"+target+mayBePartial, 0)
	s.expectRecords("d", want[40:60]...)
}

func TestReplayOfATimeRangeReadsTheSourceOnce(t *testing.T) {
	s := newReplayScene(t)
	want := s.fillLarge("a", 1)
	for dir, reads := range map[string]int{t.TempDir(): 1, "/dev/null": 2} {
		t.Setenv("TMPDIR", dir)
		target := fmt.Sprint("b", reads)
		output, status := s.replay("--topic a --from 2h_ago --explain --json --apply --as " + target)
		if status != 0 || strings.Count(output, `"type":"explain"`) != reads {
			t.Errorf("want %d reads, got status %d and\n%s", reads, status, output)
		}
		s.expectRecords(target, want...)
	}
}

// The plan does not fit into the metadata of one offset.
func TestReplayOfManyPartitions(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	var all []*kgo.Record
	for i := range 80 {
		topic := fmt.Sprintf("a%x", sha256.Sum256([]byte{byte(i)}))
		must.Succeed(t, s.broker.CreateTopic(t.Context(), topic, 1, nil))
		all = append(all, &kgo.Record{Topic: topic, Value: []byte(topic), Timestamp: s.now})
	}
	s.produce(all...)
	s.expect("--topic a* --as b --apply", 0, "wrote 80 records")
	s.expect("--topic a* --as b --apply", 0, "nothing to do")
	s.expectRecords("b", repartitioned(all, 1)...)
	if groups := must.Value(s.admin.ListGroups(t.Context())); len(groups) < 3 {
		t.Errorf("the plan has only one part: %v", groups.Groups())
	}
}
