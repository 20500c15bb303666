//go:build oracle

package cluster_test

import (
	"testing"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
)

func TestMovesOnSmallDisks(t *testing.T) {
	t.Parallel()
	scenario.MovesOnSmallDisks(t, cluster.Java)
}
