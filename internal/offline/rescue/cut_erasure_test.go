package rescue

import (
	"fmt"
	"testing"
)

func TestErasureIsIncompleteWithOtherReplicas(t *testing.T) {
	d := newDisk()
	d.fillOrders(t)
	b := d.backUp(t, withReplicas(2))
	b.Brokers[2] = ""
	node := d.restored(t, b)
	for eachBroker, want := range map[bool]int{false: 1, true: 0} {
		summary, err := cut(CutOptions{Keys: [][]byte{[]byte("eve")}, EachBroker: eachBroker})(node, node.options(t))
		check(t, err)
		same(t, fmt.Sprint("left with EachBroker ", eachBroker), want, summary.Left)
	}
	node.warns(t, cut(CutOptions{Keys: [][]byte{[]byte("eve")}}), "cluster")
}
