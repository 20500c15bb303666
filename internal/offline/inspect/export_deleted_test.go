package inspect_test

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"tidemark/internal/offline/inspect"
	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/commitlog"
	"tidemark/test/golden"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
)

func TestExportOmitsDeletedRecordsOfItsFirstBatch(t *testing.T) {
	fsys, dir := offlinetest.Load(t, golden.Load(t, "11-legacy-mixed"), golden.Dir0)
	cfg, source := commitlog.DefaultConfig(), offlinetest.Target(t, fsys, dir)
	source.LogDir = filepath.Dir(dir)
	must.Succeed(t, checkpoint.WriteCleanShutdown(fsys, source.LogDir, 1))
	offsetsIn := func(dir string) (offsets []int64) {
		must.Succeed(t, inspect.Cat(fsys, offlinetest.Target(t, fsys, dir), cfg, inspect.CatOptions{},
			func(r inspect.Record) error { offsets = append(offsets, r.Offset); return nil }))
		return offsets
	}
	all := offsetsIn(dir)
	for i, start := range all {
		must.Succeed(t, checkpoint.WriteOffsets(fsys, filepath.Join(source.LogDir, checkpoint.LogStartOffsetFile),
			checkpoint.Offsets{source.TopicPartition(): start}))
		s := must.Value(inspect.Export(fsys, source, cfg, inspect.Range{}, "/out", time.UnixMilli(1000), nil))
		if got := offsetsIn(s.Dir); !slices.Equal(got, all[i:]) {
			t.Fatalf("the log starts at %d, and its export has the offsets %v", start, got)
		}
		must.Succeed(t, fsys.RemoveAll("/out"))
	}
}
