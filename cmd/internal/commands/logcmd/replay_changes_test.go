package logcmd

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/test/harness/must"
	"tidemark/tidemarktest"
)

func (s *replayScene) deleteGroups() {
	groups := must.Value(s.admin.ListGroups(s.Context())).Groups()
	must.Succeed(s, must.Value(s.admin.DeleteGroups(s.Context(), groups...)).Error())
}

// afterSurvey runs a function once, when a replay saves its plan.
func (s *replayScene) afterSurvey(change func()) {
	s.broker.Inject(kmsg.OffsetCommit, tidemarktest.Fault{Times: 1,
		Hook: func(context.Context, *tidemarktest.Request) kmsg.Response {
			change()
			return nil
		}})
}

func TestReplayOfASourceThatLosesRecordsAfterTheSurvey(t *testing.T) {
	s := newReplayScene(t)
	want := s.fillLarge("a", 3)
	s.afterSurvey(func() { s.deleteBefore("a", 1, 20) })
	s.expect("--topic a --as spooled --apply", 0, "wrote 600 records")
	s.expectRecords("spooled", want...)

	t.Setenv("TMPDIR", "/dev/null")
	s.afterSurvey(func() { s.deleteBefore("a", 1, 40) })
	s.expect("--topic a --as b --apply", 1, "wrote 560 records", "the source no longer has 20 records")
	s.expect("--topic a --as b --apply --json", 1, `"writtenEarlier":560,"written":0,"applied":true,"complete":false`)
	s.expectRecords("b", slices.Concat(want[:20], want[40:80], want[100:])...)
}

func TestReplayToATargetThatLosesRecordsDuringItsCheck(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	s.create("a", 1)
	s.create("b", 1)
	older, want := s.fill("b", 1, 5), s.fill("a", 1, 3)
	s.broker.Inject(kmsg.Fetch, tidemarktest.Fault{Topic: "b", Times: 1,
		Hook: func(context.Context, *tidemarktest.Request) kmsg.Response {
			s.deleteBefore("b", 0, 2)
			return nil
		}})
	s.expect("--topic a --as b --apply", 0, "wrote 3 records")
	s.expectRecords("b", slices.Concat(older[2:], want)...)
}

// The replay reads the records of other clients before it writes, and its own last record afterwards.
func TestReplayToATargetThatLosesRecordsWhileItIsRead(t *testing.T) {
	t.Parallel()
	for name, after := range map[string]kmsg.Key{"before the write": kmsg.OffsetCommit, "after it": kmsg.Produce} {
		t.Run(name, func(t *testing.T) {
			s := newReplayScene(t)
			s.create("a", 1)
			s.create("b", 1)
			s.fill("a", 1, 3)
			deleteAll := func(context.Context, *tidemarktest.Request) kmsg.Response {
				s.deleteBefore("b", 0, -1)
				return nil
			}
			s.broker.Inject(after, tidemarktest.Fault{Times: 1,
				Hook: func(context.Context, *tidemarktest.Request) kmsg.Response {
					s.fill("b", 1, 2)
					s.broker.Inject(kmsg.Fetch, tidemarktest.Fault{Topic: "b", Times: 1, Hook: deleteAll})
					return nil
				}})
			s.expect("--topic a --as b --apply", 0, "wrote 3 records")
		})
	}
}

// The broker still remembers the producer of the first replay.
func TestNewReplayAfterTheGroupsWereDeleted(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	s.create("a", 1)
	const flags = "--topic a --as b --apply"
	var want []*kgo.Record
	for i, count := range []int{2, 2, 3} {
		s.now = s.now.Add(time.Second)
		s.deleteBefore("a", 0, -1)
		want = append(want, s.fill("a", 1, count)...)
		if i == 2 {
			s.deleteBefore("b", 0, -1)
			want = want[4:]
		}
		s.expect(flags, 0, fmt.Sprint("wrote ", count))
		s.expectRecords("b", want...)
		s.deleteGroups()
	}
}

func TestSpellingsOfABoundAreOneReplay(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	s.create("a", 1)
	want := s.fill("a", 1, 5)
	const flags = "--topic a --as b --apply "
	s.expect(flags, 0, "wrote 5 records")
	spellings := []string{"--from earliest", "--from 0", "--from offset:0 --to LATEST", "--to latest"}
	for _, bounds := range spellings {
		s.expect(flags+bounds, 0, "nothing to do")
	}
	s.expect(flags+"--from 4", 0, "wrote 1 record")
	s.expect(flags+"--from offset:4", 0, "nothing to do")
	s.deleteGroups()
	for _, bounds := range spellings {
		s.expect(flags+bounds, 2, "already has records")
	}
	s.expectRecords("b", append(want, want[4])...)
}

func TestReplayCatchesUp(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	s.create("a", 2)
	s.create("b", 3, "cleanup.policy=compact")
	const flags = "--topic a --as b --apply"
	want := repartitioned(s.fill("a", 1, 3), 3)
	s.expect(flags, 0, "wrote 3 records")
	for _, partitions := range []int{2, 4} {
		if partitions > 2 {
			must.Succeed(t, must.Value(s.admin.UpdatePartitions(t.Context(), partitions, "a")).Error())
			s.client = s.dial()
		}
		want = append(want, repartitioned(s.fill("a", partitions, 70), 3)...)
		s.expect(flags, 0, "nothing to do", "70 newer offsets", "add --catch-up")
		s.expect(flags+" --json", 0, `"written":0`, `"newerOffsets":70`)
		s.expect("--topic a --as b --catch-up", 0, "would write 70 records")
		s.expect(flags+" --catch-up", 0, "wrote 70 records")
		s.expect(flags+" --catch-up", 0, "nothing to do")
		s.expect(flags+" --json", 0, `"complete":true}`)
		s.expectRecords("b", want...)
	}
	s.deleteGroups()
	s.expect(flags+" --catch-up", 2, "already has records")
}

func TestCatchUpReportsRecordsThatWereDeletedUnread(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	s.create("a", 1)
	const flags = "--topic a --as b --apply --catch-up"
	want := s.fill("a", 1, 3)
	s.expect(flags, 0, "wrote 3 records")
	want = append(want, s.fill("a", 1, 5)[2:]...)
	s.deleteBefore("a", 0, 5)
	s.expect(flags, 1, "wrote 3 records", "has removed 2 offsets")
	s.expect(flags, 0, "nothing to do")
	want = append(want, s.fill("a", 1, 1)...)
	s.deleteBefore("a", 0, 8)
	s.expect(flags, 0, "wrote 1 record")
	s.expectRecords("b", want...)
}

func TestCatchUpSavesARunWithoutRecords(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	s.create("a", 1)
	const flags = "--topic a --as b --apply --catch-up --from now"
	s.expect(flags, 0, "created topic b", "wrote 0 records")
	want := s.produce(&kgo.Record{Topic: "a", Value: []byte("later"), Timestamp: time.Now()})
	s.expect(flags, 0, "wrote 1 record")
	s.expectRecords("b", want...)
	s.expect("--topic a --as b --catch-up --from latest", 2, "pass --from now")

	// Such a run must not let the next one overwrite values.
	s.create("c", 1, "cleanup.policy=compact")
	s.produce(&kgo.Record{Topic: "c", Key: []byte("k")})
	s.expect("--topic a --as c --apply --catch-up --key-equals k", 2, "pass --overwrite")
}

// The target is also the source, and gets a new record after each kill.
func TestCatchUpAfterKills(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	originals := s.fillLarge("a", 1)
	const flags = "--topic a --as a --apply --catch-up"
	s.interrupt(flags)
	for limit := int64(1000); limit < 1<<20; limit += limit / 3 {
		originals = append(originals, s.produce(&kgo.Record{Topic: "a", Value: fmt.Append(nil, limit)})...)
		s.replayAndKill(flags, limit)
	}
	s.expect(flags, 0)
	s.expect(flags, 0, "nothing to do")
	counts := map[string]int{}
	for _, text := range s.read("a")[0] {
		counts[text]++
	}
	for _, r := range originals {
		if n := counts[describeRecord(r)]; n != 2 {
			t.Errorf("the topic has the record of offset %d %d times, want 2", r.Offset, n)
		}
	}
}

func TestAgainWithASpace(t *testing.T) {
	t.Parallel()
	s := newReplayScene(t)
	s.expect("--topic a --as b --again 3", 2, "pass --again=3")
	s.expect(t.TempDir()+" --as b --again 3", 2, "pass --again=3")
}
