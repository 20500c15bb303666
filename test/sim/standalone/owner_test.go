//go:build synctests

package standalone

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"tidemark/internal/config"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/must"
	"tidemark/test/harness/s3test"
	"tidemark/test/harness/tierednode"
)

// copyKilledNode kills the node, and copies its directory. It returns the paths of both.
func copyKilledNode(t *testing.T, f *tierednode.Fixture) (original, duplicate string) {
	time.Sleep(time.Second)
	f.Node.Kill(t)
	time.Sleep(time.Second)
	original = f.Node.Dir()
	duplicate = filepath.Join(filepath.Dir(original), "copy")
	must.Succeed(t, cluster.CopyTree(f.Node.FS, duplicate, f.Node.FS, original))
	return original, duplicate
}

func TestReplacedNodeKeepsTheSegmentsOfItsSuccessor(t *testing.T) {
	for _, restarts := range []int{0, 3} {
		t.Run(fmt.Sprint(restarts, " restarts during an outage"), func(t *testing.T) {
			withRemoteRecords(t, func(t *testing.T, f *tierednode.Fixture) {
				original, backup := copyKilledNode(t, f)
				f.Node.Settings["log.dirs"], f.Node.Settings[config.RemoteRecoveryKey] = backup, config.RecoveryBucket
				f.Start()
				time.Sleep(time.Second)

				f.Server.Set(s3test.Fault{Fail: true})
				f.Node.Settings["log.dirs"] = original
				for range restarts + 1 {
					restartWith(t, f, config.RecoveryNone)
				}
				f.DeleteTopic(t, tierednode.Topic)
				f.Server.Heal()
				f.Node.AwaitLog(t, "have another owner")

				f.Node.Settings["log.dirs"] = backup
				f.Restart()
				expectRecords(t, f, 126)
			})
		})
	}
}

func TestCopyOfARunningNodeDeletesOnlyAfterATakeover(t *testing.T) {
	withRemoteRecords(t, func(t *testing.T, f *tierednode.Fixture) {
		before := must.Value(f.RemoteBases())
		_, f.Node.Settings["log.dirs"] = copyKilledNode(t, f)
		f.Start()
		f.MustConfigure("retention.bytes", "1")
		f.Node.AwaitLog(t, "the log directories are copies")
		f.Restart()
		f.DeleteTopic(t, tierednode.Topic)
		f.Node.AwaitLog(t, "tidemark.remote.recovery=local")
		time.Sleep(time.Second)
		if now := must.Value(f.RemoteBases()); !slices.Equal(now, before) {
			t.Fatalf("the bucket has the segments %v, and had %v", now, before)
		}
		restartWith(t, f, config.RecoveryLocal)
		f.AwaitEmptyStore()
	})
}
