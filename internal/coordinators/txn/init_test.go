package txn

import (
	"errors"
	"testing"
)

func TestRestartDoesNotChangeWhoIsFenced(t *testing.T) {
	for _, c := range []struct {
		name  string
		state State
		bump  func(*StateMachine, Producer) (Producer, *Write, error)
		want  error
	}{
		{"requested bump", Empty, func(m *StateMachine, p Producer) (Producer, *Write, error) {
			return m.Init("t", 1000, p, 0)
		}, nil},
		{"new producer", Empty, func(m *StateMachine, _ Producer) (Producer, *Write, error) {
			return m.Init("t", 1000, NoProducer, 0)
		}, ErrFenced},
		{"abort", Ongoing, func(m *StateMachine, p Producer) (Producer, *Write, error) {
			return m.End("t", p, false, version2, 0)
		}, nil},
	} {
		for _, old := range []Producer{{1000, 0}, {1000, 5}, {1000, maxEpoch - 2}, {1000, maxEpoch - 1}} {
			w := shardIn(t, c.state, old)
			bumped, write, err := c.bump(w.m, old)
			if err != nil {
				t.Fatal(err)
			}
			w.write(write)
			if markers, ok := w.m.PendingMarkers("t"); ok {
				w.m.MarkersWritten("t", markers.Producer, markers.Partitions...)
				w.write(w.m.Complete("t"))
			}
			for restarts := range 2 {
				if p, _, err := w.m.Init("t", 1000, old, 0); !errors.Is(err, c.want) || err == nil && p != bumped {
					t.Errorf("%s of %v, %d restarts: got %v, %v, want %v, %v", c.name, old, restarts, p, err, bumped, c.want)
				}
				w.restart(t)
			}
		}
	}
}

func TestCommitAfterTimeoutIsFenced(t *testing.T) {
	for _, p := range []Producer{{1000, 5}, {1000, maxEpoch - 1}} {
		w := shardIn(t, Ongoing, p)
		write, _ := w.m.AbortTimedOut("t", 60_001)
		w.write(write)
		markers, _ := w.m.PendingMarkers("t")
		w.m.MarkersWritten("t", markers.Producer, markers.Partitions...)
		w.write(w.m.Complete("t"))
		if _, _, err := w.m.End("t", p, true, version2, 60_002); !errors.Is(err, ErrFenced) {
			t.Errorf("%v: got %v", p, err)
		}
	}
}

func TestOldProducerIsFencedWhenEpochsAreExhausted(t *testing.T) {
	for _, epoch := range []int16{maxEpoch - 1, maxEpoch} {
		w := shardIn(t, CompleteAbort, Producer{1000, epoch})
		if _, write, err := w.m.Init("t", 1000, Producer{1000, epoch - 1}, 0); !errors.Is(err, ErrFenced) || write != nil {
			t.Errorf("epoch %d: got %v, %v", epoch, write, err)
		}
	}
}
