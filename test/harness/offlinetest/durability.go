package offlinetest

import (
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"

	"tidemark/test/harness/must"
	"tidemark/vfs"
)

// Unsynced returns the paths of the files and directories that a power loss could create, remove or change.
func Unsynced(disk *vfs.Mem) []string {
	now, after := map[string]string{}, map[string]string{}
	readTree(disk, "/", now)
	readTree(disk.CrashClone(rand.New(rand.NewPCG(1, 1)), 0), "/", after)
	all := maps.Clone(now)
	maps.Copy(all, after)
	maps.DeleteFunc(all, func(path, _ string) bool { return now[path] == after[path] })
	return slices.Sorted(maps.Keys(all))
}

func readTree(fsys vfs.FS, dir string, into map[string]string) {
	for _, e := range must.Value(fsys.ReadDir(dir)) {
		path := filepath.Join(dir, e.Name())
		if e.IsDir() {
			into[path] = "directory"
			readTree(fsys, path, into)
		} else {
			into[path] = "file " + string(must.Value(vfs.ReadFile(fsys, path)))
		}
	}
}
