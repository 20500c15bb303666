package target

import (
	"testing"

	"tidemark/internal/storage/format/checkpoint"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

func TestLoadedStartOffsetsNeedNoFurtherRead(t *testing.T) {
	const file = "/logs/" + checkpoint.LogStartOffsetFile
	fsys := vfs.NewMem()
	must.Succeed(t, fsys.MkdirAll("/logs", 0o755))
	must.Succeed(t, vfs.WriteFileAtomic(fsys, file, []byte("0\n2\nt 0 5\nt 1 6\n")))
	targets := []Target{{Dir: "/logs/t-0", LogDir: "/logs", Topic: "t"},
		{Dir: "/logs/t-1", LogDir: "/logs", Topic: "t", Partition: 1}}
	LoadStartOffsets(fsys, targets)
	must.Succeed(t, fsys.Remove(file))
	for i, at := range targets {
		if got := StartOffset(fsys, at); got != int64(5+i) {
			t.Errorf("%s starts at %d", at.Dir, got)
		}
	}
}
