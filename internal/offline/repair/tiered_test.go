package repair_test

import (
	"errors"
	"io/fs"
	"testing"

	"tidemark/internal/offline/repair"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
)

// The local batches do not show all epochs, and Kafka deletes remote segments with unlisted epochs.
func TestRepairLeavesTheEpochsOfTieredTopics(t *testing.T) {
	for tiered, written := range map[string]bool{"true": false, "false": true} {
		fsys := offlinetest.LoadData(t)
		name := "/data/t-a-0/" + checkpoint.LeaderEpochFile
		must.Succeed(t, fsys.Remove(name))
		targets, err := target.Resolve(fsys, []string{"/data/t-a-0"})
		must.Succeed(t, err)
		summary, err := repair.Run(t.Context(), fsys, targets, repair.Options{
			Settings: offlinetest.TieredSettings(t, fsys, tiered), Apply: true})
		must.Succeed(t, err)
		_, err = fsys.Stat(name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			t.Fatal(err)
		}
		if (err == nil) != written || (summary.Left == 0) != written {
			t.Errorf("tiered %s: the file is written: %v, %d findings left", tiered, err == nil, summary.Left)
		}
	}
}
