//go:build dist && linux

package dist

import (
	"os"
	"testing"
)

// TestBackupAndRestore follows the file-level backup of doc/guides/backup.md.
func TestBackupAndRestore(t *testing.T) {
	t.Parallel()
	binary := releasedBinary(t)
	// A snapshot of a running broker has the same files as a broker that was killed at that moment.
	for name, end := range map[string]func(broker, *testing.T){
		"stopped":  broker.stop,
		"snapshot": func(b broker, t *testing.T) { b.Kill(t) },
	} {
		t.Run(name, func(t *testing.T) {
			dir, backup := t.TempDir(), t.TempDir()+"/backup.tar.gz"
			b := serve(t, binary, dir)
			b.round(t, 0)
			end(b, t)
			run(t, "tar", "--sparse", "-czf", backup, "-C", dir, ".")
			check(t, os.RemoveAll(dir))

			restored := untar(t, backup)
			run(t, binary, "log", "verify", "--fail-on", "error", restored)
			b = serve(t, binary, restored, "--read-only")
			b.consume(t, "--partition 0", 0, 1)
			b.stop(t)
			run(t, "tar", "--compare", "-f", backup, "-C", restored)

			b = serve(t, binary, restored)
			b.round(t, 1)
			b.stop(t)

			incomplete := untar(t, backup)
			check(t, os.RemoveAll(incomplete+"/orders-0"))
			contains(t, place{}.fail(t, binary, "log", "verify", "--fail-on", "error", incomplete), "FAILED")
		})
	}
}
