//go:build oracle

package apps

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/test/harness/must"
	"tidemark/test/harness/node"
	"tidemark/test/harness/oracle"
	"tidemark/test/harness/pipeline"
	"tidemark/test/harness/proc"
	"tidemark/test/harness/versions"
)

// TestVersionsBackup takes a full and an incremental backup of a pipeline on each release, and resumes it on Tidemark.
func TestVersionsBackup(t *testing.T) {
	versions.Each(t, func(t *testing.T, version string) {
		source, dir := startRelease(t, version), t.TempDir()
		o := pipeline.Options{Client: []kgo.Opt{kgo.SeedBrokers(source.Addr)}, TransactionVersion: 1, Timeout: time.Minute}
		admin := must.Value(kadm.NewOptClient(o.Client...))
		defer admin.Close()
		created, err := admin.CreateTopics(t.Context(), pipeline.Partitions, 1, nil, pipeline.Topics...)
		must.Succeed(t, err, created.Error())
		load := pipeline.Start(t, o)
		var acknowledged pipeline.State
		for range 2 {
			load.AwaitProgress(t)
			load.Burst(proc.Timeout)
			acknowledged = load.Acknowledged()
			mustRun(t, proc.Tidemark(t), "backup", "create", "--without-credentials", "--bootstrap-server", source.Addr, dir)
		}
		load.Stop()
		final := pipeline.Read(t, o.Client)
		source.Kill(t)

		restored := node.NewStandalone(t, node.Binary{}, node.Quick)
		mustRun(t, proc.Tidemark(t), "backup", "restore", "--apply", dir, restored.Dir())
		restored.Start(t)
		o.Client = []kgo.Opt{kgo.SeedBrokers(restored.Addr)}
		must.Succeed(t, pipeline.Read(t, o.Client).Check(acknowledged, final))
		load = pipeline.Start(t, o)
		load.AwaitProgress(t)
		load.Stop()
		final = pipeline.Read(t, o.Client)
		must.Succeed(t, final.Check(load.Acknowledged(), final))
	})
}

// startRelease uses ZooKeeper for the releases in which KRaft was not ready for production.
func startRelease(t *testing.T, version string) *oracle.Node {
	k := oracle.Get(t, version)
	if !oracle.Before(version, "3.3") {
		return k.Start(t, oracle.NodeOptions{Properties: node.Quick})
	}
	addr := fmt.Sprint("127.0.0.1:", proc.FreePorts(t, 1)[0])
	settings := map[string]string{"zookeeper.connect": k.StartZooKeeper(t, t.TempDir(), nil).Addr,
		"zookeeper.connection.timeout.ms": "120000", "log.dirs": t.TempDir(), "listeners": "PLAINTEXT://" + addr}
	maps.Copy(settings, singleReplicas)
	maps.Copy(settings, node.Quick)
	n := k.StartInZooKeeperMode(t, addr, settings)
	oracle.WaitReady(t, n.Process, addr)
	return n
}
