//go:build long

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tidemark/internal/broker"
	"tidemark/internal/config"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
	"tidemark/test/harness/tiertest"
	"tidemark/vfs"
)

const (
	advertised      = "advertised.listeners"
	mayNotBeReached = "WARNING: clients or peers may not reach this node"
)

func TestCheckComparesListenersWithTheCluster(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		dir := t.TempDir() // must outlive the nodes
		nodes := brokertest.NewTrio(t, props{"inter.broker.listener.name": "B",
			protocolMap: "A:PLAINTEXT,B:PLAINTEXT,C:PLAINTEXT,CONTROLLER:PLAINTEXT"})
		for id, n := range nodes {
			n.Properties["listeners"] = fmt.Sprintf("A://127.0.0.1:%d,B://127.0.0.1:%d,CONTROLLER://%s", 9300+id, 9400+id,
				n.Address)
		}
		nodes[2].FS, nodes[2].Properties["log.dirs"] = vfs.OS(), dir
		nodes.Start()
		time.Sleep(time.Second)
		o := nodes[2].Options
		replace := func(from, to string) props {
			return props{"listeners": strings.Replace(o.Properties["listeners"], from, to, 1)}
		}
		expectCheck(t, o, nil, 0, "has stopped\n")
		expectCheck(t, o, props{"listeners": "A://:9500,B://127.0.0.1:9402,CONTROLLER://127.0.0.1:9102",
			advertised: "A://localhost:9302,B://127.0.0.1:9402"}, 0, "has stopped\n")
		for want, changes := range map[string]props{
			"A exists on the brokers [0 1], but not on [2]": replace("A:", "C:"),
			"expect controller 2 at 127.0.0.1:9102":         replace("9102", "9502"),
			"all advertise 127.0.0.1:9301":                  {advertised: "A://127.0.0.1:9301,B://127.0.0.1:9401"},
			"belongs to listener B":                         {advertised: "A://127.0.0.1:9402,B://127.0.0.1:9302"},
			"CONTROLLER of node 1":                          {advertised: "A://127.0.0.1:9101,B://127.0.0.1:9402"},
			"but listens on 127.0.0.1:9302":                 {advertised: "A://127.0.0.1:9999,B://127.0.0.1:9402"},
		} {
			expectCheck(t, o, changes, 0, want, mayNotBeReached)
		}
		newBroker := props{"process.roles": "broker", "node.id": "3", "log.dirs": t.TempDir(),
			"listeners": "B://127.0.0.1:9403", brokertest.AdminKey: "127.0.0.1:9203"}
		expectCheck(t, o, newBroker, 0, "A exists on the brokers [0 1 2], but not on [3]", mayNotBeReached)
	})
}

func TestCheckAcceptsThePortMappingsOfASingleNode(t *testing.T) {
	brokertest.Simulate(t, func(t *testing.T) {
		o := broker.Options{Network: brokertest.NetworkOf(t), Properties: props{"log.dirs": t.TempDir(),
			"listeners": "A://:9092,B://:9094", protocolMap: "A:PLAINTEXT,B:PLAINTEXT,CONTROLLER:PLAINTEXT",
			"inter.broker.listener.name": "B", brokertest.AdminKey: "127.0.0.1:9200"}}
		for _, mapped := range []string{"localhost:32768", "localhost:9094", "outside.test:443"} {
			expectCheck(t, o, props{advertised: "B://inside.test:9094,A://" + mapped}, 0, "can start\n")
		}
		expectCheck(t, o, props{advertised: "B://inside.test:9094,A://inside.test:9094"}, 0, mayNotBeReached)
	})
}

func TestCheckWarnsThatAMovedNodeStopsDeleting(t *testing.T) {
	t.Parallel()
	o := brokertest.GoldenOptions(t)
	dir := o.Properties["log.dirs"]
	marker := filepath.Join(dir, layout.RemoteCheckedFile)
	expect := func(recovery string, want bool) {
		t.Helper()
		before := string(must.Value(os.ReadFile(marker)))
		o.Properties[config.RemoteRecoveryKey] = recovery
		got := fmt.Sprint(brokertest.WarningsOf(o, func(o broker.Options) { must.Value(broker.Check(t.Context(), o)) }))
		if strings.Contains(got, "delete no remote segments") != want || string(must.Value(os.ReadFile(marker))) != before {
			t.Errorf("recovery %q: want the warning: %t, and an unchanged file; got %s", recovery, want, got)
		}
	}
	b := must.Value(brokertest.TryStart(t, o))
	eventually.True(t, "a valid marker", func() bool { return tiertest.BucketChecked(vfs.OS(), dir) == nil })
	brokertest.Stop(t, b)
	clean := filepath.Join(dir, checkpoint.CleanShutdownFile)
	must.Succeed(t, os.Remove(clean))
	expect(config.RecoveryNone, false)

	identity := filepath.Join(dir, layout.MetaPropertiesFile) // replacing it has the same effect as a copy
	must.Succeed(t, vfs.WriteFileAtomic(vfs.OS(), identity, must.Value(os.ReadFile(identity))))
	expect(config.RecoveryNone, true)
	expect(config.RecoveryLocal, false)
	mustWrite(t, clean, nil) // the original of a stopped node may start again
	expect(config.RecoveryNone, true)
}
