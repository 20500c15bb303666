package broker

import (
	"io/fs"
	"slices"
	"strings"
	"testing"

	"tidemark/internal/base/await"
	"tidemark/internal/broker/dryrun"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/tiertest"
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

func goldenOptions(t *testing.T) Options {
	g := tiertest.CopyGolden(t)
	props := g.Properties
	props["log.dirs"], props["listeners"], props["tidemark.admin.listener"] = g.Dir, "PLAINTEXT://127.0.0.1:0", ""
	return Options{Properties: props}
}

func TestStopDoesNotWaitForADirThatHangs(t *testing.T) {
	t.Parallel()
	disk, o := hungMount{vfs.OS(), await.NewSignal(), make(chan struct{})}, goldenOptions(t)
	defer close(disk.back)
	o.FS = disk
	b := must(tryStart(t, o))
	(&watchedTiers{t: t, Broker: b}).consumeInVain("orders")
	<-disk.hangs
	stopBroker(t, b)
}

func TestEmptyMountPointTakesNoUpload(t *testing.T) {
	t.Parallel()
	o := goldenOptions(t)
	o.Properties["rsm.config.storage.root"] = t.TempDir()
	store := must(tryStart(t, o)).base.tiers.Store.Bucket()
	eventually.True(t, "an error that names the cause", func() bool {
		_, err := store.Put(t.Context(), "0.catalog", strings.NewReader(""), 0)
		return err != nil && strings.Contains(err.Error(), "mount its volume")
	})
}

func TestCheckSaysThatItSkipsTheRemoteSegments(t *testing.T) {
	t.Parallel()
	checked := must(Check(t.Context(), goldenOptions(t)))
	if !slices.ContainsFunc(checked.Gaps, func(g dryrun.SkippedCheck) bool {
		return strings.Contains(g.What, "remote storage")
	}) {
		t.Errorf("got %+v", checked.Gaps)
	}
}
