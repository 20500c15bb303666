package budget

import (
	"io"
	"math"
	"path"
	"strconv"
	"strings"

	"tidemark/internal/base/cgroups"
	"tidemark/vfs"
)

// cgroupMemoryLimit returns the lowest memory limit of the process's cgroup and its ancestors, or math.MaxInt64 if it
// finds none. The walk to the root also covers a container that sees the host's name for its cgroup, but has that
// cgroup mounted as the root. v2File selects one of the limits of cgroup v2.
func cgroupMemoryLimit(fsys vfs.FS, v2File string) int64 {
	lowest := int64(math.MaxInt64)
	v1, v2 := cgroups.Find(readKernelFile(fsys, "/proc/self/cgroup"), "memory")
	for _, c := range []struct{ mount, path, file string }{
		{"/sys/fs/cgroup/memory", v1, "memory.limit_in_bytes"}, {"/sys/fs/cgroup", v2, v2File},
	} {
		for dir := path.Join(c.mount, c.path); c.path != "" && strings.HasPrefix(dir, c.mount); dir = path.Dir(dir) {
			// Without a limit, v2 has "max" and v1 has a huge number.
			limit, err := strconv.ParseInt(readKernelFile(fsys, path.Join(dir, c.file)), 10, 64)
			if err == nil && limit > 0 {
				lowest = min(lowest, limit)
			}
		}
	}
	return lowest
}

// readKernelFile returns the trimmed text of a file, or "" if it cannot be read. vfs.ReadFile would return nothing,
// because the kernel reports the size of these files as 0.
func readKernelFile(fsys vfs.FS, name string) string {
	f, err := fsys.Open(name)
	if err != nil {
		return ""
	}
	defer f.Close()
	text, err := io.ReadAll(io.NewSectionReader(f, 0, math.MaxInt64))
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(text))
}
