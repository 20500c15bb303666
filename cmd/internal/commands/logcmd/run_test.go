package logcmd

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/cmd/internal/cli/clitest"
	"tidemark/cmd/internal/commands/backupcmd"
	"tidemark/cmd/internal/commands/whycmd"
)

// Some tests check that "why" and "backup" agree with "log" about the same directory.
var (
	commands       = clitest.Commands{Command, whycmd.Command, backupcmd.Command}
	run            = commands.Run
	call           = commands.Call
	expectOnBackup = commands.Expect
)

func mustWrite(t *testing.T, name string, data []byte) {
	t.Helper()
	if err := os.WriteFile(name, data, 0o644); err != nil {
		t.Fatal(err)
	}
}

func callLog(t *testing.T, command string, paths ...string) (stdout, stderr string, status int) {
	t.Helper()
	return call(t, slices.Concat([]string{"log"}, strings.Fields(command), paths)...)
}

// mayBePartial is for the tests of a source that lacks something, such as a bucket or a log with an open transaction.
const mayBePartial = " --fail-if-partial=false"

func init() { transactionWait = 20 * time.Millisecond }
