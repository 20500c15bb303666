//go:build long

package cleaner_test

import (
	"testing"

	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/jobs/cleaner"
	"tidemark/test/harness/offlinetest"
	"tidemark/vfs"
)

func TestRepairPreservesCommittedState(t *testing.T) {
	cleaner.RepairRandomLogs(t, func(t *testing.T, fsys vfs.FS, dir string) {
		for _, f := range offlinetest.Verify(t, fsys, dir) {
			if f.Kind == verify.TxnEntryWrong || f.Kind == verify.TxnMissing || f.Kind == verify.SnapshotStale {
				t.Errorf("%s: %s", f.File, f.What)
			}
		}
	})
}
