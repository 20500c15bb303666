package javaduration

import (
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"P1DT2H3M4.5S": 26*time.Hour + 3*time.Minute + 4500*time.Millisecond, "pt-0,5s": -500 * time.Millisecond,
		"-PT1H-1M": -59 * time.Minute, "P+1D": 24 * time.Hour, "P999999D": maxSeconds * time.Second,
		"P20000DT0.000000001S": 20000*24*time.Hour + 1,
	} {
		if got, ok := Parse(text); got != want || !ok {
			t.Errorf("%s: got %v, %t", text, got, ok)
		}
	}
	for _, text := range []string{"", "P", "PT", "P1DT", "P1Y", "1h", "P213503982334602D", "PT9223372036854775808S"} {
		if got, ok := Parse(text); ok {
			t.Errorf("%s: got %v", text, got)
		}
	}
}
