//go:build oracle

package logcmd

import (
	"testing"

	"tidemark/test/harness/oracle"
)

func TestReplayOfAnIncidentOnKafka(t *testing.T) {
	node := oracle.Get(t, oracle.Version).Start(t, oracle.NodeOptions{})
	replayIncident(replaySceneAt(t, node.Addr))
}
