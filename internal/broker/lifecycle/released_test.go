package lifecycle

import (
	"testing"

	"tidemark/test/harness/release"
)

func TestMessagesOfReleases(t *testing.T) { release.CheckMessages(t, askHealth) }
