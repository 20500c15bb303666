package dumplog

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/layout"
	"tidemark/record"
)

// expect runs a command line and looks for want in its output, with all white space reduced to single spaces.
func expect(t *testing.T, line string, status int, want string) {
	t.Helper()
	var out strings.Builder
	got := Tool.Run(t.Context(), &cli.Env{Stdout: &out, Stderr: &out, Now: time.Now}, strings.Fields(line))
	if got != status || !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
		t.Errorf("%s: status %d, want %d and %q in:\n%s", line, got, status, want, &out)
	}
}

func TestDamagedSegment(t *testing.T) {
	b := record.NewBuilder(record.DefaultBuilderOptions())
	if err := b.Append(1000, []byte("k"), []byte("value"), nil); err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(t.TempDir(), layout.FileName(0, layout.Log))
	good := string(b.Bytes())
	for content, want := range map[string]string{
		good:             "key: k payload: value",
		good + good[:20]: "Found 20 invalid bytes at the end",
		strings.Replace(good, "value", "wrong", 1): "isvalid: false",
	} {
		if err := os.WriteFile(name, []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
		expect(t, "--print-data-log --files "+name, 0, want)
	}
}
