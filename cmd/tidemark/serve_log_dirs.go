package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/broker"
	"tidemark/internal/config"
	"tidemark/internal/config/provider"
	"tidemark/internal/storage/format/checkpoint"
)

// A node formats a log directory that does not exist. After a mistake in log.dirs, it would therefore start a new, empty
// cluster at the address of the real one. The checks in this file apply only to such new directories.

// kafkaData is Kafka's default log directory. Many systems empty /tmp at boot.
var kafkaData = "/tmp/kafka-logs"

// defaultLogDir returns the log directory of a node that has none configured.
func (o serveOptions) defaultLogDir(props map[string]string) (string, error) {
	dir := defaultData
	switch metadata := props["metadata.log.dir"]; {
	case o.readOnly:
		return dir, nil
	case config.ControllerOnly(props) && metadata != "": // a dedicated controller needs no directory for partitions
		return metadata, nil
	case o.kafkaDefaults && props["process.roles"] != "": // checkFormatted requires that it is formatted
		return kafkaData, nil
	case (o.kafkaDefaults || config.BrokerOnly(props)) && mayBeFormatted(kafkaData):
		dir = kafkaData
	}
	for _, key := range slices.Sorted(maps.Keys(props)) {
		if !config.IsSetting(key) && strings.HasPrefix(config.Suggest(key)+"s", "log.dirs") && !mayBeFormatted(dir) {
			return "", fmt.Errorf("there is no broker config %q, so this node would start empty in %s: did you mean "+
				"log.dirs?", key, dir)
		}
	}
	return dir, nil
}

func mayBeFormatted(dir string) bool {
	return dir != "" && !isMissing(filepath.Join(dir, checkpoint.MetaPropertiesFile))
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// checkNewLogDirs refuses to create a log directory whose name is probably a mistake.
func checkNewLogDirs(o broker.Options) error {
	props, err := provider.Resolve(o.Properties, provider.LocalSystem())
	if err != nil || len(o.ReadOnly) > 0 {
		return nil //nolint:nilerr // the broker reports it
	}
	for _, dir := range append(config.LogDirs(props), config.Trim(props["metadata.log.dir"])) {
		mistake := cli.LogDirMistake(dir)
		if mistake == "" && strings.Contains(dir, "${") {
			mistake = "no provider in config.providers fills in the placeholder"
		}
		switch {
		case dir == "" || !isMissing(dir):
		case strings.Contains(dir, "="): // the name is not quoted, because the joined line may hold a secret
			return errors.New("a log directory does not exist, and its name contains an equals sign: if its line ends " +
				"with a backslash, remove that; if the name is right, create the directory first")
		case mistake != "":
			return fmt.Errorf("the log directory %q does not exist, and its name looks like a mistake: %s; if the name "+
				"is right, create the directory first", dir, mistake)
		}
	}
	return nil
}
