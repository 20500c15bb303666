package mount

import (
	"fmt"
	"path/filepath"

	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// maxPrefixSearch limits the directories that SuggestPrefix reads, because a mistaken path may hold a whole file
// system.
const maxPrefixSearch = 100

// SuggestPrefix adds advice to the error about a path if there are remote segments further down, as in a storage.root
// that is used with a key prefix.
func SuggestPrefix(fsys vfs.FS, path string, err error) error {
	dirs := []string{path}
	for i := 0; i < min(len(dirs), maxPrefixSearch); i++ {
		entries, _ := fsys.ReadDir(dirs[i]) // an unreadable directory gives no advice
		if layout.IsLogDir(entries) || layout.IsPartition(entries) {
			continue
		}
		if holdsTopics(fsys, dirs[i], entries) {
			return fmt.Errorf("%w; for the remote segments in %s, use the path with the key.prefix: %s", err, path, dirs[i])
		}
		for _, e := range entries {
			if e.IsDir() {
				dirs = append(dirs, filepath.Join(dirs[i], e.Name()))
			}
		}
	}
	return err
}
