package broker

import (
	"testing"
	"time"
)

func TestSealedSegmentsAreDueAfterThirtyDays(t *testing.T) {
	t.Parallel()
	if got := dirSettings(startBroker(t, t.TempDir(), nil)).ScrubSealedInterval; got != 30*24*time.Hour {
		t.Errorf("the log directories get the interval %v", got)
	}
}
