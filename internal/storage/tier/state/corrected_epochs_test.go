package state

import (
	"slices"
	"testing"

	"tidemark/internal/storage/format/checkpoint"
)

func TestRemoteSegmentsCorrectEpochsThatHideThem(t *testing.T) {
	want := epochsOf(0, 0, 1, 15, 2, 20, 3, 30)
	view := func(p *Partition, epochs []checkpoint.EpochEntry) View {
		return p.View(Log{Epochs: epochs, LocalStart: 30, End: 35})
	}
	complete := tableOf(threeCopies()...).Of(orders)
	for _, stored := range [][]checkpoint.EpochEntry{want, epochsOf(1, 0, 2, 20, 3, 30), epochsOf(0, 0, 1, 15, 3, 20)} {
		epochs := checkpoint.NewLeaderEpochs(nil, "", stored)
		for _, span := range view(complete, stored).CorrectedEpochs() {
			epochs.Overwrite(span)
		}
		if got := epochs.Entries(); !slices.Equal(got, want) || view(complete, got).CorrectedEpochs() != nil {
			t.Errorf("%v became %v, want %v", stored, got, want)
		}
	}
	if got := view(tableOf(threeCopies()[1:]...).Of(orders), want).CorrectedEpochs(); got != nil {
		t.Errorf("a missing segment changes the epochs: %v", got)
	}
}
