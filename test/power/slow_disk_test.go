//go:build linux && oracle

package power

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"tidemark/test/harness/blockdev"
	"tidemark/test/harness/eventually"
	"tidemark/test/harness/must"
)

// A disk that served one read at a time would hide the effect of parallel reads in the benchmarks.
func TestSlowDiskServesReadsInParallel(t *testing.T) {
	const files = 32
	disk := blockdev.NewSlow(t)
	name := func(i int) string { return filepath.Join(disk.Dir(), fmt.Sprint(i)) }
	for i := range files {
		must.Succeed(t, os.WriteFile(name(i), []byte("data"), 0o600))
	}
	disk.Remount(t)
	for i := range files {
		_, err := os.Stat(name(i))
		must.Succeed(t, err)
	}
	disk.SetDelay(3 * time.Second)
	var readers errgroup.Group
	for i := range files {
		readers.Go(func() error {
			_, err := os.ReadFile(name(i))
			return err
		})
	}
	eventually.True(t, "a pending read for each file", func() bool { return disk.Reads().Pending >= files })
	must.Succeed(t, readers.Wait())
}
