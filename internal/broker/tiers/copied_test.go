package tiers

import (
	"os"
	"testing"
	"time"

	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/must"
	"tidemark/vfs"
)

func TestOnlyOwnDirectoriesIndicateACopy(t *testing.T) {
	shutdown := time.Unix(1_800_000_000, 0)
	for name, want := range map[string]bool{"lost+found": false, ".snapshot": false, "orders-0": true} {
		disk, meta := vfs.NewMem(), "/data/"+layout.MetaPropertiesFile
		must.Succeed(t, disk.MkdirAll("/data/"+name, 0o700), disk.Chtimes("/data/"+name, shutdown.Add(time.Hour)),
			must.Value(disk.OpenFile(meta, os.O_CREATE|os.O_WRONLY, 0o600)).Close(),
			disk.Chtimes(meta, shutdown.Add(-time.Hour)))
		if got := copiedSince(disk, "/data", shutdown); got != want {
			t.Errorf("%s changed after the shutdown: got %v, want %v", name, got, want)
		}
	}
}
