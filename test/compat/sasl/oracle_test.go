//go:build oracle

package sasl

import (
	"os"
	"path/filepath"
	"testing"

	"tidemark/internal/broker"
	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
)

func startKafka(t *testing.T, dir string) *server {
	n := newServer(t, node.Kafka{}, map[string]string{"log.dirs": dir})
	n.Start(t)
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
	n.Stop(t)
	must.Succeed(t, os.CopyFS(withoutSnapshot, os.DirFS(dir)))

	kafka := startKafka(t, dir)
	kafka.expectUsers(t, map[string]bool{"a": false, "b": true, "c": true, "d": true})
	t.Run("frames", kafka.replayFrames)
	kafka.setUser(t, "b", "")
	kafka.Stop(t)
	start(t, options).expectUsers(t, map[string]bool{"a": false, "b": false, "c": true, "carol": true, "a=b,c": true})

	snapshots, err := filepath.Glob(filepath.Join(withoutSnapshot, "__cluster_metadata-0", "*-*[1-9].checkpoint"))
	must.Succeed(t, err)
	for _, name := range snapshots {
		must.Succeed(t, os.Remove(name))
	}
	startKafka(t, withoutSnapshot).expectUsers(t, map[string]bool{"b": false, "c": false})
}
