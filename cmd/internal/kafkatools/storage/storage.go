// Package storage implements kafka-storage. Tidemark formats empty log directories by itself, but start scripts
// written for Kafka run this tool first, and it lets them choose the cluster id.
package storage

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/kafkatools/argparse"
	"tidemark/internal/broker"
	"tidemark/internal/checkpoint"
	"tidemark/internal/config"
	"tidemark/internal/controller"
	"tidemark/vfs"
)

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
			{Name: "--add-scram", Letter: "-S", Help: "Not built."},
			{Name: "--ignore-formatted", Letter: "-g", Flag: true, Help: "Skip directories that are already formatted."},
			{Name: "--release-version", Letter: "-r", Help: "Start with the features of this Kafka release, such as 4.0."},
			{Name: "--feature", Letter: "-f", Help: "Not built."},
			{Name: "--standalone", Letter: "-s", Flag: true, Exclusive: true,
				Help: "Make this node the only voter of a dynamic quorum."},
			{Name: "--no-initial-controllers", Letter: "-N", Flag: true, Exclusive: true, Help: "Not built."},
			{Name: "--initial-controllers", Letter: "-I", Exclusive: true, Help: "Not built."},
		}},
		{Name: "version-mapping", Unsupported: "format prints the features that it chooses"},
		{Name: "feature-dependencies", Unsupported: "features are chosen only by format --release-version"},
		{Name: "random-uuid", Help: "Print a new id for a cluster."},
	},
}

// terse is an error that Kafka prints without the name of an exception.
type terse string

func (t terse) Error() string { return string(t) }

func run(_ context.Context, env *cli.Env, args []string) int {
	command, values, status := parser.Parse(env, args)
	if command == nil {
		return status
	}
	err := execute(env, command.Name, values)
	var failure *cli.Failure
	switch {
	case err == nil:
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
	if command == "random-uuid" {
		id, err := controller.NewUUID(rand.Reader)
		if err == nil {
			fmt.Fprintln(env.Stdout, id)
		}
		return err
	}
	n, err := loadNode(values["--config"])
	if err != nil {
		return err
	}
	if command == "info" {
		return info(env, n.dirs)
	}
	return format(env, n, values)
}

// node is the configuration of the node that owns the directories.
type node struct {
	*config.Broker
	dirs       []string // log.dirs and metadata.log.dir, sorted
	advertised string   // advertised.listeners as given, because config.Broker omits the controller's
}

// loadNode reads a server.properties file. Like serve, it fills in the keys that are obvious for a single node.
func loadNode(file string) (node, error) {
	props, err := cli.LoadProperties(file)
	if err != nil {
		return node{}, err
	}
	dirs := broker.LogDirs(props)
	if len(dirs) == 0 { // Kafka and serve have different defaults, so either guess could be wrong
		return node{}, fmt.Errorf("%s does not name a log directory: set log.dirs", file)
	}
	config.FillStandalone(props)
	if props["node.id"] == "" && props["broker.id"] == "" {
		props["node.id"] = "1"
		for _, dir := range dirs {
			if m, err := readMeta(dir); err == nil {
				props["node.id"] = strconv.Itoa(int(m.NodeID))
			}
		}
	}
	parsed, err := config.NewNode(props)
	if err != nil {
		return node{}, cli.Fail("org.apache.kafka.common.config.ConfigException", "%s", err)
	}
	c := parsed.Broker()
	dirs = append(slices.Clone(c.LogDirs), c.MetadataLogDir)
	slices.Sort(dirs)
	return node{Broker: c, dirs: slices.Compact(dirs), advertised: props["advertised.listeners"]}, nil
}

func metaFile(dir string) string { return filepath.Join(dir, checkpoint.MetaPropertiesFile) }

func readMeta(dir string) (checkpoint.MetaProperties, error) {
	return checkpoint.ReadMetaProperties(vfs.OS(), metaFile(dir))
}
