package recording

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"tidemark/test/harness/repo"
)

// maxPlainSize is the size above which a recording is compressed.
const maxPlainSize = 64 << 10

// header is the first line of a recording. Each further line is an entry.
type header struct {
	Kafka string `json:"kafka"`
}

type entryID struct {
	Test string `json:"test"`
	Key  string `json:"key"`
}

type entry struct {
	entryID
	Value json.RawMessage `json:"value"`
}

func (r *Recording) load() error {
	text, err := readRecording(r.path)
	if err != nil {
		return err
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	var h header
	if err := decoder.Decode(&h); err != nil {
		return err
	}
	if h.Kafka != r.version {
		return fmt.Errorf("it is from Kafka %s, and the test uses %s", h.Kafka, r.version)
	}
	r.unused = make(map[entryID][]json.RawMessage)
	for decoder.More() {
		var e entry
		if err := decoder.Decode(&e); err != nil {
			return err
		}
		r.unused[e.entryID] = append(r.unused[e.entryID], e.Value)
	}
	return nil
}

func (r *Recording) save() error {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	if err := encoder.Encode(header{Kafka: r.version}); err != nil {
		return err
	}
	// Sorting keeps the scheduling of parallel subtests out of the file.
	slices.SortStableFunc(r.recorded, func(a, b entry) int { return strings.Compare(a.Test, b.Test) })
	local := localNames()
	for _, e := range r.recorded {
		if name := local.FindString(e.Key + " " + string(e.Value)); name != "" {
			return fmt.Errorf("%q in %s contains %q, which is specific to this machine", e.Key, e.Test, name)
		}
		if err := encoder.Encode(e); err != nil {
			return err
		}
	}
	return writeRecording(r.path, text.Bytes())
}

// localNames matches the temporary directories of tests, the source tree, the home directory and the host name.
func localNames() *regexp.Regexp {
	patterns := []string{regexp.QuoteMeta(filepath.Join(os.TempDir(), "Test")), regexp.QuoteMeta(repo.Path(".") + "/")}
	if home, err := os.UserHomeDir(); err == nil && home != "/" {
		patterns = append(patterns, regexp.QuoteMeta(home+"/"))
	}
	// A short name such as "kafka" or "localhost" also occurs for other reasons.
	if host, err := os.Hostname(); err == nil && len(host) > len("localhost") {
		patterns = append(patterns, regexp.QuoteMeta(host))
	}
	return regexp.MustCompile(strings.Join(patterns, "|"))
}

// readRecording reads path or its compressed form.
func readRecording(path string) ([]byte, error) {
	compressed, err := os.ReadFile(path + ".gz")
	if errors.Is(err, fs.ErrNotExist) {
		return os.ReadFile(path)
	} else if err != nil {
		return nil, err
	}
	reader, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(reader)
}

// writeRecording atomically writes path or its compressed form, and removes the other one.
func writeRecording(path string, data []byte) error {
	obsolete := path + ".gz"
	if len(data) > maxPlainSize {
		var compressed bytes.Buffer
		writer := gzip.NewWriter(&compressed)
		_, err := writer.Write(data)
		if err := errors.Join(err, writer.Close()); err != nil {
			return err
		}
		path, obsolete, data = obsolete, path, compressed.Bytes()
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(path+".tmp", data, 0o644); err != nil {
		return err
	}
	if err := os.Rename(path+".tmp", path); err != nil {
		return err
	}
	return os.RemoveAll(obsolete)
}
