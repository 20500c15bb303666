package incident

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

var start = time.UnixMilli(1_700_000_000_000)

func TestFloodIsBoundedAndSparesOtherKinds(t *testing.T) {
	var l Log
	l.Add(Subject{Kind: Throttled}, 0, time.Second, start)
	l.Add(Subject{Kind: Truncated, ClientID: strings.Repeat("x", maxTextBytes+1)}, 0, 0, start)
	for i := range 1000 {
		l.Add(Subject{Kind: Denied, ClientID: strconv.Itoa(i)}, 0, 0, start.Add(time.Duration(i)))
	}
	all := l.Recent(start)
	if len(all) != maxPerKind+1 || all[maxPerKind].Kind != Throttled {
		t.Fatalf("kept %d incidents: %v", len(all), all)
	}
	for _, in := range all[:maxPerKind] {
		if n, _ := strconv.Atoi(in.ClientID); n < 1000-maxPerKind {
			t.Errorf("kept the old incident %d", n)
		}
	}
	if left := l.Recent(start.Add(2 * lifetime)); len(left) > 0 {
		t.Errorf("%d incidents never expire", len(left))
	}
}

func TestProgressOrPauseStartsANewRun(t *testing.T) {
	var l Log
	for i, step := range []struct {
		offset, count int64
		after         time.Duration
	}{{7, 1, 0}, {7, 2, time.Second}, {8, 1, time.Second}, {8, 1, time.Hour}} {
		l.Add(Subject{Kind: Oversized}, step.offset, 0, start.Add(step.after))
		if all := l.Recent(start); len(all) != 1 || all[0].Count != step.count {
			t.Errorf("step %d: %v, want a count of %d", i, all, step.count)
		}
	}
}
