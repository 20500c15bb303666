package why

import (
	"testing"

	"tidemark/test/harness/release"
)

func TestMessagesOfReleases(t *testing.T) {
	release.CheckMessages(t, askLogs)
	release.CheckMessages(t, askTransactions)
}
