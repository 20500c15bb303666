package producer

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tidemark/cmd/internal/cli"
)

func TestPerfStats(t *testing.T) {
	var out strings.Builder
	now := time.UnixMilli(1_000_000)
	s := newPerfStats(&out, func() time.Time { return now }, 2000, 5000, false)
	for i := range int64(2000) {
		now = now.Add(5 * time.Millisecond)
		s.record(i%100, 1024, now.UnixMilli())
	}
	s.printTotal()
	const want = "1000 records sent, 200.0 records/sec (0.20 MB/sec), 49.5 ms avg latency, 99.0 ms max latency.\n" +
		"1000 records sent, 200.0 records/sec (0.20 MB/sec), 49.5 ms avg latency, 99.0 ms max latency.\n" +
		"2000 records sent, 200.000000 records/sec (0.20 MB/sec), 49.50 ms avg latency, 99.00 ms max latency, 50 ms 50th, " +
		"95 ms 95th, 99 ms 99th, 99 ms 99.9th.\n"
	if out.String() != want {
		t.Errorf("got\n%swant\n%s", out.String(), want)
	}
}

// TestPayloads: the pieces are those of Java's Scanner.
func TestPayloads(t *testing.T) {
	for _, c := range []struct {
		text, delimiter string
		want            []string
	}{
		{"a\nb\n", `\n`, []string{"a", "b"}}, {"\na\n\nb", `\n`, []string{"a", "", "b"}}, {"a", ",", []string{"a"}},
		{"a, b,c", `,\s*`, []string{"a", "b", "c"}}, {"\n\n", `\n`, []string{""}},
	} {
		name := filepath.Join(t.TempDir(), "f")
		if err := os.WriteFile(name, []byte(c.text), 0o644); err != nil {
			t.Fatal(err)
		}
		all, err := readPayloads(&cli.Env{Stdout: new(bytes.Buffer)}, name, c.delimiter)
		var got []string
		for _, one := range all {
			got = append(got, string(one))
		}
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%q by %q: %q, %v; want %q", c.text, c.delimiter, got, err, c.want)
		}
	}
}
