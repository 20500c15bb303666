package replica

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tidemark/internal/storage/commitlog"
)

func TestWatchersWakeOnlyForWhatTheyCanSee(t *testing.T) {
	w := newTestCluster(t, 0)
	l, wakeUps := w.leader(), 0
	l.write(3)
	w.run(1, 2)
	l.p.Watch(&Watcher{Moved: func() { wakeUps++ }})
	expect := func(what string, want int) {
		t.Helper()
		w.publish()
		if wakeUps != want {
			t.Errorf("%s: %d wake-ups, want %d", what, wakeUps, want)
		}
		wakeUps = 0
	}
	w.setFenced(2, false)
	expect("a broker's registration changes", 0)
	w.fence(2)
	expect("a follower is fenced", 0)
	w.crash(2, 1)
	w.run(1, 2)
	w.expectISR(0, 1, 2)
	expect("it returns and joins", 0)

	l.write(1)
	w.nodes[1].catchUp()
	expect("the log end moves", 1)
	w.setISR(0, 1)
	w.setFenced(2, true)
	expect("the high watermark no longer waits", 1)
	l.expectHighWatermark(4)

	w.setFenced(2, false)
	w.publish()
	_, err := l.p.DeleteRecords(2)
	w.must(err)
	w.nodes[1].catchUp()
	expect("one of two followers has deleted records", 0)
	w.setFenced(2, true)
	expect("the low watermark no longer waits", 1)
	w.elect(0, 0, 1)
	expect("a new epoch", 1)
}

func TestAppendsDoNotWakeEarlierAppends(t *testing.T) {
	const appends = 100
	w := newTestCluster(t, 0)
	w.setFlushMessages(1)
	l := w.leader()
	m := NewManager(Options{NodeID: self, Timer: RealTimer})
	checks, acknowledged := 0, 0
	for range appends {
		info := l.write(1)
		m.ParkWith(t.Context(), ParkOptions{Partitions: []*Partition{l.p}, Timeout: time.Hour, IgnoresAppends: true,
			Ready: func(int) bool {
				checks++
				done, _ := l.p.Replicated(info.LeaderEpoch, info.LastOffset)
				return done
			},
			Resume: func(fn func()) { fn() }, Done: func(bool) { acknowledged++ }})
	}
	if checks != appends {
		t.Errorf("%d appends were checked %d times", appends, checks)
	}
	for range appends {
		w.fetchTwice(1, 2)
	}
	l.flush()
	if acknowledged != appends {
		t.Errorf("%d of %d appends were acknowledged", acknowledged, appends)
	}
}

func TestAChangeIsCheckedInItsPartitionAlone(t *testing.T) {
	var all []*Partition
	for range 4 {
		p := testPartition(t, commitlog.DefaultConfig())
		lead(t, p, 0, self)
		all = append(all, p)
	}
	var looks []int
	ready := AllReady(len(all), func(i int) bool {
		looks = append(looks, i)
		return all[i].HighWatermark() > 0
	})
	done := make(chan bool)
	NewManager(Options{NodeID: self, Timer: RealTimer}).Park(t.Context(), all, time.Hour, ready,
		func(expired bool) { done <- expired })
	for _, i := range []int{2, 2, 0, 3, 1} {
		produce(t, all[i], 1)
	}
	if want := []int{0, 1, 2, 3, 2, 0, 3, 1}; <-done || !slices.Equal(looks, want) {
		t.Errorf("looked at %v, want %v", looks, want)
	}
}

// The fetch waits for a partition that is clean in its session. Each event happens before or after it is parked.
func TestParkedFetchCompletesOnce(t *testing.T) {
	for name, event := range map[string]func(*Manager, *Partition, *SessionPartitions){
		"append":     func(_ *Manager, p *Partition, _ *SessionPartitions) { produce(t, p, 1) },
		"next fetch": func(_ *Manager, _ *Partition, r *SessionPartitions) { r.Begin(time.Time{}) },
		"shutdown":   func(m *Manager, _ *Partition, _ *SessionPartitions) { m.EndWaits() },
	} {
		for _, early := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				l, sessionPartitions, done := newTestCluster(t, 0).leader(), new(SessionPartitions), make(chan bool, 3)
				sessionPartitions.Add(nil).MarkClean(l.p.idleToken())
				round, _ := sessionPartitions.Begin(time.Time{})
				if early {
					event(l.Manager, l.p, sessionPartitions)
				}
				op := l.ParkWith(t.Context(), ParkOptions{Timeout: time.Hour, Round: round,
					Join:  func() []*Partition { return slices.Repeat([]*Partition{l.p}, len(round.NewlyDirty())) },
					Ready: func(int) bool { return l.p.log.EndOffset() > 0 },
					Done:  func(expired bool) { done <- expired }, Resume: func(fn func()) { fn() }})
				if !early {
					event(l.Manager, l.p, sessionPartitions)
				}
				synctest.Wait()
				completions := len(done)
				op.Expire()
				if completions != 1 || len(done) != 1 {
					t.Errorf("%s, early: %v: %d completions, and %d after the timeout", name, early, completions, len(done))
				}
			})
		}
	}
}

func TestDeleteRecordsIsWokenByTheLastFollower(t *testing.T) {
	for name, event := range map[string]func(*testCluster){
		"fetches":    func(w *testCluster) { w.nodes[2].catchUp() },
		"reassigned": func(w *testCluster) { w.partition.Replicas = []int32{0, 1}; w.setISR(0, 1); w.publish() },
	} {
		w := newTestCluster(t, 0)
		l, seen := w.leader(), int64(0)
		l.write(3)
		w.run(1, 2)
		w.must(l.p.RaiseStart(0, 2))
		w.nodes[1].catchUp()
		l.p.Watch(&Watcher{Moved: func() { seen, _ = l.p.LowWatermark() }})
		event(w)
		if seen != 2 {
			t.Errorf("%s: the watcher has seen the low watermark %d, want 2", name, seen)
		}
	}
}
