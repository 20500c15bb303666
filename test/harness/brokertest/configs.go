package brokertest

import (
	"maps"
	"testing"

	"tidemark/internal/broker"
	"tidemark/internal/config"
	"tidemark/test/harness/tiertest"
)

// CombinedNode returns the configs of a broker and controller that other nodes can join.
func CombinedNode(controllerAddress string) map[string]string {
	return map[string]string{"listeners": "PLAINTEXT://127.0.0.1:0,CONTROLLER://" + controllerAddress,
		"controller.quorum.bootstrap.servers": controllerAddress, config.OpenControllerKey: "true",
		"tidemark.admin.listener": ""}
}

// MemberProperties returns the configs of broker 2, which joins the given controller.
func MemberProperties(t *testing.T, controller string) map[string]string {
	return map[string]string{"process.roles": "broker", "node.id": "2", "log.dirs": t.TempDir(),
		"controller.quorum.bootstrap.servers": controller, "controller.listener.names": "CONTROLLER",
		"listeners": "PLAINTEXT://127.0.0.1:0", "tidemark.admin.listener": ""}
}

// The kinds of nodes for [PropertiesOf]. They are letters, so that a string can list several.
const (
	SingleNode      = 's'
	Combined        = 'c'
	ControllerAlone = 'o'
	Joining         = 'm'
	// OneOfThree has both roles, and is one of three static voters. Its used directories are those of a single node.
	OneOfThree = 'v'
)

// PropertiesOf returns the configs for a kind of node whose log directories are below root.
func PropertiesOf(kind rune, root, controller string) map[string]string {
	props := CombinedNode("127.0.0.1:0")
	// On the real clock, no session may expire because the machine is slow.
	props["broker.heartbeat.interval.ms"], props["broker.session.timeout.ms"] = "50", "600000"
	switch kind {
	case SingleNode:
		delete(props, config.OpenControllerKey)
	case ControllerAlone:
		maps.Copy(props, map[string]string{"process.roles": "controller", "listeners": "CONTROLLER://127.0.0.1:0"})
	case Joining:
		props = map[string]string{"process.roles": "broker", "node.id": "2", "listeners": "PLAINTEXT://127.0.0.1:0",
			"controller.listener.names": "CONTROLLER", "controller.quorum.bootstrap.servers": controller, AdminKey: ""}
	}
	props["log.dirs"] = root + "/logs/d," + root + "/logs/e"
	return props
}

// GoldenOptions configures a broker on a copy of a tiered log that Kafka wrote.
func GoldenOptions(t *testing.T) broker.Options {
	g := tiertest.CopyGolden(t)
	props := g.Properties
	props["log.dirs"], props["listeners"], props["tidemark.admin.listener"] = g.Dir, "PLAINTEXT://127.0.0.1:0", ""
	return broker.Options{Properties: props}
}
