package broker_test

import (
	"io/fs"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/base/await"
	"tidemark/internal/broker"
	"tidemark/internal/broker/dryrun"
	"tidemark/test/harness/brokertest"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// hungMount is a disk on which reading a manifest hangs, as on a network file system without its server.
type hungMount struct {
	vfs.FS
	hangs await.Signal
	back  chan struct{}
}

func (g hungMount) Stat(name string) (fs.FileInfo, error) {
	if strings.HasSuffix(name, ".rsm-manifest") {
		g.hangs.Raise()
		<-g.back
	}
	return g.FS.Stat(name)
}

func TestStopDoesNotWaitForADirThatHangs(t *testing.T) {
	t.Parallel()
	disk, o := hungMount{vfs.OS(), await.NewSignal(), make(chan struct{})}, brokertest.GoldenOptions(t)
	defer close(disk.back)
	o.FS = disk
	b := must.Value(brokertest.TryStart(t, o))
	(&watchedTiers{t: t, Broker: b}).consumeInVain("orders")
	<-disk.hangs
	brokertest.Stop(t, b)
}

func TestCheckSaysThatItSkipsTheRemoteSegments(t *testing.T) {
	t.Parallel()
	checked := must.Value(broker.Check(t.Context(), brokertest.GoldenOptions(t)))
	if !slices.ContainsFunc(checked.Gaps, func(g dryrun.SkippedCheck) bool {
		return strings.Contains(g.What, "remote storage")
	}) {
		t.Errorf("got %+v", checked.Gaps)
	}
}
