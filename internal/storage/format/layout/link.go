package layout

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
)

// BrokenLink explains err, which came from following the link at path.
func BrokenLink(path string, err error) error {
	return fmt.Errorf("%s is a broken symbolic link: %w", path, err)
}

// Stat is like fsys.Stat, but if path is a broken link, the error says so.
func Stat(fsys FS, path string) (fs.FileInfo, error) {
	info, err := fsys.Stat(path)
	if err == nil {
		return info, nil
	}
	clean := filepath.Clean(path)
	entries, _ := fsys.ReadDir(filepath.Dir(clean)) // if the listing fails, err is returned unchanged
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return e.Name() == filepath.Base(clean) && e.Type()&fs.ModeSymlink != 0
	}) {
		return nil, BrokenLink(path, err)
	}
	return nil, err
}
