//go:build oracle

package search

import (
	"testing"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
)

func TestLogToolsAgreeWithAConsumerOfKafka(t *testing.T) {
	scenario.SearchesOfChangingLogs(t, cluster.Start(t, cluster.Options{Combined: cluster.AllJava[:1],
		Brokers: cluster.AllJava[:1], Settings: scenario.SearchSettings}))
}
