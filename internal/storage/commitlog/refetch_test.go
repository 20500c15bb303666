package commitlog

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"testing"

	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/disk/filecache"
	"tidemark/internal/storage/index"
	"tidemark/record"
	"tidemark/test/golden"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// Kafka's log of transactions loses the end of its last segment after a clean shutdown, between two batches or inside
// one. The replica fetches the rest, and must then name the same aborted transactions as the whole log.
func TestReplicaRefetchesAbortedTransactions(t *testing.T) {
	const last = "00000000000000000241.log"
	c := golden.Load(t, "06-transactions-all-decided")
	content, err := os.ReadFile(filepath.Join(c.TreePath(t, golden.Dir0), last))
	must.Succeed(t, err)
	refetched := func(t *testing.T, keep, whole int) []index.AbortedTxn {
		fsys := vfs.NewMem()
		c.CopyTo(t, fsys, golden.Dir0, testDir)
		f, err := fsys.OpenFile(filepath.Join(testDir, last), os.O_RDWR, 0)
		must.Succeed(t, err)
		must.Succeed(t, f.Truncate(int64(keep)))
		must.Succeed(t, f.Close())
		l, err := Open(Options{FS: fsys, Dir: testDir, Topic: "t", Config: DefaultConfig(),
			Files: filecache.New(fsys, 16), Pages: index.NewCache(64 << 10), Kind: recovery.Replica,
			LastRun: recovery.LastRun{Clean: true}})
		must.Succeed(t, err)
		defer func() { must.Succeed(t, l.Abandon()) }()
		must.Succeed(t, l.Replicate(content[whole:], 0, 0))
		aborted, err := l.collectAborted(l.view.Load().segments, 0, l.EndOffset())
		must.Succeed(t, err)
		return aborted
	}
	want := refetched(t, len(content), len(content))
	if len(want) == 0 {
		t.Fatal("the log has no aborted transaction")
	}
	for pos := 0; pos < len(content); pos += record.Batch(content[pos:]).SizeBytes() {
		for _, keep := range []int{pos, pos + 20} {
			t.Run(fmt.Sprint(keep), func(t *testing.T) {
				if got := refetched(t, keep, pos); !reflect.DeepEqual(got, want) {
					t.Errorf("the aborted transactions are %v, want %v", got, want)
				}
			})
		}
	}
}
