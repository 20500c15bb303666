package main

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/output/logformat"
)

func TestJournalPriorities(t *testing.T) {
	command := func(args ...string) func(*cli.Env) {
		return func(env *cli.Env) { run(t.Context(), env, append([]string{"tidemark"}, args...)) }
	}
	eachLevel := func(format logformat.Format) func(*cli.Env) {
		return func(env *cli.Env) {
			logger := format.Logger(env.Stderr, everyLevel).With("node", 1).WithGroup("group")
			for _, level := range []slog.Level{slog.LevelDebug, slog.LevelInfo, slog.LevelWarn, slog.LevelError} {
				logger.Log(t.Context(), level, "two\nlines \u202e")
			}
		}
	}
	withAdvice := func(env *cli.Env) { exitStatus(env, explainStart(syscall.EROFS, true, nil)) }
	for _, c := range []struct {
		write   func(*cli.Env)
		journal bool
		want    string
	}{
		{eachLevel("text"), true, `<7>time.*\n<6>time.*\n<4>time.*\n<3>time.*\n`},
		{eachLevel("json"), true, `<7>{[^<]*}\n<6>{[^<]*}\n<4>{[^<]*}\n<3>{[^<]*}\n`},
		{eachLevel("text"), false, `(time.*\n){4}`},
		{withAdvice, true, `<3>tidemark: .*\n<3>.*ReadWritePaths=.*\n`},
		{withAdvice, false, `tidemark: [^<]*`},
		{command("serve", "--log-level", "loud"), true, `<3>tidemark: .*\n`},
		{command("serve", "--log-level", "loud", "--log-format", "json"), true, `<3>{.*}\n`},
		{command("kafka-server-start", "missing.properties"), true, `(<3>[^<\n]*\n){2,}`},
	} {
		out, err := os.Create(filepath.Join(t.TempDir(), "output"))
		if err != nil {
			t.Fatal(err)
		}
		defer out.Close()
		var stat syscall.Stat_t
		if err := syscall.Stat(out.Name(), &stat); err != nil {
			t.Fatal(err)
		}
		if !c.journal {
			stat.Ino++
		}
		t.Setenv("JOURNAL_STREAM", fmt.Sprintf("%d:%d", stat.Dev, stat.Ino))
		c.write(&cli.Env{Stdout: out, Stderr: out, Now: time.Now})
		if got, err := os.ReadFile(out.Name()); !regexp.MustCompile("^" + c.want + "$").Match(got) {
			t.Errorf("got %q and error %v, want %s", got, err, c.want)
		}
	}
}
