package layout

import (
	"fmt"
	"strings"
)

const unfinishedPrefix = "unfinished_copy_of_tidemark_log_"

// UnfinishedMarker returns the name of the directory that marks a log directory as incomplete while a command, such as
// "as-of", writes it. Kafka refuses to start if it finds a directory that is not named like a partition.
func UnfinishedMarker(command string) string {
	return unfinishedPrefix + strings.ReplaceAll(command, "-", "_")
}

// CheckFinished returns an error if name, an entry of the log directory dir, is an [UnfinishedMarker].
func CheckFinished(dir, name string) error {
	suffix, found := strings.CutPrefix(name, unfinishedPrefix)
	if !found {
		return nil
	}
	command := "log " + strings.ReplaceAll(suffix, "_", "-")
	if suffix == "backup" {
		command = "backup restore"
	}
	return fmt.Errorf("%s is the unfinished result of tidemark %s: run that command again, unless it is still running",
		dir, command)
}
