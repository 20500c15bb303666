//go:build oracle

package sasl

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"tidemark/internal/broker"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/proc"
)

func startKafka(t *testing.T, dir string) *node {
	ports := proc.FreePorts(t, len(listeners)+1)
	props, controller := settings(ports), fmt.Sprint("127.0.0.1:", ports[len(listeners)])
	props["advertised.listeners"] = props["listeners"]
	props["listeners"] += ",CONTROLLER://" + controller
	props["controller.quorum.voters"] = "1@" + controller
	kafka := oracle.Get(t, oracle.Version).Start(t, oracle.NodeOptions{Dir: dir, Port: ports[0], Properties: props})
	n := &node{name: "kafka", addresses: map[string]string{}, stop: func() { kafka.Stop(t) }}
	for i, name := range listeners {
		n.addresses[name] = fmt.Sprint("127.0.0.1:", ports[i])
		kafka.WaitListening(t, n.addresses[name])
	}
	return n
}

// The directory goes from Tidemark to Kafka and back. When Kafka replays the deletion of "a" together with the creation
// of users that follow it in its hash table, it forgets them. The second Kafka shows that, without the snapshot.
func TestWithKafka(t *testing.T) {
	dir, withoutSnapshot := t.TempDir(), t.TempDir()
	options := broker.Options{Properties: map[string]string{"log.dirs": dir}}
	n := start(t, options)
	for _, user := range []string{"a", "b", "c"} {
		n.setUser(t, user, "topsecret3")
	}
	n.setUser(t, "a", "")
	n.setUser(t, "d", "topsecret3")
	n.stop()
	must(t, os.CopyFS(withoutSnapshot, os.DirFS(dir)))

	kafka := startKafka(t, dir)
	kafka.expectUsers(t, map[string]bool{"a": false, "b": true, "c": true, "d": true})
	t.Run("frames", kafka.replayFrames)
	kafka.setUser(t, "b", "")
	kafka.stop()
	start(t, options).expectUsers(t, map[string]bool{"a": false, "b": false, "c": true, "carol": true, "a=b,c": true})

	snapshots, err := filepath.Glob(filepath.Join(withoutSnapshot, "__cluster_metadata-0", "*-*[1-9].checkpoint"))
	must(t, err)
	for _, name := range snapshots {
		must(t, os.Remove(name))
	}
	startKafka(t, withoutSnapshot).expectUsers(t, map[string]bool{"b": false, "c": false})
}
