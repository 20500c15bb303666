package logcmd

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
)

// run executes a command line that starts with "log", "why" or "backup", and returns the exit status.
func run(t *testing.T, env *cli.Env, args []string) int {
	t.Helper()
	root := &cobra.Command{Use: "tidemark", SilenceUsage: true, SilenceErrors: true}
	root.AddCommand(Command(env), WhyCommand(env), BackupCommand(env))
	root.SetArgs(args)
	exit := new(cli.Exit)
	if err := root.ExecuteContext(t.Context()); err != nil && !errors.As(err, &exit) {
		t.Fatalf("%q: an error without an exit status: %v", args, err)
	}
	return exit.Code
}

func call(t *testing.T, args ...string) (stdout, stderr string, status int) {
	t.Helper()
	var out, errs strings.Builder
	status = run(t, &cli.Env{Stdout: &out, Stderr: &errs, Now: time.Now}, args)
	return out.String(), errs.String(), status
}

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
