package tiertest

import (
	"encoding/json"
	"errors"
	"path/filepath"

	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// BucketChecked returns nil if a log directory records that its broker has passed the comparison with the bucket.
func BucketChecked(fsys vfs.FS, dir string) error {
	text, err := vfs.ReadFile(fsys, filepath.Join(dir, layout.RemoteCheckedFile))
	if err != nil {
		return err
	}
	var marker struct {
		WrittenMs int64 `json:"writtenMs"`
	}
	if err := json.Unmarshal(text, &marker); err != nil {
		return err
	}
	if marker.WrittenMs == 0 {
		return errors.New("the check has not passed")
	}
	return nil
}
