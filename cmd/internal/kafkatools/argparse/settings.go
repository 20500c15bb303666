package argparse

import (
	"fmt"
	"strings"

	"tidemark/cmd/internal/cli"
)

// addDefaults applies [cli.ToolDefaults] if the options are those of a client. In kafka-cluster, --config is another
// name for --command-config.
func (r *reader) addDefaults(env *cli.Env) {
	if r.find(func(o Option) bool { return o.Name == "--command-config" }) == nil {
		return
	}
	given := map[string][]string{}
	for name := range r.values {
		given[strings.TrimPrefix(name, "--")] = r.values.All(name)
	}
	if names, found := given["config"]; found {
		given["command-config"] = names
	}
	for name, value := range cli.ToolDefaults(env, given) {
		r.values["--"+name] = value
	}
}

// Settings reads the file of --command-config, or of the deprecated option that it replaces.
func (v Values) Settings(env *cli.Env, deprecated string) (cli.Properties, error) {
	const current = "--command-config"
	switch {
	case v.Has(deprecated) && v.Has(current):
		return nil, cli.BadArgument("Options %s and %s are mutually exclusive.", deprecated, current)
	case v.Has(deprecated):
		fmt.Fprintf(env.Stdout, "Option %s has been deprecated and will be removed in a future version. Use %s instead.\n",
			deprecated, current)
		return env.ClientSettings(v[deprecated])
	case v.Has(current):
		return env.ClientSettings(v[current])
	}
	return cli.Properties{}, nil
}
