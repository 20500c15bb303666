package container

import (
	"path"
	"slices"

	"tidemark/internal/config"
)

const (
	defaultData = "/var/lib/kafka/data" // the container runtime always mounts a volume here, if only an anonymous one
	// parentData is for a volume on the parent of defaultData, which the anonymous volume would otherwise cover.
	parentData  = "/var/lib/kafka/kafka-logs"
	bitnamiData = "/bitnami/kafka/data"
)

// fillDirectories chooses the log directory. A new node keeps its metadata log there too, because a separate directory
// may not be on a volume. metadata.log.dir is kept if it already holds data.
func (s *startConfig) fillDirectories(in input) {
	if dirs := config.LogDirs(s.properties); len(dirs) == 1 && path.Clean(dirs[0]) == defaultData && in.prefersParent() {
		const reason = "an anonymous volume covers that directory, so the data goes to " + parentData + " on your volume"
		s.ignore("log.dirs", reason)
		s.ignore("log.dir", reason)
		s.properties["log.dirs"] = parentData
	}
	if s.properties["log.dir"] == "" {
		dir := s.dataDirectory(in)
		if dir == defaultData && in.prefersParent() {
			dir = parentData
		}
		s.setDefault("log.dirs", dir)
	}
	dir := s.properties["metadata.log.dir"]
	if dir != "" && !slices.Contains(config.LogDirs(s.properties), dir) && !in.holdsData(dir) {
		s.ignore("metadata.log.dir", "the metadata log is kept in the first log directory")
	}
}

// dataDirectory prefers existing data to a mount, because compose files often mount a path that their image never used.
func (s *startConfig) dataDirectory(in input) string {
	used := in.usedDirectories()
	switch {
	case in.isMount("/bitnami") || in.isMount("/bitnami/kafka") || in.isMount(bitnamiData):
		return bitnamiData
	case len(used) > 0:
		return used[0]
	case in.isMount("/tmp/kraft-combined-logs"):
		return "/tmp/kraft-combined-logs"
	case in.isMount("/tmp/kafka-logs"):
		return "/tmp/kafka-logs"
	case in.isMount("/kafka") && s.properties["process.roles"] == "": // wurstmeister/kafka has no KRaft mode
		return "/kafka/kafka-logs"
	}
	return defaultData
}

// prefersParent reports whether the user's volume is on the parent of defaultData, and no data has to stay where it is.
func (in input) prefersParent() bool {
	parent := path.Dir(defaultData)
	covered := in.isMount(defaultData) && in.isMount(parent) && !slices.Contains(in.temporary, parent)
	return !in.holdsData(defaultData) && (covered || in.holdsData(parentData))
}

// checkDirectories warns if the data is not where the user probably expects it.
func (s *startConfig) checkDirectories(in input) {
	dirs := config.LogDirs(s.properties)
	for i, dir := range dirs {
		dirs[i] = path.Clean(dir)
	}
	for _, dir := range in.usedDirectories() {
		if !slices.Contains(dirs, dir) {
			s.warnings = append(s.warnings, dir+" holds data that the broker does not use; to use it, set "+
				s.variableFor("log.dirs"))
		}
	}
	if slices.Contains(dirs, defaultData) && in.isMount(defaultData) && in.isMount(path.Dir(defaultData)) &&
		slices.Contains(in.temporary, defaultData) && in.holdsData(defaultData) {
		s.warnings = append(s.warnings, "the data is in the anonymous volume on "+defaultData+", which is lost with the "+
			"container; to keep it, stop the broker and move it to "+parentData)
	}
}

// usedDirectories returns the directories that hold data, among the default log directories of the supported images.
func (in input) usedDirectories() []string {
	return slices.DeleteFunc([]string{bitnamiData, "/tmp/kraft-combined-logs", "/tmp/kafka-logs", "/kafka/kafka-logs",
		"/kafka/kafka-logs-" + in.variables["HOSTNAME"], defaultData, parentData},
		func(dir string) bool { return !in.holdsData(dir) })
}

func (in input) holdsData(dir string) bool { return in.exists(dir + "/meta.properties") }

func (in input) isMount(dir string) bool { return slices.Contains(in.mounts, dir) }
