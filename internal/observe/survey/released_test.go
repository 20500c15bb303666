package survey

import (
	"testing"

	"tidemark/test/harness/release"
)

func TestMessagesOfReleases(t *testing.T) {
	release.CheckMessages(t, askState)
	release.CheckMessages(t, askLags)
	release.CheckMessages(t, askCommits)
}
