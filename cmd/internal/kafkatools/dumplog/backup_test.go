package dumplog

import (
	"os"
	"strings"
	"testing"

	"tidemark/cmd/internal/cli"
	"tidemark/test/harness/must"
)

func TestSegmentOfABackup(t *testing.T) {
	dir, segment := t.TempDir(), "/orders-0/00000000000000000000.log"
	for _, step := range [][2]string{{"/copies/2", "Log starting offset"}, {"", "is an earlier copy"}} {
		must.Succeed(t, os.MkdirAll(dir+step[0]+"/orders-0", 0o700), os.WriteFile(dir+step[0]+segment, nil, 0o600),
			os.WriteFile(dir+"/tidemark.backup", nil, 0o600))
		var out strings.Builder
		status := runDumpLog(t.Context(), &cli.Env{Stdout: &out, Stderr: &out}, []string{"--files", dir + segment})
		if status != 0 || !strings.Contains(out.String(), step[1]) {
			t.Errorf("got status %d and %q, want %q", status, out.String(), step[1])
		}
	}
}
