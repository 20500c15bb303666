package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/broker"
	"tidemark/internal/config"
	"tidemark/internal/storage/format/checkpoint"
)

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
	if mayBeFormatted(dir) {
		return dir, nil
	}
	return dir, checkNoLogDirWasMeant(props, dir)
}

var directoryKey = cli.LazyRegexp(`(?i)(logs?|data)[._-]?dir`)

// checkNoLogDirWasMeant keeps a node from starting a new, empty cluster in the default directory because of a mistake.
func checkNoLogDirWasMeant(props map[string]string, dir string) error {
	for _, key := range slices.Sorted(maps.Keys(props)) {
		meant := config.Suggest(key)
		switch {
		case key == "log.dirs" || key == "log.dir":
			return fmt.Errorf("%s is empty, so this node would start without data in %s: set it, or remove the line", key, dir)
		case !config.IsSetting(key) && (meant == "log.dirs" || meant == "log.dir" || directoryKey().MatchString(key)):
			return fmt.Errorf("there is no broker config %q, so this node would start without data in %s: did you mean "+
				"log.dirs?", key, dir)
		}
	}
	return nil
}

func mayBeFormatted(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, checkpoint.MetaPropertiesFile))
	return dir != "" && !errors.Is(err, fs.ErrNotExist)
}

// checkNewLogDirs is [cli.CheckNewLogDirs] for a node that may write. A test may choose any name, and has no cluster
// that a new one could hide.
func checkNewLogDirs(o broker.Options) error {
	if len(o.ReadOnly) > 0 || o.ForTests {
		return nil
	}
	return cli.CheckNewLogDirs(o.Properties)
}
