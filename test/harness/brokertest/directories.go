package brokertest

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"tidemark/record"
	"tidemark/test/golden"
)

// TreeHash is a checksum over the names and bytes of all files below the directories; the empty .lock files are left
// out.
func TreeHash(t *testing.T, dirs ...string) string {
	t.Helper()
	h := sha256.New()
	for _, dir := range dirs {
		err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.Name() == ".lock" {
				return err
			}
			_, _ = fmt.Fprintf(h, "%s %v\n", path, d.IsDir())
			if d.IsDir() {
				return nil
			}
			data, err := os.ReadFile(path)
			_, _ = h.Write(data)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return fmt.Sprintf("%x", h.Sum(nil))
}

// UsedDirs makes a directory for each name that a broker has used, with a topic of four partitions.
func UsedDirs(t *testing.T, names ...string) []string {
	t.Helper()
	base := t.TempDir()
	dirs := make([]string, len(names))
	for i, name := range names {
		dirs[i] = filepath.Join(base, name)
	}
	b := Start(t, strings.Join(dirs, ","), nil)
	if _, err := kadm.NewClient(Client(t, b)).CreateTopic(t.Context(), 4, 1, nil, "a"); err != nil {
		t.Fatal(err)
	}
	Stop(t, b)
	return dirs
}

// WriteFile creates or replaces a file.
func WriteFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// KafkaDir copies a log directory that Kafka wrote. With strayed, it includes a partition that the metadata does not
// know.
func KafkaDir(t *testing.T, strayed bool) string {
	t.Helper()
	dir := golden.Load(t, "13-data").CopyDir(t, golden.Data)
	if strayed {
		ghost := filepath.Join(dir, "ghost-3")
		if err := os.CopyFS(ghost, os.DirFS(filepath.Join(dir, "t-a-0"))); err != nil {
			t.Fatal(err)
		}
		WriteFile(t, filepath.Join(ghost, "partition.metadata"), "version: 0\ntopic_id: AAAAAAAAAAAAAAAAAAAAZw")
	}
	return dir
}

// AppendMetadata appends a record to the metadata log of a cleanly closed log directory.
func AppendMetadata(t *testing.T, dir string, value []byte) {
	t.Helper()
	path := filepath.Join(dir, "__cluster_metadata-0", "00000000000000000000.log")
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	options := record.DefaultBuilderOptions()
	for rest := data; len(rest) > 0; {
		var h record.Header
		if h, _, rest, err = record.NextEntry(rest); err != nil {
			t.Fatal(err)
		}
		options.BaseOffset, options.LeaderEpoch = h.NextOffset(), h.LeaderEpoch
	}
	b := record.NewBuilder(options)
	if err := b.Append(time.Now().UnixMilli(), nil, value, nil); err != nil {
		t.Fatal(err)
	}
	WriteFile(t, path, string(append(data, b.Bytes()...)))
}
