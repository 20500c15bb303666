package dumplog

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"tidemark/cmd/internal/cli/clitest"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
)

func TestCorruptSegment(t *testing.T) {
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
		clitest.ExpectCombined(t, Tool, "--print-data-log --files "+name, 0, want)
	}
}

// tieredDir is relative, because the arguments are split at spaces, which the path of the checkout may have.
const tieredDir = "../../../../test/golden/tiered"

// remoteMetadataArgs dumps what Kafka has written to __remote_log_metadata.
func remoteMetadataArgs(t *testing.T) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(tieredDir, "data", "__remote_log_metadata-*", "*.log"))
	if err != nil {
		t.Fatal(err)
	}
	return "--remote-log-metadata-decoder --files " + strings.Join(files, ",")
}

func TestRemoteMetadata(t *testing.T) {
	clitest.Expect(t, Tool, remoteMetadataArgs(t), 0, "customMetadata=Optional.empty, state=DELETE_SEGMENT_FINISHED, ")
}
