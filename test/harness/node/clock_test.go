package node

import (
	"testing"
	"testing/synctest"
	"time"
)

// Node.clock depends on the layout of time.Time, which a Go release may change.
func TestClockOffsetKeepsDurations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var n Node
		before := n.clock()
		n.SetClockOffset(time.Hour)
		time.Sleep(time.Second)
		after := n.clock()
		if elapsed, ahead := after.Sub(before), time.Until(after); elapsed != time.Second || ahead != time.Hour {
			t.Errorf("%v have passed and the clock is %v ahead; want 1s and 1h", elapsed, ahead)
		}
	})
}
