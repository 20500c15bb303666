package repair_test

import (
	"testing"

	"tidemark/internal/offline/repair"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
)

func TestRebuiltEpochsBeginAtTheLogStartOffset(t *testing.T) {
	for _, c := range []struct {
		clean        bool
		listed, want int64 // want is -1 if the repair must write no epochs
	}{{true, 1, 1}, {false, 1, 0}, {true, 1 << 40, -1}} {
		const name = "/data/t-a-0/" + checkpoint.LeaderEpochFile
		fsys := offlinetest.LoadData(t)
		targets := must.Value(target.Resolve(fsys, []string{"/data/t-a-0"}))
		must.Succeed(t, fsys.Remove(name), checkpoint.WriteCleanShutdown(fsys, "/data", 1),
			checkpoint.WriteOffsets(fsys, "/data/"+checkpoint.LogStartOffsetFile,
				checkpoint.Offsets{targets[0].TopicPartition(): c.listed}))
		if !c.clean {
			must.Succeed(t, fsys.Remove("/data/"+checkpoint.CleanShutdownFile))
		}
		must.Value(repair.Run(t.Context(), fsys, targets, repair.Options{
			Settings: offlinetest.TieredSettings(t, fsys, "false"), Apply: true}))
		first, ok := must.Value(checkpoint.OpenLeaderEpochs(fsys, name)).Earliest()
		if ok != (c.want >= 0) || ok && first.StartOffset != c.want {
			t.Errorf("%+v: the first epoch is %v, %t", c, first, ok)
		}
	}
}
