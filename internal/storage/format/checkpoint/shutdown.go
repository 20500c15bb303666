package checkpoint

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"tidemark/vfs"
)

// UnknownBrokerEpoch means that no broker epoch was recorded.
const UnknownBrokerEpoch int64 = -1

// CleanShutdown describes the clean shutdown marker, .kafka_cleanshutdown. If the file exists, all logs of the
// directory were flushed, closed and checkpointed, whatever its content.
type CleanShutdown struct {
	Found       bool
	BrokerEpoch int64 // UnknownBrokerEpoch if the file cannot be parsed
}

// ReadCleanShutdown reads the clean shutdown marker and leaves it in place.
func ReadCleanShutdown(fsys vfs.FS, dir string) (CleanShutdown, error) {
	data, err := vfs.ReadFile(fsys, filepath.Join(dir, CleanShutdownFile))
	if errors.Is(err, fs.ErrNotExist) {
		return CleanShutdown{BrokerEpoch: UnknownBrokerEpoch}, nil
	}
	if err != nil {
		return CleanShutdown{}, fmt.Errorf("read clean shutdown marker: %w", err)
	}
	return CleanShutdown{Found: true, BrokerEpoch: parseCleanShutdown(data)}, nil
}

// TakeCleanShutdown reads the clean shutdown marker and durably removes it, so that the next startup notices a crash.
func TakeCleanShutdown(fsys vfs.FS, dir string) (CleanShutdown, error) {
	marker, err := ReadCleanShutdown(fsys, dir)
	if !marker.Found {
		return marker, err
	}
	if err := fsys.Remove(filepath.Join(dir, CleanShutdownFile)); err != nil {
		return CleanShutdown{}, fmt.Errorf("remove clean shutdown marker: %w", err)
	}
	if err := fsys.SyncDir(dir); err != nil {
		return CleanShutdown{}, fmt.Errorf("remove clean shutdown marker: %w", err)
	}
	return marker, nil
}

func parseCleanShutdown(data []byte) int64 {
	var content struct {
		Version     *int   `json:"version"`
		BrokerEpoch *int64 `json:"brokerEpoch"`
	}
	if json.Unmarshal(data, &content) != nil || content.Version == nil || content.BrokerEpoch == nil ||
		*content.Version != textVersion {
		return UnknownBrokerEpoch
	}
	return *content.BrokerEpoch
}

// WriteCleanShutdown durably writes the clean shutdown marker. It must be the last write of a shutdown, and must not
// follow a failed flush.
func WriteCleanShutdown(fsys vfs.FS, dir string, brokerEpoch int64) error {
	data := fmt.Sprintf(`{"version":%d,"brokerEpoch":%d}`, textVersion, brokerEpoch)
	if err := vfs.WriteFileAtomic(fsys, filepath.Join(dir, CleanShutdownFile), []byte(data)); err != nil {
		return fmt.Errorf("write clean shutdown marker: %w", err)
	}
	return nil
}
