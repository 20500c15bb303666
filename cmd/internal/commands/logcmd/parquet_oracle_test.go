//go:build oracle

package logcmd

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/record"
	"tidemark/test/golden"
)

// parquetReaders returns a Python that has pyarrow and DuckDB. It stays in the user's cache.
func parquetReaders(t *testing.T) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(cache, "tidemark", "parquet-readers")
	const install = `{ test -x "$0/bin/pip" || python3 -m venv "$0"; } &&
		"$0/bin/pip" install --quiet --no-deps --no-compile --disable-pip-version-check pyarrow==27.0.0 duckdb==2.0.1`
	for tries := 1; ; tries++ { // a registry may fail for a moment
		out, err := exec.Command("sh", "-c", install, dir).CombinedOutput()
		if err == nil {
			return filepath.Join(dir, "bin", "python")
		}
		if tries == 3 {
			t.Fatalf("install the readers: %v\n%s", err, out)
		}
	}
}

func TestParquetInOtherReaders(t *testing.T) {
	python := parquetReaders(t)
	large, records := t.TempDir()+"/large-7", numberedRecords(1000) // several pages and row groups
	headers := []record.RecordHeader{{Key: []byte{}}, {Key: []byte("a\xff"), Value: bytes.Repeat([]byte("h"), 9000)}}
	for i := range records {
		records[i].Value, records[i].Headers = bytes.Repeat(records[i].Value, 4000), headers[:i%3]
	}
	writeRecords(t, large, record.BuilderOptions{}, 10, records)
	byKafka := "--fail-if-partial=false" // one of these logs ends in an open transaction
	for _, name := range []string{"01-empty", "06-transactions", "07-compacted", "11-legacy-mixed", "12-shapes"} {
		byKafka += " " + golden.Load(t, name).TreePath(t, golden.Dir0)
	}
	for _, source := range []string{large, oddTimes(t), byKafka, "--decode " + registryDir(t)} {
		out := t.TempDir()
		expectLog(t, "export --format parquet -o "+out+" "+source, 0)
		files, _ := filepath.Glob(out + "/*")
		read := exec.Command(python, append([]string{"-I", "testdata/read_parquet.py"}, files...)...)
		read.Stdin = strings.NewReader(expectLog(t, "cat --json "+source, 0, `"offset"`))
		if text, err := read.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", source, err, text)
		}
	}
}
