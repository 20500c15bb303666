package group

import (
	"strconv"
	"testing"
)

func TestHistoryIsBoundedAndKeepsBusyGroups(t *testing.T) {
	var m Machine
	for i := range int32(10 * historyGroups) {
		m.noteRebalance(strconv.Itoa(int(i)), Rebalance{Members: 1})
		m.noteRebalance("busy", Rebalance{Epoch: i, Members: 1})
	}
	all := m.Statuses()
	if busy := all[len(all)-1]; len(all) > 2*historyGroups || len(busy.Rebalances) != historyEvents {
		t.Errorf("%d histories; the last is %+v", len(all), busy)
	}
}
