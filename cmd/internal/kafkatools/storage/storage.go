// Package storage implements kafka-storage and kafka-features, which share Kafka's table of releases. Tidemark formats
// empty log directories by itself, but start scripts written for Kafka run kafka-storage first, and it lets them choose
// the cluster id, the features and the first users.
//
// A release is a level of the feature metadata.version, such as 4.0-IV3. It determines the default levels of the other
// features. A controller quorum is static if controller.quorum.voters lists its voters, and dynamic if the metadata log
// does.
package storage

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/kafkatools/argparse"
	"tidemark/internal/broker/listeners"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/config"
	"tidemark/internal/config/provider"
	"tidemark/internal/java/textfile"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/vfs"
)

// kafka-storage requires a log directory in the config file, because Kafka and Tidemark have different default
// directories. Against Kafka 3.9 and 4.0, --release-version leaves kraft.version unchanged, because those releases
// would record the new version without making the quorum dynamic.

// Tool is Kafka's StorageTool.
var Tool = cli.Tool{
	Name:    "kafka-storage",
	Short:   "Format log directories or show their identity",
	Run:     run,
	Options: parser.Options,
}

var configOption = argparse.Option{Name: "--config", Letter: "-c", Required: true, Help: "The server.properties file."}

var parser = argparse.Parser{
	Program: "kafka-storage",
	About:   "The Kafka storage tool.",
	Commands: []argparse.Command{
		{Name: "info", Help: "Show the cluster and node of the log directories.", Args: []argparse.Option{configOption}},
		{Name: "format", Help: "Prepare the log directories for their first use.", Args: []argparse.Option{
			configOption,
			{Name: "--cluster-id", Letter: "-t", Required: true, Help: "The id of the cluster."},
			{Name: "--add-scram", Letter: "-S", Repeated: true,
				Help: "Add a user to a new cluster, as in SCRAM-SHA-256=[name=alice,password=secret]."},
			{Name: "--ignore-formatted", Letter: "-g", Flag: true, Help: "Skip directories that are already formatted."},
			{Name: "--release-version", Letter: "-r", Help: "Start with the features of this Kafka release, such as 4.0."},
			{Name: "--feature", Letter: "-f", Repeated: true, Help: "Start a feature at this level: feature=level."},
			{Name: "--standalone", Letter: "-s", Flag: true, Exclusive: true,
				Help: "Make this node the only voter of a dynamic quorum."},
			{Name: "--no-initial-controllers", Letter: "-N", Flag: true, Exclusive: true,
				Help: "Prepare a controller that joins a dynamic quorum later."},
			{Name: "--initial-controllers", Letter: "-I", Exclusive: true,
				Help: "The voters of a dynamic quorum, as a list of id@host:port:directory."},
		}},
		versionMappingCommand("-r"),
		dependenciesCommand("-f"),
		{Name: "random-uuid", Help: "Print a new id for a cluster."},
	},
}

func versionMappingCommand(letter string) argparse.Command {
	return argparse.Command{Name: "version-mapping", Help: "Show the feature levels of a Kafka release.",
		Args: []argparse.Option{{Name: "--release-version", Letter: letter, Help: "The release, such as 4.0."}}}
}

func dependenciesCommand(letter string) argparse.Command {
	return argparse.Command{Name: "feature-dependencies", Help: "Show what a level of a feature requires.",
		Args: []argparse.Option{{Name: "--feature", Letter: letter, Required: true, Repeated: true,
			Help: "The level to look up: feature=level."}}}
}

// terseError is an error that Kafka prints without the name of an exception.
type terseError string

func (t terseError) Error() string { return string(t) }

func tersef(format string, args ...any) error { return terseError(fmt.Sprintf(format, args...)) }

func run(_ context.Context, env *cli.Env, args []string) int { return runWith(env, args, false) }

// RunKeepingID runs the tool, but lets format succeed without a change if the directories have another cluster id.
func RunKeepingID(env *cli.Env, args []string) int { return runWith(env, args, true) }

func runWith(env *cli.Env, args []string, keepID bool) int {
	args, err := expandFiles(args)
	if err != nil {
		fmt.Fprintln(env.Stderr, err)
		return 1
	}
	command, values, status := parser.Parse(env, args)
	if command == nil {
		return status
	}
	err = execute(env, command.Name, values)
	var failure *cli.Failure
	switch {
	case err == nil:
		return 0
	case keepID && errors.As(err, new(clusterIDError)):
		fmt.Fprintln(env.Stdout, "The log directories are already formatted and keep their id.")
		return 0
	case errors.As(err, new(*cli.Exit)):
	case errors.As(err, &failure):
		fmt.Fprint(env.Stderr, `Exception in thread "main" `, failure.Trace())
	default:
		fmt.Fprintln(env.Stderr, err)
	}
	return 1
}

func execute(env *cli.Env, command string, values argparse.Values) error {
	switch command {
	case "version-mapping":
		return printVersionMapping(env, values["--release-version"])
	case "feature-dependencies":
		return printDependencies(env, values.All("--feature"), parseDependent)
	case "random-uuid":
		id, err := controller.NewUUID(rand.Reader)
		if err == nil {
			fmt.Fprintln(env.Stdout, id)
		}
		return err
	}
	n, err := loadNode(env, values["--config"])
	if err != nil {
		return err
	}
	if command == "info" {
		return info(env, n.dirs)
	}
	return format(env, n, values)
}

// expandFiles replaces each @FILE with the lines of that file, which keeps passwords out of the list of processes.
func expandFiles(args []string) (expanded []string, err error) {
	for _, arg := range args {
		name, isFile := strings.CutPrefix(arg, "@")
		if !isFile {
			expanded = append(expanded, arg)
			continue
		}
		text, err := textfile.Read(name)
		if err != nil {
			return nil, tersef("kafka-storage: error: Could not read arguments from file '%s': %v", name,
				errors.Unwrap(err))
		}
		expanded = append(expanded, strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == '\r' })...)
	}
	return expanded, nil
}

// parseDependent is parseLevel with the errors of kafka-storage feature-dependencies.
func parseDependent(text string) (name string, level int16, err error) {
	name, level, err = parseLevel(text)
	before, after, found := strings.Cut(text, "=")
	switch f, known := metadata.FeatureNamed(name); {
	case !found:
		err = tersef("Invalid feature format: %s. Expected format: 'feature=version' (e.g. 'group.version=1')", text)
	case err != nil:
		err = tersef("Invalid version format: %s for feature %s", strings.TrimSpace(after), strings.TrimSpace(before))
	case known && checkLevel(f, level) != nil:
		err = tersef("Feature level %d is not supported for feature %s", level, name)
	}
	return name, level, err
}

// node is the configuration of the node that owns the directories.
type node struct {
	*config.Broker
	dirs       []string // log.dirs and metadata.log.dir, sorted
	advertised string   // advertised.listeners as given, because config.Broker omits controller listeners
	mechanisms []string // the SASL mechanisms in use
	providers  *provider.Set
}

// loadNode reads a server.properties file. Like serve, it fills in the keys that are obvious for a single node.
func loadNode(env *cli.Env, file string) (node, error) {
	props, err := cli.LoadProperties(file)
	if err != nil {
		return node{}, err
	}
	if _, err := provider.New(props, provider.LocalSystem()); err != nil {
		return node{}, cli.Fail(cli.ClassConfigException, "%s", err)
	}
	cli.CheckServerFile(env, props)
	if len(config.LogDirs(props)) == 0 { // Kafka and serve have different defaults, so either guess could be wrong
		return node{}, fmt.Errorf("%s does not specify a log directory: set log.dirs", file)
	}
	return newNode(props)
}

// newNode parses props, which must specify a log directory. It modifies props.
func newNode(props map[string]string) (node, error) {
	dirs := config.LogDirs(props)
	config.FillStandalone(props)
	if props["node.id"] == "" && props["broker.id"] == "" {
		props["node.id"] = "1"
		for _, dir := range dirs {
			if m, err := readMeta(dir, dirs); err == nil {
				props["node.id"] = strconv.Itoa(int(m.NodeID))
			}
		}
	}
	parsed, err := config.NewNode(props)
	if err != nil {
		return node{}, cli.Fail("org.apache.kafka.common.config.ConfigException", "%s", err)
	}
	providers, err := provider.New(props, provider.LocalSystem())
	if err != nil {
		return node{}, err
	}
	c := parsed.Broker()
	dirs = append(slices.Clone(c.LogDirs), c.MetadataLogDir)
	slices.Sort(dirs)
	return node{Broker: c, dirs: slices.Compact(dirs), advertised: props["advertised.listeners"],
		mechanisms: listeners.Mechanisms(parsed), providers: providers}, nil
}

func metaFile(dir string) string { return filepath.Join(dir, checkpoint.MetaPropertiesFile) }

func readMeta(dir string, all []string) (checkpoint.MetaProperties, error) {
	return checkpoint.ReadMetaProperties(vfs.OS(), metaFile(dir), all...)
}
