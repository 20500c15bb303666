package brokertest

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/must"
)

// DirWithoutSegments returns the log directory of a stopped node. Its partition orders-0 had the offsets 0 to 4, each
// in its own segment and with the key "k", until the .log files with the given base offsets were removed.
func DirWithoutSegments(t *testing.T, removed ...int64) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	b := Start(t, dir, nil)
	c := Client(t, b, kgo.ProducerBatchCompression(kgo.NoCompression()))
	must.Value(kadm.NewClient(c).CreateTopic(t.Context(), 1, 1, map[string]*string{"segment.bytes": new("1048576")},
		"orders"))
	for range 5 {
		r := &kgo.Record{Topic: "orders", Key: []byte("k"), Value: make([]byte, 600_000)}
		must.Succeed(t, c.ProduceSync(t.Context(), r).FirstErr())
	}
	Stop(t, b)
	for _, base := range removed {
		must.Succeed(t, os.Remove(filepath.Join(dir, "orders-0", layout.FileName(base, layout.Log))))
	}
	return dir
}
