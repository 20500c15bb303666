package export_test

import (
	"testing"
	"time"

	"tidemark/internal/offline/export"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/storage/commitlog"
	"tidemark/test/golden"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
)

func TestExportsAreDurable(t *testing.T) {
	fsys, dir := offlinetest.Load(t, golden.Load(t, "11-legacy-mixed"), golden.Dir0)
	must.Succeed(t, fsys.MkdirAll("/out", 0o755))
	fsys.SyncAll()
	cfg, source := commitlog.DefaultConfig(), offlinetest.Target(t, fsys, dir)
	must.Value(export.Segments(fsys, source, cfg, inspect.CatOptions{}, "/out", time.UnixMilli(1000)))
	if paths := offlinetest.Unsynced(fsys); len(paths) > 0 {
		t.Errorf("not durable after an export of segments: %v", paths)
	}
	must.Value(export.Parquet(fsys, source, cfg, inspect.CatOptions{}, nil, "/out"))
	if paths := offlinetest.Unsynced(fsys); len(paths) > 0 {
		t.Errorf("not durable after an export to Parquet: %v", paths)
	}
}
