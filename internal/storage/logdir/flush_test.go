package logdir

import (
	"math"
	"testing"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

func TestAppendStartsTheTimerOfFlushMs(t *testing.T) {
	timers := &byDelay{tasks: map[time.Duration][]func(){}}
	s := openManager(t, testOptions(vfs.NewMem(), timers, "/d"))
	c := commitlog.DefaultConfig()
	log := must.Value(s.Create(kafka.TopicPartition{Topic: "t"}, kafka.UUID{1}, c))
	configure := func(ms int64) {
		c.FlushMs = ms
		log.UpdateConfig(c)
	}
	want := func(when string, delay time.Duration, pending int, recoveryPoint int64) {
		t.Helper()
		if got := len(timers.tasks[delay]); got != pending {
			t.Errorf("%s: %d timers of %v, want %d", when, got, delay, pending)
		}
		timers.run(delay)
		if got := log.RecoveryPoint(); got != recoveryPoint {
			t.Errorf("%s: the recovery point is %d, want %d", when, got, recoveryPoint)
		}
	}
	configure(3000)
	want("without records", 3*time.Second, 0, 0)
	appendOne(t, log, "v")
	appendOne(t, log, "v")
	want("after two appends", 3*time.Second, 1, 2)
	want("after the flush", 3*time.Second, 0, 2)

	configure(3_600_000)
	appendOne(t, log, "v")
	configure(3000)
	want("after flush.ms was lowered", 3*time.Second, 1, 3)
	want("when the old timer ends", time.Hour, 1, 3)

	configure(math.MaxInt64)
	appendOne(t, log, "v")
	want("without flush.ms", 3*time.Second, 0, 3)
	must.Succeed(t, s.Close(-1))
}
