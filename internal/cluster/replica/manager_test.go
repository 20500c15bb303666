package replica

import (
	"testing"

	"tidemark/internal/kafka"
)

// Before the first image every partition is unknown, which must not count as deleted.
func TestOnlineBeforeTheFirstImageLeavesLogsAlone(t *testing.T) {
	defer func() {
		if recover() != nil {
			t.Error("Online used the log directories")
		}
	}()
	NewManager(Options{NodeID: self, Dirs: nil}).Online([]kafka.TopicPartition{{Topic: "a"}})
}
