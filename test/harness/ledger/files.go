package ledger

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/internal/offline/target"
	"tidemark/internal/offline/verify"
	"tidemark/internal/storage/format/layout"
	"tidemark/test/harness/must"
	"tidemark/test/harness/proc"
	"tidemark/vfs"
)

// VerifyFiles runs "tidemark log verify" on log directories. It tolerates the NAME.tmp file of a write that a kill
// interrupted, because such a file remains in directories that startup does not clean.
func VerifyFiles(t testing.TB, dirs ...string) {
	t.Helper()
	VerifyFilesExcept(t, nil, dirs...)
}

// VerifyFilesExcept is like [VerifyFiles], but expects some kinds of findings.
func VerifyFilesExcept(t testing.TB, expected []verify.Kind, dirs ...string) {
	t.Helper()
	expected = append(slices.Clip(expected), verify.FutureTime) // the tests choose their timestamps freely
	r := proc.Run(t, "", proc.Tidemark(t), append([]string{"log", "verify", "--json"}, dirs...)...)
	if r.Exit > 1 {
		t.Errorf("tidemark log verify: exit status %d\n%s", r.Exit, r.Stderr)
	}
	for line := range strings.Lines(r.Stdout) {
		var f verify.Finding
		if err := json.Unmarshal([]byte(line), &f); err != nil {
			t.Fatalf("tidemark log verify: %v in %s", err, line)
		}
		if f.Type == "finding" && !InterruptedWrite(f) && !slices.Contains(expected, f.Kind) {
			t.Errorf("tidemark log verify: %s", line)
		}
	}
}

// Findings verifies the log directories of any file system in this process. It omits each [InterruptedWrite].
func Findings(t testing.TB, fsys vfs.FS, dirs []string) (all []verify.Finding) {
	t.Helper()
	targets, err := target.Resolve(fsys, dirs)
	must.Succeed(t, err)
	// A replica that was reassigned away keeps its damage, because nothing repairs or reads it again.
	targets = slices.DeleteFunc(targets, func(dir target.Target) bool {
		return dir.State == layout.Stray || dir.State == layout.Deleted
	})
	settings, err := target.NewSettings(fsys, nil, nil)
	must.Succeed(t, err)
	settings.AddSearchDirs(dirs)
	_, err = verify.Run(t.Context(), fsys, targets, verify.Options{Settings: settings, LogDirs: dirs,
		NowMs: time.Now().UnixMilli(), Report: func(f verify.Finding) {
			if !InterruptedWrite(f) {
				all = append(all, f)
			}
		}})
	must.Succeed(t, err)
	return all
}

// InterruptedWrite reports whether a finding is only the temporary file of a write that a kill has interrupted.
func InterruptedWrite(f verify.Finding) bool {
	return f.Severity == verify.Note && f.Kind == verify.Leftover && strings.HasSuffix(f.File, ".tmp")
}
