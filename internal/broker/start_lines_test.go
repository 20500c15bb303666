package broker_test

import (
	"maps"
	"strings"
	"testing"

	"tidemark/internal/broker"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/vfs"
)

func TestLinesOfAMistakenCluster(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		first := brokertest.StartAudited(t, brokertest.CombinedNode("127.0.0.1:0"))
		props := brokertest.MemberProperties(t, first.Addresses()[1])
		props["min.insync.replicas"], props[brokertest.AdminKey] = "3", "127.0.0.1:0"
		second := brokertest.StartAudited(t, props)
		for _, want := range []string{`stored another default" key=min.insync.replicas stored=2`,
			" advertised=[PLAINTEXT://" + second.Addresses()[0] + "] page=" + second.WebURL() + " "} {
			if !strings.Contains(second.Log.String(), want) {
				t.Errorf("want %s in\n%s", want, second.Log)
			}
		}

		createOn(t, first.Broker, "a", 2)
		newcomer := &brokertest.VoterNode{T: t, Options: broker.Options{FS: vfs.NewMem(),
			Properties: brokertest.MemberProperties(t, first.Addresses()[1])}}
		newcomer.Properties["log.dirs"] = "/data"
		newcomer.Launch()
		defer newcomer.Stop()
		named := "node.id 2 belongs to a running broker at " + second.Addresses()[0] + "; choose another id"
		newcomer.AwaitLine(named)
		eventually.True(t, "the controller's line", func() bool { return strings.Contains(first.Log.String(), named) })
		if log := newcomer.Log.String(); strings.Contains(log, "lost records") {
			t.Errorf("the newcomer speaks of lost logs:\n%s", log)
		}
	})
}

func TestCopyOfAVoterIsToldSo(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		nodes := brokertest.NewTrio(t, nil)
		nodes.Start()
		active, _ := activeVoter(nodes)
		if log := active.Log.String(); strings.Contains(log, "belongs to a running") {
			t.Errorf("a sound cluster has logged:\n%s", log)
		}
		twin := &brokertest.VoterNode{T: t, Options: broker.Options{FS: vfs.NewMem(),
			Properties: maps.Clone(active.Properties)}}
		twin.Properties["listeners"] = "PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:9103"
		twin.Properties[brokertest.AdminKey] = ""
		twin.Launch()
		defer twin.Stop()
		twin.AwaitLine("node.id " + active.Properties["node.id"] + " belongs to a running")
	})
}

func TestStartupAfterCleanShutdownRecoversNothing(t *testing.T) {
	t.Parallel()
	brokertest.Simulate(t, func(t *testing.T) {
		n := &brokertest.VoterNode{T: t, Options: broker.Options{FS: vfs.NewMem(),
			Properties: map[string]string{"log.dirs": "/data",
				"listeners": "PLAINTEXT://127.0.0.1:0", brokertest.AdminKey: ""}}}
		for range 2 {
			n.Launch()
			n.AwaitReady()
			n.Stop()
		}
		if log := n.Log.String(); strings.Contains(log, "recovering") {
			t.Error(log)
		}
	})
}
