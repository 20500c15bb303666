//go:build oracle

package smoke

import (
	"testing"

	"tidemark/test/harness/node"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/relay"
)

// TestHandover lets Kafka continue a directory that Tidemark has created, with open transactions and live groups of
// each type. Kafka is then killed, and Tidemark recovers the directory.
func TestHandover(t *testing.T) {
	t.Parallel()
	r := relay.New(t, oracle.Version, 1, node.LongSessions)
	r.AddGroups(true, true)
	for _, leg := range relay.Legs("T K! T") {
		r.Run(leg)
	}
}
