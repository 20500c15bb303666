package quota

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// TestRates compares with the results of Kafka 4.3.1's classes, printed by testdata/Rates.java.
func TestRates(t *testing.T) {
	text, err := os.ReadFile("testdata/rates.txt")
	if err != nil {
		t.Fatal(err)
	}
	var r *Rate
	var w Windows
	var bound, delayed int
	for i, line := range strings.Split(strings.TrimSpace(string(text)), "\n") {
		var seconds int
		if n, _ := fmt.Sscanf(line, "series %d %d %d", &w.Num, &seconds, &bound); n == 3 {
			r, w.Size = &Rate{}, time.Duration(seconds)*time.Second
			continue
		}
		var now, events, want int64
		if _, err := fmt.Sscan(line, &now, &events, &want); err != nil {
			t.Fatalf("line %d: %v", i+1, err)
		}
		r.Add(w, now, float64(events))
		got := time.Duration(0)
		if events > 0 {
			got = min(r.Excess(w, now, float64(bound)), w.Size)
		}
		if got != time.Duration(want)*time.Millisecond {
			t.Fatalf("line %d: %q: delayed for %v", i+1, line, got)
		}
		if want > 0 {
			delayed++
		}
	}
	if delayed < 100 {
		t.Errorf("only %d delays in the file", delayed)
	}
}
