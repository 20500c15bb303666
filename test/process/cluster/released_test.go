package cluster_test

import (
	"bytes"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"tidemark/test/harness/cluster"
	"tidemark/test/harness/cluster/scenario"
	"tidemark/test/harness/must"
)

// TestReleasedCluster starts three combined nodes on the directories and the remote segments of a release. The
// segments are compressed with zstd, which simulated nodes cannot use.
func TestReleasedCluster(t *testing.T) {
	t.Parallel()
	for _, release := range []string{"9b3b8f68", "d68e7870", "11941821", "fd77b6f7", "b08b83fb"} {
		t.Run(release, func(t *testing.T) { startReleasedCluster(t, release) })
	}
}

func startReleasedCluster(t *testing.T, release string) {
	t.Parallel()
	settings := map[string]string{"rlmm.config.remote.log.metadata.topic.num.partitions": "2"}
	maps.Copy(settings, longTimeouts)
	maps.Copy(settings, scenario.ReleasedSettings)
	c := cluster.New(t, cluster.Options{Combined: cluster.AllGo, Tiered: true, Settings: settings})
	dir := scenario.Unpack(t, release+"/cluster.tar.gz", map[string]*cluster.Node{"n1": c.Broker(1), "n2": c.Broker(2),
		"n3": c.Broker(3)})
	objects := os.DirFS(filepath.Join(dir, "shelf"))
	must.Succeed(t, fs.WalkDir(objects, ".", func(key string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			content := must.Value(fs.ReadFile(objects, key))
			_, err = c.Store.Bucket.Put(t.Context(), key, bytes.NewReader(content), int64(len(content)))
		}
		return err
	}))
	c.Launch(t)
	scenario.WantReleasedClusterData(t, c)
	c.WaitInSync(t, "copies")
	c.CompareReplicas(t, "copies")
	for _, id := range c.WaitInSync(t, "archive")[0].Replicas {
		n := c.Broker(id)
		c.MakeLeader(t, "archive", n)
		n.WantPrinted(t, "archive:0:120", "kafka-get-offsets", "--topic", "archive", "--time", "earliest-local")
		n.WantPrinted(t, "archive:0:0", "kafka-get-offsets", "--topic", "archive", "--time", "1000")
		n.ReadThrough(t, "archive", 0, 0, 120)
	}
	c.VerifyBucket(t, "archive")
	scenario.NeedVoteOf(t, c, c.Broker(1), "after-the-upgrade")
	c.Finish(t)
}
