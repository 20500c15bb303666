package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"tidemark/internal/config"
	"tidemark/internal/java/properties"
)

// CheckServerFile warns about mistakes in a server.properties that a tool would otherwise ignore silently.
func CheckServerFile(env *Env, props map[string]string) {
	for _, remark := range LogDirWarnings(props) {
		env.Advise("%s", remark)
	}
	for _, key := range slices.Sorted(maps.Keys(props)) {
		if config.BrokerKeys().Lookup(key) != nil {
			continue
		}
		if meant := config.Suggest(key); meant != "" && meant != key {
			env.Advise("there is no broker config %q: did you mean %s?", key, meant)
		}
	}
}

var (
	shellName = LazyRegexp(`^~|\$\w|\$\{\w+\}|%\w+%`) // but not ${provider:…}
	driveName = LazyRegexp(`^[A-Za-z]:`)
)

// LogDirWarnings returns warnings for log directory names that are taken literally, as in Kafka, but are probably
// mistakes.
func LogDirWarnings(props map[string]string) (warnings []string) {
	for _, dir := range append(config.LogDirs(props), strings.TrimSpace(props["metadata.log.dir"])) {
		// A stray backslash may have joined the next line, which may hold a secret.
		if why := logDirMistake(dir); why != "" && !strings.Contains(dir, "=") {
			warnings = append(warnings, fmt.Sprintf("the log directory is literally named %s: %s", dir, why))
		}
	}
	return warnings
}

// logDirMistake returns why the name of a log directory is probably a mistake, or "".
func logDirMistake(dir string) string {
	switch {
	case shellName().MatchString(dir):
		return "~ and variables are not expanded; use an absolute path"
	case strings.Contains(dir, ";"):
		return "commas separate directories, not semicolons"
	case driveName().MatchString(dir):
		return "it looks like a Windows path; use a path on this machine"
	}
	return properties.Pitfall(dir)
}
