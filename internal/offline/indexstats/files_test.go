package indexstats

import (
	"bytes"
	"os"
	"testing"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

func TestUsedBytesExcludesPadding(t *testing.T) {
	const width, preallocated = 12, 120_000
	entry := append([]byte{1}, make([]byte, width-1)...)
	for _, entries := range []int{0, 1, 341, 342, 1024, preallocated / width} {
		for _, sparse := range []bool{true, false} {
			name, data := path(t.TempDir(), 0, layout.TimeIndex), bytes.Repeat(entry, entries)
			if !sparse {
				data = append(data, make([]byte, preallocated-len(data))...)
			}
			must.Succeed(t, os.WriteFile(name, data, 0o644))
			must.Succeed(t, os.Truncate(name, preallocated))
			r := must.Value(rawlog.OpenIndex(vfs.OS(), name, width))
			r.Close()
			if used := must.Value(UsedBytes(vfs.OS(), name, true)); used != int64(entries*width) || used != r.Size-r.Padding {
				t.Errorf("%d entries, sparse %t: %d bytes used and %d of padding", entries, sparse, used, r.Padding)
			}
		}
	}
}
