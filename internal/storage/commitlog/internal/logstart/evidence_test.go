package logstart

import "testing"

func TestStart(t *testing.T) {
	for name, c := range map[string]struct {
		Evidence
		want int64
	}{
		"no entry":                 {Evidence{FirstBase: 6, FirstEpoch: 2}, 6},
		"entry within a segment":   {Evidence{FirstBase: 6, Checkpoint: 7}, 7},
		"tiered with later epochs": {Evidence{Tiered: true, FirstBase: 6, FirstEpoch: 6, Checkpoint: 2}, 2},
		"tiered without an entry":  {Evidence{Tiered: true, FirstBase: 6, FirstEpoch: 2}, 0},
	} {
		if got := c.Start(); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestEpochsReplaceALostEntryOnlyWithoutTiering(t *testing.T) {
	for _, tiered := range []bool{false, true} {
		start, higher := Evidence{Tiered: tiered, FirstBase: 6, FirstEpoch: 8, CheckpointLost: true}.Compare()
		if start != 0 || higher.Offset != 8 || higher.Uncontested == tiered {
			t.Errorf("tiered %t: got %d and %+v", tiered, start, higher)
		}
	}
}
