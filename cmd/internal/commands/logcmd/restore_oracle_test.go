//go:build oracle

package logcmd

import (
	"os"
	"testing"

	"tidemark/internal/config"
	"tidemark/test/harness/oracle"
)

// Kafka starts with the settings that the restore has written. Only its ports and the path of the plug-in differ.
func TestKafkaServesAndExtendsARestoredNode(t *testing.T) {
	s, k := newTieredNode(t), oracle.Get(t, oracle.Version)
	ends := s.restore("")
	text, err := os.ReadFile(s.fresh + "/server.properties")
	s.must(err)
	settings, _, err := config.ParseProperties(text)
	s.must(err)
	for _, key := range []string{"listeners", "advertised.listeners", "controller.quorum.voters"} {
		delete(settings, key)
	}
	const jars = "remote.log.storage.manager.class.path"
	settings[jars] = k.AivenStorage(t, s.Root)[jars]
	node := k.Start(t, oracle.NodeOptions{Dir: s.fresh, Properties: settings})
	s.servesAndExtends(node.Addr, ends)
	s.expect("verify --fail-on warning --bootstrap-server "+node.Addr, 0, "OK: ")
}
