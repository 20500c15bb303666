package logcmd

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/registryclient"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/schemas"
	"tidemark/internal/offline/target"
)

const schemasDir = schemas.Topic + "-0"

// decodeFlags are shared by cat, export and cut.
type decodeFlags struct {
	decode  bool
	schemas string
}

func (d *decodeFlags) addTo(c *cobra.Command) {
	c.Flags().BoolVar(&d.decode, "decode", false, "decode Avro, Protobuf and JSON Schema in Confluent's wire format")
	c.Flags().StringVar(&d.schemas, "schemas", "",
		"decode with the schemas from this `SOURCE`: a registry's URL, or its topic or directory")
}

func (d *decodeFlags) wanted() bool { return d.decode || d.schemas != "" }

// loadSchemas returns nil if there is nothing to decode.
func (o *options) loadSchemas(d decodeFlags, args []string, in input) (*schemas.Registry, error) {
	if !d.wanted() || len(in.targets) == 0 {
		return nil, nil
	}
	if d.schemas != "" && !registryclient.IsURL(d.schemas) {
		if _, err := o.fs.Stat(d.schemas); err != nil && strings.Contains(d.schemas, ":") { // it may hold a password
			return nil, errors.New("--schemas: no such directory exists; a URL must start with http:// or https://")
		}
		return o.schemasFromTopic(d, args, in)
	}
	settings, err := o.registrySettings()
	if err != nil {
		return nil, err
	}
	urls := cmp.Or(d.schemas, strings.TrimSpace(settings[registryclient.URLKey]))
	if urls == "" {
		return o.schemasFromTopic(d, args, in)
	}
	registry, err := o.schemasFromURL(urls, settings)
	problem := err
	if err == nil && o.live.registry.HasOtherContexts() {
		problem = errors.New("the registry has several contexts; to select one, end its URL with /contexts/.NAME, " +
			"or pass the URL as --schemas for the default context")
	}
	// An application's config file may name a registry that only the application can reach. The topic has all contexts.
	if problem != nil && d.schemas == "" {
		if fromTopic, topicErr := o.schemasFromTopic(d, args, in); topicErr == nil {
			fmt.Fprintf(o.env.Stderr, "warning: using the topic %s instead of %s: %v\n", schemas.Topic, registryclient.URLKey,
				problem)
			return fromTopic, nil
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", registryclient.URLKey, err)
		}
	}
	if problem != nil && err == nil {
		fmt.Fprintln(o.env.Stderr, "warning: using only the default context of the schema registry; to select another, "+
			"end its URL with /contexts/.NAME")
	}
	return registry, err
}

func (o *options) registrySettings() (cli.Properties, error) {
	if o.readsCluster() {
		return o.clientSettings()
	}
	return cli.Connection{File: o.cluster.clientConfig, Scope: cli.NoDefault}.LoadForHTTPS(o.env)
}

func (o *options) schemasFromURL(urls string, settings cli.Properties) (_ *schemas.Registry, err error) {
	if o.live.registry, err = registryclient.New(o.ctx, o.env, urls, settings); err != nil {
		return nil, err
	}
	return schemas.Connect(o.live.registry.Get)
}

func (o *options) schemasFromTopic(d decodeFlags, args []string, in input) (*schemas.Registry, error) {
	if o.readsCluster() && !strings.Contains(d.schemas, "/") {
		t, err := o.clusterSchemas(cmp.Or(d.schemas, schemas.Topic))
		if err != nil {
			return nil, fmt.Errorf("read the schemas: %w", err)
		}
		return o.readSchemas(t, in)
	}
	partitionDir := d.schemas
	if partitionDir != "" {
		args, in.targets = []string{partitionDir}, nil
		if err := o.mountBackups(args); err != nil {
			return nil, err
		}
	}
	if found := o.findSchemas(args, in.targets); found != "" {
		partitionDir = found
	}
	if partitionDir == "" {
		return nil, fmt.Errorf("--decode: there is no directory %s next to %s; if the schema registry's topic has "+
			"another name or is on another disk or broker, pass its directory as --schemas", schemasDir, in.targets[0].Dir)
	}
	found, err := target.Resolve(o.fs, []string{partitionDir})
	if err != nil {
		return nil, fmt.Errorf("read the schemas: %w", err)
	}
	if len(found) != 1 {
		return nil, fmt.Errorf("--schemas: %s has no %s; specify the registry topic's directory", partitionDir, schemasDir)
	}
	return o.readSchemas(found[0], in)
}

func (o *options) readSchemas(t target.Target, in input) (*schemas.Registry, error) {
	cfg, _ := in.settings.Topic(t)
	return inspect.LoadSchemas(o.fs, t, cfg, func(text string) { fmt.Fprintln(o.env.Stderr, "warning:", text) })
}

// findSchemas looks for the schema registry's partition next to the selected partitions, and then inside the paths.
func (o *options) findSchemas(paths []string, targets []target.Target) string {
	var dirs []string
	for _, t := range targets {
		dirs = append(dirs, filepath.Join(t.Dir, ".."))
	}
	for _, dir := range append(dirs, paths...) {
		partitionDir := filepath.Join(dir, schemasDir)
		if _, err := o.fs.Stat(partitionDir); err == nil {
			return partitionDir
		}
	}
	return ""
}
