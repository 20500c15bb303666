package upload_test

import (
	"bytes"
	"io"
	"path/filepath"
	"testing"

	"tidemark/internal/storage/commitlog/logview"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/jobs/keyindexer"
	"tidemark/internal/storage/tier/upload"
	"tidemark/test/harness/logtest"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

func next(t *testing.T, p *upload.Preparer, l *logtest.Log) *upload.Segment {
	return must.Value(p.Next(t.Context(), l, new(keyindexer.Indexer), 0, l.EndOffset()))
}

// The upload may be the only way to free the disk.
func TestFullDiskDoesNotPreventAnUpload(t *testing.T) {
	l := logtest.Open(t, nil)
	l.AddSegments(1)
	name := filepath.Join(l.Dir(), layout.FileName(0, layout.TimeIndex))
	want := must.Value(vfs.ReadFile(l.Disk, name))
	must.Succeed(t, l.Disk.FlipBit(name, 5, 0))
	l.Intercept = logtest.DiskFull
	u := next(t, new(upload.Preparer), l)
	defer u.Release()
	if got := must.Value(io.ReadAll(u.TimeIndex)); !bytes.Equal(got, want) {
		t.Errorf("time index %x, want %x", got, want)
	}
}

func TestCheckIsRepeatedAfterATruncation(t *testing.T) {
	l := logtest.Open(t, nil)
	l.AddSegments(1)
	var p upload.Preparer
	next(t, &p, l).Release()
	if must.Value(l.Snapshot(logview.None)).Segments[0].Shared() {
		t.Error("the segment is still referenced")
	}
	must.Succeed(t, l.TruncateTo(1))
	l.NowMs++
	l.AddSegments(1)
	u := next(t, &p, l)
	defer u.Release()
	want := must.Value(vfs.ReadFile(l.Disk, filepath.Join(l.Dir(), layout.FileName(0, layout.Log))))
	if got, err := io.ReadAll(u.Log); err != nil || !bytes.Equal(got, want) {
		t.Errorf("read %d of %d bytes: %v", len(got), len(want), err)
	}
}
