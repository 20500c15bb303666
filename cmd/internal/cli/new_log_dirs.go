package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"tidemark/internal/config"
	"tidemark/internal/config/provider"
)

// strayText matches what placeholders, comments, lists and URLs of other languages leave in a path.
var strayText = LazyRegexp(`[#$<>{}\[\]]|[ :]/`)

// CheckNewLogDirs refuses to create a log directory whose name is probably a mistake. The node would format it, and
// start a new, empty cluster at the address of the real one. Only the part of a path that does not exist is checked.
func CheckNewLogDirs(given map[string]string) error {
	props, err := provider.Resolve(given, provider.LocalSystem())
	if err != nil {
		return nil //nolint:nilerr // the caller reports it, as Kafka does
	}
	for _, dir := range append(config.LogDirs(props), config.Trim(props["metadata.log.dir"])) {
		missing := missingPart(dir)
		mistake := logDirMistake(missing)
		switch {
		case strings.Contains(missing, "="): // the name is not quoted, because the joined line may hold a secret
			return errors.New("a log directory does not exist, and its name contains an equals sign: if its line ends " +
				"with a backslash, remove that; if the name is right, create the directory first")
		case mistake != "":
		case strings.Contains(missing, "${"):
			mistake = "no provider in config.providers fills in the placeholder"
		case strayText().MatchString(missing):
			mistake = "write plain paths, separated by commas"
		default:
			continue
		}
		return fmt.Errorf("the log directory %q does not exist, and its name looks like a mistake: %s; if the name is "+
			"right, create the directory first", dir, mistake)
	}
	return nil
}

// missingPart returns what follows the longest prefix of a path that exists, or that cannot be examined.
func missingPart(path string) string {
	for prefix := path; ; {
		if _, err := os.Stat(prefix); prefix == "" || !errors.Is(err, fs.ErrNotExist) {
			return path[len(prefix):]
		}
		prefix, _ = filepath.Split(strings.TrimRight(prefix, "/"))
	}
}
