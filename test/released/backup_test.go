package released

import (
	"path/filepath"
	"strings"
	"testing"

	"tidemark/test/harness/proc"
)

func TestBackupOfReleaseRestores(t *testing.T) {
	t.Parallel()
	for _, archive := range ofReleases(t, "backup.tar.gz") {
		t.Run(filepath.Dir(archive), func(t *testing.T) { restoreBackup(t, archive) })
	}
}

// The counts are those that a read_committed consumer got from the source at each restore point.
func restoreBackup(t *testing.T, archive string) {
	t.Parallel()
	dir, tidemark := t.TempDir(), proc.Tidemark(t)
	mustRun(t, "tar", "-xzf", archive, "-C", dir)
	backup := filepath.Join(dir, "backup")
	wantText(t, mustRun(t, tidemark, "backup", "verify", "--json", backup), `"intactPoints":[1,2]`)
	for point, want := range map[string]int{"1": 1145, "2": 1196} {
		restored := filepath.Join(dir, point)
		mustRun(t, tidemark, "backup", "restore", "--apply", "--point", point, backup, restored)
		records := mustRun(t, tidemark, "log", "cat", "--json", "--isolation", "read_committed",
			"--topic", "orders,state,ledger,jobs,twice*", restored)
		if got := strings.Count(records, `"type":"record"`); got != want {
			t.Errorf("point %s has %d records, want %d", point, got, want)
		}
	}
}
