package node

import (
	"time"
	"unsafe"
)

// SetClockOffset steps the wall clock of a simulated node, and with it the modification times of its files. As on a
// real machine, timers and the difference between two readings are not affected.
func (n *Node) SetClockOffset(offset time.Duration) { n.clockOffset.Store(int64(offset)) }

func (n *Node) wallClock() time.Time { return time.Now().Add(time.Duration(n.clockOffset.Load())) }

// realTime has a monotonic reading, which the times of a bubble lack.
var realTime = time.Now()

// clock returns the node's wall clock with a monotonic reading. Package time cannot set one without the other.
func (n *Node) clock() time.Time {
	now := realTime.Add(n.wallClock().Sub(realTime))
	(*struct {
		_         uint64
		monotonic int64
	})(unsafe.Pointer(&now)).monotonic = time.Now().UnixNano()
	return now
}
