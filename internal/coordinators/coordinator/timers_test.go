package coordinator

import (
	"strings"
	"testing"
	"time"
)

// A test cannot move the wall reading of a time alone, so this one checks that the monotonic reading is there.
func TestDeadlinesAreMonotonic(t *testing.T) {
	p := &partition[*groupShard]{o: &Options[*groupShard]{Clock: time.Now}, timers: newTimers()}
	want := time.UnixMilli(time.Now().UnixMilli() + 45_000)
	p.setTimer("session", want)
	if got, _ := p.timers.next(); !got.Equal(want) || !strings.Contains(got.String(), " m=") {
		t.Errorf("deadline %v, want %v with a monotonic reading", got, want)
	}
}
