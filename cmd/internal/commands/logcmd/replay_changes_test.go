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
