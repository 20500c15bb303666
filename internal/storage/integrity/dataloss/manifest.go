package dataloss

import (
	"encoding/json"
	"errors"
	"io/fs"
	"path/filepath"

	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// Manifest lists the durable, inactive segments of a replica. A segment leaves it before compaction replaces it, so a
// listed segment that is missing or shorter shows a loss even where gaps in the offsets are normal.
type Manifest struct {
	// CompactedTo is an upper bound of the first dirty offset. If the cleaner's checkpoint is higher, a broker that does
	// not maintain the manifest has compacted the log.
	CompactedTo int64           `json:"compactedTo"`
	Sizes       map[int64]int64 `json:"sizes"` // of the .log files, by base offset
}

// ReadManifest returns the manifest of a partition directory. It is empty if the file is missing or malformed.
func ReadManifest(fsys vfs.FS, dir string) (m Manifest, err error) {
	text, err := vfs.ReadFile(fsys, filepath.Join(dir, layout.ManifestFile))
	if errors.Is(err, fs.ErrNotExist) || err == nil && json.Unmarshal(text, &m) != nil {
		return Manifest{}, nil
	}
	return m, err
}

// Write durably replaces the manifest of a partition directory.
func (m Manifest) Write(fsys vfs.FS, dir string) error {
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	return vfs.WriteFileAtomic(fsys, filepath.Join(dir, layout.ManifestFile), text)
}
