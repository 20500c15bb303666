package replica

import (
	"sync"
	"testing"

	"tidemark/test/harness/eventually"
)

func TestChangeThatOverlapsADelayedOneWakesTheFetch(t *testing.T) {
	w := newTestCluster(t, 0)
	l, woken := w.leader(), false
	var session SessionPartitions
	session.Add(nil).MarkClean(l.p.idleToken())
	session.waiter = &parkedOp{onWake: func() { woken = true }, finished: true}

	session.mu.Lock() // stops add after it has taken the entry from the partition
	before := l.p.changes.Load()
	var adding sync.WaitGroup
	adding.Go(func() { new(Notifications).add(l.p, allWatchers) })
	eventually.True(t, "the first change", func() bool { return l.p.changes.Load() > before })
	l.p.notify()
	session.mu.Unlock()
	adding.Wait()
	if !woken {
		t.Error("the fetch waits for the request that made the first change")
	}
}
