package config

import (
	"testing"
	"time"
)

func TestResetDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{"PT0S": 0, "P1DT2H3M4.5S": 26*time.Hour + 184500*time.Millisecond,
		"-PT-0,25S": time.Second / 4, "PT1M-1.5S": 58500 * time.Millisecond, "P999999999D": 200 * 365 * 24 * time.Hour} {
		if got := resetDuration("by_duration:" + text); got == nil || *got != want {
			t.Errorf("%s: got %v, want %v", text, got, want)
		}
	}
	for _, value := range []string{"latest", "by_duration:", "by_duration:PT", "by_duration:PT-0.5S", "by_duration:-P1D"} {
		if got := resetDuration(value); got != nil {
			t.Errorf("%s: got %v", value, *got)
		}
	}
}
