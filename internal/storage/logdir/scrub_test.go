package logdir

import (
	"context"
	"strings"
	"testing"
	"time"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/vfs"
)

// Each step over unsealed segments stays within the rate, and all segments end up verified.
func TestScrubIsRateLimited(t *testing.T) {
	fsys, hand := vfs.NewMem(), &byHand{}
	o := testOptions(fsys, hand, "/d")
	o.Settings.ScrubBytesPerSecond = 4 << 20
	s := openManager(t, o)
	tp := kafka.TopicPartition{Topic: "t"}
	log, err := s.Create(tp, kafka.UUID{1}, commitlog.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	for range 6 {
		for range 6 {
			appendOne(t, log, strings.Repeat("v", 500_000))
		}
		if err := log.Roll(); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(-1); err != nil {
		t.Fatal(err)
	}
	if err := fsys.Remove("/d/t-0/" + verification.File); err != nil {
		t.Fatal(err)
	}
	s, err = Open(o)
	if err != nil {
		t.Fatal(err)
	}
	all := func(kafka.TopicPartition, kafka.UUID) Assignment {
		return Assignment{Assigned: true, Config: commitlog.DefaultConfig()}
	}
	if err := s.Load(context.Background(), all); err != nil {
		t.Fatal(err)
	}
	if verified, unverified := s.CountVerified(); verified > 1 || unverified < 6 {
		t.Errorf("%d proven, %d unproven at the start", verified, unverified)
	}
	s.scrub()
	steps := 1
	for last := int64(0); s.ScrubState().Running; steps++ {
		if n := s.ScrubState().BytesRead - last; n > 1<<20+600_000 {
			t.Fatalf("a step read %d bytes", n)
		}
		last = s.ScrubState().BytesRead
		hand.runAfter()
	}
	if steps < 10 {
		t.Errorf("%d steps for 18 MB at 1 MiB a step", steps)
	}
	if verified, unverified := s.CountVerified(); unverified > 1 {
		t.Errorf("%d proven, %d unproven at the end", verified, unverified)
	}
	if err := s.Close(-1); err != nil {
		t.Fatal(err)
	}
}

func TestScrubRereadsAfterTheSealedInterval(t *testing.T) {
	hand, now := &byHand{}, testNow
	o := testOptions(vfs.NewMem(), hand, "/d")
	o.Clock, o.Metrics = func() time.Time { return now }, &commitlog.Metrics{}
	s := openManager(t, o)
	log, err := s.Create(partitionA, kafka.UUID{1}, commitlog.DefaultConfig())
	succeed(t, err)
	appendOne(t, log, "v")
	succeed(t, log.Roll())
	for intervals := range int64(2) {
		for s.scrub(); s.ScrubState().Running; {
			hand.runAfter()
		}
		if got := o.Metrics.Reread.Load(); got != intervals {
			t.Errorf("%d segments read again after %d intervals", got, intervals)
		}
		now = now.Add(o.Settings.ScrubSealedInterval)
	}
	succeed(t, s.Close(-1))
}
