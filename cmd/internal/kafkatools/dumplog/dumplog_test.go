package dumplog

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"tidemark/cmd/internal/cli/clitest"
	"tidemark/internal/storage/format/layout"
	"tidemark/record"
	"tidemark/test/harness/must"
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

func TestFindingAnEntryKeepsNoHeaders(t *testing.T) {
	const batches = 20_000
	var data []byte
	for offset := range int64(batches) {
		o := record.DefaultBuilderOptions()
		o.BaseOffset = offset
		b := record.NewBuilder(o)
		must.Succeed(t, b.Append(1000, nil, nil, nil))
		data = append(data, b.Bytes()...)
	}
	name, size := filepath.Join(t.TempDir(), layout.FileName(0, layout.Log)), int64(len(data)/batches)
	must.Succeed(t, os.WriteFile(name, data, 0o644))
	log := must.Value(openLog(name, name))
	defer log.close()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for from := int64(0); from < batches; from += 100 {
		if e, found, err := log.findFrom(from*size, from+50); !found || e.pos != (from+50)*size {
			t.Fatalf("offset %d: %+v, %v", from+50, e, err)
		}
	}
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 10*batches {
		t.Errorf("allocated %d bytes for %d batches", allocated, batches)
	}
}
