package web

import (
	"testing"

	"tidemark/test/harness/release"
)

func TestMessagesOfReleases(t *testing.T) {
	release.CheckMessages(t, askHoldings)
	release.CheckMessages(t, askPicture)
	release.CheckMessages(t, askRecords)
	release.CheckMessages(t, askSchemas)
}
