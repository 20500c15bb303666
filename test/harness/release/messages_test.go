package release

import (
	"encoding/json"
	"testing"
)

func TestRoundTripDetectsIncompatibleTypes(t *testing.T) {
	type message[Peer any] struct{ Peers map[int32][]*Peer }
	type tagged struct {
		EndOffset int64 `json:"Offset"`
	}
	stored, err := json.Marshal(sample[message[struct{ Offset int64 }]]())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name       string
		err        error
		compatible bool
	}{
		{"added field", roundTrip[message[struct{ Offset, Epoch int64 }]](stored), true},
		{"renamed with a tag", roundTrip[message[tagged]](stored), true},
		{"renamed", roundTrip[message[struct{ EndOffset int64 }]](stored), false},
		{"narrower", roundTrip[message[struct{ Offset int32 }]](stored), false},
		{"other type", roundTrip[message[struct{ Offset string }]](stored), false},
		{"removed", roundTrip[struct{}](stored), false},
	} {
		if (c.err == nil) != c.compatible {
			t.Errorf("%s: error %v, want compatible = %v", c.name, c.err, c.compatible)
		}
	}
}
