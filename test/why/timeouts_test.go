package why_test

import (
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/observe/why"
)

func TestTransactionTimeoutIsDistinguishedFromASecondProducer(t *testing.T) {
	for _, replaced := range []bool{false, true} {
		simulate(t, true, func(t *testing.T, w *fixture) {
			w.create(1)
			c, want := w.beginTransaction(time.Now()), "exceeded transaction.timeout.ms=600000"
			if replaced {
				w.beginTransaction(time.Now())
				want = "its own transactional.id"
			}
			time.Sleep(11 * time.Minute)
			_ = c.EndTransaction(w.Context(), kgo.TryCommit)
			w.question = why.Question{}
			w.wantAlarm("refused-write", want)
		})
	}
}

func TestCommitAfterLeavingIsExplained(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.create(1)
		m := w.join(nil)
		w.leave(m, "")
		w.send(&kmsg.OffsetCommitRequest{Version: 4, Group: w.group, MemberID: m.id, Generation: m.generation,
			Topics: []kmsg.OffsetCommitRequestTopic{{Topic: w.topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{}}}}})
		w.awaitResponse("group="+w.group, "Unless it was closing, it exceeded max.poll.interval.ms")
	})
}

func TestShortWaitForADeadMemberIsExplained(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.create(1)
		m := w.join(nil)
		var second sync.WaitGroup
		second.Go(func() { w.tryJoin(nil, "range") })
		time.Sleep(10 * time.Second)
		w.awaitResponse("group="+w.group, "is waiting for member")
		w.leave(m, "")
		second.Wait()
	})
}

func TestTopicThatWasEmptiedSaysSo(t *testing.T) {
	simulate(t, true, func(t *testing.T, w *fixture) {
		w.create(1)
		w.write(ago(0), 5, 10)
		w.deleteBefore(0, 5)
		w.awaitResponse("topic=orders", "have been deleted, by retention")
	})
}
