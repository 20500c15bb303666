package main

import (
	"fmt"
	"log/slog"
	"maps"
	"math"
	"os"
	"slices"
	"strings"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/internal/config"
	"tidemark/internal/config/provider"
	"tidemark/internal/java/textfile"
	"tidemark/internal/offline/target"
	"tidemark/internal/security/secretfile"
	"tidemark/vfs"
)

// settings are the result of merging the options with the config file.
type settings struct {
	properties map[string]string
	warnings   []string       // warnings about the file
	lost       []config.Guard // the security settings of the listeners that --listen replaced
}

// maxWarnings limits the warnings about a config file that are logged individually.
const maxWarnings = 20

func (s settings) warn(logger *slog.Logger, file string) {
	for _, warning := range cli.LogDirWarnings(s.properties) {
		logger.Warn(warning)
	}
	for _, warning := range s.warnings[:min(len(s.warnings), maxWarnings)] {
		logger.Warn(warning, "file", file)
	}
	if more := len(s.warnings) - maxWarnings; more > 0 {
		logger.Warn("more lines in the config file are ignored or repeat a config", "file", file, "lines", more)
	}
}

// settings merges the sources of configs. Later ones override earlier ones: the file, --data and --listen, --set, and
// finally --join or --controller. The default directory and listener apply only if none is configured. The listener
// is Kafka's default for kafka-server-start and for a node that is only a broker.
func (o serveOptions) settings() (s settings, err error) {
	props := map[string]string{}
	if o.config != "" {
		text, err := textfile.ReadBytes(o.config)
		if err != nil {
			return s, err
		}
		if props, s.warnings, err = config.ParseProperties(text); err != nil {
			return s, fmt.Errorf("%s: %w", o.config, err)
		}
		if provider.HoldsSecrets(props) && secretfile.IsWorldReadable(o.config) {
			s.warnings = slices.Insert(s.warnings, 0, secretfile.Warning)
		}
	}
	set, err := cmdflags.ParseSet(o.set)
	if err != nil {
		return s, err
	}
	if _, overridden := set[config.RemoteRecoveryKey]; !overridden && !o.readOnly {
		if err := config.RejectStoredTakeover(props, "--set"); err != nil {
			return s, fmt.Errorf("%s: %w", o.config, err)
		}
	}
	if o.listen != "" || o.readOnly {
		props = resolveEarly(props, set)
	}
	merged := maps.Clone(props)
	maps.Copy(merged, set)
	listen := defaultListen
	if o.kafkaDefaults || !o.readOnly && config.BrokerOnly(merged) {
		listen = ":9092"
	}
	controllerOnly := !o.readOnly && config.ControllerOnly(merged)
	if o.data != "" {
		delete(props, "log.dir")
		props["log.dirs"] = o.data
	} else if len(config.LogDirs(merged)) == 0 {
		if props["log.dirs"], err = o.defaultLogDir(merged); err != nil {
			return s, err
		}
	}
	if o.listen != "" {
		_, port, ok := cli.HostPort("host" + o.listen) // the host may be empty
		if first, _, _ := strings.Cut(o.listen, ","); !ok || port > math.MaxUint16 || strings.Contains(first, "://") {
			return s, fmt.Errorf("--listen %s: specify HOST:PORT, such as %s", o.listen, defaultListen)
		}
		s.lost = config.ListenOn(props, o.listen)
	} else if props["listeners"] == "" && !controllerOnly {
		props["listeners"] = "PLAINTEXT://" + listen
	}
	maps.Copy(props, set)
	s.properties = props
	// Report ZooKeeper mode first. Such a file has other errors too, but fixing them would not help.
	if !o.readOnly && props["zookeeper.connect"] != "" && props["process.roles"] == "" {
		if err := target.RejectZooKeeperMode(vfs.OS(), config.LogDirs(props)); err != nil {
			return s, err
		}
	}
	return s, o.applyClusterFlags(props)
}

// resolveEarly resolves config provider placeholders for --listen and --read-only, which need the listeners or
// directories before the broker starts. The broker reports any error later.
func resolveEarly(props, set map[string]string) map[string]string {
	for key, text := range set {
		if strings.HasPrefix(key, provider.Key) {
			props[key] = text
		}
	}
	resolved, _ := provider.Resolve(props, provider.LocalSystem())
	for key, text := range props {
		// The broker resolves the result again, and would take ${…} in a provider's value for a placeholder.
		if strings.Contains(resolved[key], "${") {
			resolved[key] = text
		}
	}
	return resolved
}

// readOnlyDirs returns the configured directories. It includes metadata.log.dir, which holds the users and ACLs, only
// if that exists: a copy of the data may lack it.
func (s settings) readOnlyDirs() []string {
	dirs := config.LogDirs(s.properties)
	metadata := config.Trim(s.properties["metadata.log.dir"])
	if _, err := os.Stat(metadata); err == nil && !slices.Contains(dirs, metadata) {
		dirs = append(dirs, metadata)
	}
	return dirs
}
