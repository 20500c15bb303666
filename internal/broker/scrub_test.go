package broker

import (
	"testing"
	"time"

	"tidemark/internal/broker/settings"
)

func TestSealedSegmentsAreDueAfterThirtyDays(t *testing.T) {
	t.Parallel()
	if got := settings.Directories(startBroker(t, t.TempDir(), nil).config()).ScrubSealedInterval; got != 30*24*time.Hour {
		t.Errorf("the log directories get the interval %v", got)
	}
}
