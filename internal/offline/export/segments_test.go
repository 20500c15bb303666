package export_test

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"tidemark/internal/offline/export"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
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
		s := must.Value(export.Segments(fsys, source, cfg, inspect.CatOptions{}, "/out", time.UnixMilli(1000)))
		if got := offsetsIn(s.Dir); !slices.Equal(got, all[i:]) {
			t.Fatalf("the log starts at %d, and its export has the offsets %v", start, got)
		}
		must.Succeed(t, fsys.RemoveAll("/out"))
	}
}

// A compressed message of magic 0 or 1 stores only its last offset.
func TestExportBeginsWithTheFirstRecordOfAnOldMessage(t *testing.T) {
	fsys, dir := offlinetest.Load(t, golden.Load(t, "11-legacy-mixed"), golden.Dir0)
	cfg := commitlog.DefaultConfig()
	offsetsIn := func(dir string, r inspect.Range) (offsets []int64) {
		must.Succeed(t, inspect.Cat(fsys, offlinetest.Target(t, fsys, dir), cfg, inspect.CatOptions{Range: r},
			func(r inspect.Record) error { offsets = append(offsets, r.Offset); return nil }))
		return offsets
	}
	for _, from := range offsetsIn(dir, inspect.Range{}) {
		r := inspect.Range{FromOffset: &from, ToOffset: new(from + 3)}
		s, err := export.Segments(fsys, offlinetest.Target(t, fsys, dir), cfg, inspect.CatOptions{Range: r}, "/out",
			time.UnixMilli(1000))
		must.Succeed(t, err)
		if got, want := offsetsIn(s.Dir, r), offsetsIn(dir, r); !slices.Equal(got, want) || s.From > from {
			t.Errorf("the directory begins at %d and has the offsets %v, want %v", s.From, got, want)
		}
		if found := offlinetest.Verify(t, fsys, s.Dir); offlinetest.HasFinding(found, verify.OffsetOrder,
			layout.FileName(s.From, layout.Log)) {
			t.Errorf("from %d: %s", from, offlinetest.Texts(found))
		}
		must.Succeed(t, fsys.RemoveAll("/out"))
	}
}
