package incident

import (
	"testing"
	"testing/synctest"
)

func TestTargetQueueIsBoundedWhileTheCoordinatorIsBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var q TargetQueue
		var started []int32
		unblock := make(chan struct{})
		add := func(id int32) {
			q.Add(Subject{Partition: id}, func(s Subject) {
				started = append(started, s.Partition)
				<-unblock
			})
			synctest.Wait()
		}
		for id := range int32(2000) {
			add(id / 2)
		}
		if len(started) != 1 {
			t.Errorf("%d concurrent lookups", len(started))
		}
		close(unblock)
		synctest.Wait()
		add(1000)
		if len(started) != maxQueued+2 || started[1] != 1000-maxQueued || started[maxQueued+1] != 1000 {
			t.Errorf("looked up %v", started)
		}
	})
}
