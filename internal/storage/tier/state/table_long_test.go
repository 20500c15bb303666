//go:build long

package state

import (
	"testing"

	"tidemark/internal/storage/tier"
)

// The test would take hours if a record cost as much as the partition is long.
func TestLongReplayKeepsOnlyLiveSegments(t *testing.T) {
	const copies, live = 255_000, 10_000
	segment := func(i int) tier.Segment { return copyOf(i, int64(i)*10, int64(i)*10+9, 0, int64(i)*10) }
	table := NewTable()
	for i := range copies {
		advance(table, segment(i), tier.CopyStarted, tier.CopyFinished)
		if i >= live {
			advance(table, segment(i-live), tier.DeleteStarted, tier.DeleteFinished)
		}
		if i%50_000 == 0 {
			table.Of(orders)
		}
	}
	p := table.Of(orders)
	if got := p.Total(tier.CopyFinished); p.Len() != live || got != (Total{live, live * 10}) ||
		len(table.partitions[orders].byID) != live {
		t.Errorf("%d segments, total %v", p.Len(), got)
	}
	// All of them lie before the log's epochs, which is the longest way to find them.
	pieces := p.Pieces(epochsOf(1, copies*10), copies*10+5)
	if len(pieces) != live || &pieces[0] != &p.Pieces(epochsOf(1, copies*10), copies*10+6)[0] {
		t.Errorf("%d pieces, or an append has made them anew", len(pieces))
	}
}
