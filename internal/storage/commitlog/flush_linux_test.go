package commitlog

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/record"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// The descriptor cache maps a file that it closes before its sync; see [vfs.HoldInode].
func TestFlushLeavesNoFileMapped(t *testing.T) {
	for _, syncAll := range []bool{false, true} {
		t.Run(fmt.Sprint("sync of the file system: ", syncAll), func(t *testing.T) {
			const descriptors = 4
			cache := filecache.New(vfs.OS(), descriptors)
			dir := must.Value(filepath.EvalSymlinks(t.TempDir())) // as the kernel shows it
			o := Options{FS: cache.FS(), Files: cache, Dir: dir, Topic: "t", TopicID: kafka.UUID{1}, Config: smallConfig()}
			o.Config.SegmentBytes, o.Config.SegmentIndexBytes = 1<<20, 4096
			if syncAll {
				o.SyncAll, o.SyncAllMinFiles = func() error { return nil }, 1
			}
			l := must.Value(Open(o))
			defer l.Close()
			l.Attach(Role{Leads: true})
			isMapped := func() bool {
				cache.Spare(descriptors)
				return strings.Contains(string(must.Value(os.ReadFile("/proc/self/maps"))), o.Dir)
			}
			for i := range 35 { // ten of these batches make a segment that has a summary
				batch := newBatch(record.None, -1, 0, []row{{ts: t0, value: strings.Repeat("x", 10<<10)}})
				must.Value(l.AppendAsLeader(batch, AppendOptions{}))
				if i%10 == 9 {
					must.Succeed(t, l.Roll())
				}
			}
			if !isMapped() {
				t.Error("no file is mapped before the flush")
			}
			must.Succeed(t, l.Flush())
			if isMapped() {
				t.Error("a file is still mapped after the flush")
			}
		})
	}
}
