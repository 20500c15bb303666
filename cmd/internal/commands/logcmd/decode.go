package logcmd

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/client/registryclient"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/schemas"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
)

const schemasDir = schemas.Topic + "-0"

// decodeFlags are shared by the selection and cut.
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
	switch {
	case !d.wanted() || len(in.targets) == 0:
		return nil, nil
	case d.schemas == "":
		return o.defaultSchemas(args, in)
	case registryclient.IsURL(d.schemas):
		settings, err := o.registrySettings()
		if err != nil {
			return nil, err
		}
		if o.cluster.File == "" {
			settings = registryclient.WithoutUnboundCredentials(o.Env, settings)
		}
		return o.schemasFromURL(d.schemas, settings)
	}
	if _, err := o.FS.Stat(d.schemas); err != nil && strings.Contains(d.schemas, ":") { // it may hold a password
		return nil, errors.New("--schemas: no such directory exists; a URL must start with http:// or https://")
	}
	return o.schemasFromTopic(d.schemas, args, in)
}

// defaultSchemas prefers the registry in the client settings. It falls back to the topic, because an application's
// config file may name a registry that only the application can reach.
func (o *options) defaultSchemas(args []string, in input) (*schemas.Registry, error) {
	settings, err := o.registrySettings()
	if err != nil {
		return nil, err
	}
	urls := strings.TrimSpace(settings[registryclient.URLKey])
	if urls == "" {
		registryclient.AdviseMissingURL(o.Env, settings)
		return o.schemasFromTopic("", args, in)
	}
	registry, urlErr := o.schemasFromURL(urls, settings)
	if urlErr == nil {
		return registry, nil
	}
	if registry, err = o.schemasFromTopic("", args, in); err != nil {
		return nil, fmt.Errorf("%s: %w", registryclient.URLKey, urlErr)
	}
	fmt.Fprintf(o.Env.Stderr, "warning: using the topic %s instead of %s: %v\n", schemas.Topic, registryclient.URLKey,
		urlErr)
	return registry, nil
}

func (o *options) registrySettings() (cli.Properties, error) {
	if o.readsCluster() {
		return o.cluster.Settings(o.Env)
	}
	return cli.Connection{File: o.cluster.File, NoDefault: true}.LoadForHTTPS(o.Env)
}

func (o *options) schemasFromURL(urls string, settings cli.Properties) (_ *schemas.Registry, err error) {
	if o.live.registry, err = registryclient.New(o.ctx, o.Env, urls, settings); err != nil {
		return nil, err
	}
	return schemas.Connect(o.live.registry.Get, o.warnOfSchemas)
}

// schemasFromTopic reads the topic or directory that source names, or the default one if it is empty.
func (o *options) schemasFromTopic(source string, args []string, in input) (*schemas.Registry, error) {
	if source != "" && !o.isClusterTopic(source) {
		if err := o.MountBackups([]string{source}); err != nil {
			return nil, err
		}
	}
	open := func() (t target.Target, cfg commitlog.Config, err error) {
		if t, err = o.openSchemas(source, args, in.targets); err == nil {
			cfg, _ = in.settings.Topic(t)
		}
		return t, cfg, err
	}
	return inspect.LoadSchemas(o.FS, open, o.warnOfSchemas)
}

func (o *options) warnOfSchemas(text string) { fmt.Fprintln(o.Env.Stderr, "warning:", text) }

func (o *options) isClusterTopic(source string) bool {
	return o.readsCluster() && !strings.Contains(source, "/")
}

func (o *options) openSchemas(source string, args []string, targets []target.Target) (t target.Target, err error) {
	if o.isClusterTopic(source) {
		if t, err = o.clusterSchemas(cmp.Or(source, schemas.Topic)); err != nil {
			return t, fmt.Errorf("read the schemas: %w", err)
		}
		return t, nil
	}
	if source != "" {
		args, targets = []string{source}, nil
	}
	partitionDir := cmp.Or(o.findSchemas(args, targets), source)
	if partitionDir == "" {
		return t, fmt.Errorf("--decode: there is no directory %s next to %s; if the schema registry's topic has "+
			"another name or is on another disk or broker, pass its directory as --schemas", schemasDir, targets[0].Dir)
	}
	found, err := target.Resolve(o.FS, []string{partitionDir})
	if err != nil {
		return t, fmt.Errorf("read the schemas: %w", err)
	}
	if len(found) != 1 {
		return t, fmt.Errorf("--schemas: %s has no %s; specify the registry topic's directory", partitionDir, schemasDir)
	}
	return found[0], nil
}

// findSchemas looks for the schema registry's partition next to the selected partitions, and then inside the paths.
func (o *options) findSchemas(paths []string, targets []target.Target) string {
	var dirs []string
	for _, t := range targets {
		dirs = append(dirs, filepath.Join(t.Dir, ".."))
	}
	for _, dir := range append(dirs, paths...) {
		partitionDir := filepath.Join(dir, schemasDir)
		if _, err := o.FS.Stat(partitionDir); err == nil {
			return partitionDir
		}
	}
	return ""
}
