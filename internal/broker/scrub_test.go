package broker_test

import (
	"testing"
	"time"

	"tidemark/internal/broker/settings"
	"tidemark/test/harness/brokertest"
)

func TestSealedSegmentsAreDueAfterThirtyDays(t *testing.T) {
	t.Parallel()
	if got := settings.Directories(brokertest.Start(t, t.TempDir(),
		nil).Config()).ScrubSealedInterval; got != 30*24*time.Hour {
		t.Errorf("the log directories get the interval %v", got)
	}
}
