package web

import (
	"testing"

	"tidemark/test/harness/release"
)

func TestMessagesOfReleases(t *testing.T) {
	release.CheckMessages(t, askReplicas)
	release.CheckMessages(t, askChart)
	release.CheckMessages(t, askRecords)
	release.CheckMessages(t, askSchemas)
	release.CheckMessages(t, askExtent)
	release.CheckMessages(t, askPart)
}
