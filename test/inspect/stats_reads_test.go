package inspect_test

import (
	"testing"
	"time"

	"tidemark/internal/offline/inspect"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

func TestStatisticsReadEachByteOnce(t *testing.T) {
	var log []byte
	for offset, size := range []int{10, 100 << 10, 3 << 20, 10} {
		o := record.DefaultBuilderOptions()
		o.BaseOffset = int64(offset)
		b := record.NewBuilder(o)
		must.Succeed(t, b.Append(1000, nil, make([]byte, size), nil))
		log = append(log, b.Bytes()...)
	}
	fsys := &offlinetest.LogReads{FS: vfs.NewMem()}
	must.Succeed(t, fsys.MkdirAll("/t-0", 0o755))
	must.Succeed(t, vfs.WriteFileAtomic(fsys, "/t-0/"+layout.FileName(0, layout.Log), log))
	settings := offlinetest.Settings(t, fsys, nil)
	s := must.Value(inspect.ComputeStatistics(fsys, offlinetest.Target(t, fsys, "/t-0"), settings, time.Time{}, nil))
	if read := fsys.Bytes.Load(); s.Records != 4 || read != int64(len(log)) {
		t.Errorf("found %d records by reading %d bytes of a log of %d", s.Records, read, len(log))
	}
}
