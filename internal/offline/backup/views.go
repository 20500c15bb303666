package backup

import (
	"path/filepath"
	"slices"
	"strings"

	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/logdir"
	"tidemark/vfs"
)

// Enclosing returns the backups that paths name, directly or through a partition directory or file in their [View].
func Enclosing(fsys vfs.FS, paths []string) (roots []string) {
	for _, path := range paths {
		path = filepath.Clean(path)
		if _, _, isFile := layout.ParseFile(filepath.Base(path)); isFile {
			path = filepath.Dir(path)
		}
		if _, named := layout.PartitionDirAt(path); (named || isPattern(path)) && !logdir.IsBackupRoot(fsys, path) {
			path = filepath.Join(path, "..")
		}
		if !slices.Contains(roots, path) && logdir.IsBackupRoot(fsys, path) {
			roots = append(roots, path)
		}
	}
	return roots
}

// Views holds the views of the backups that one command reads.
type Views []*View

// Mount returns a file system that also has a view of each backup among paths.
func (vs *Views) Mount(fsys vfs.FS, paths []string, point int) (vfs.FS, error) {
	for _, root := range Enclosing(fsys, paths) {
		if slices.ContainsFunc(*vs, func(v *View) bool { return v.absolute(root) == v.Root }) {
			continue
		}
		v, err := Dir{fsys, root}.View(point)
		if err != nil {
			return nil, err
		}
		*vs, fsys = append(*vs, v), v
	}
	return fsys, nil
}

func isPattern(path string) bool { return strings.ContainsAny(filepath.Base(path), "*?[") }

// Expand replaces patterns such as /backup/orders-*, which a shell cannot match with the directories of a view.
func (vs Views) Expand(paths []string) (all []string) {
	for _, path := range paths {
		before := len(all)
		dir, pattern := filepath.Split(filepath.Clean(path))
		for _, v := range vs {
			if !isPattern(path) || v.absolute(dir) != v.Root {
				continue
			}
			for _, p := range v.Partitions {
				if matches, _ := filepath.Match(pattern, p.Name.String()); matches {
					all = append(all, dir+p.Name.String())
				}
			}
		}
		if len(all) == before {
			all = append(all, path)
		}
	}
	return all
}

// Partition returns the partition that one of the views shows in a directory, or nil.
func (vs Views) Partition(dir string) *ViewPartition {
	for _, v := range vs {
		if p := v.Partition(dir); p != nil {
			return p
		}
	}
	return nil
}
