package argparse

import (
	"fmt"

	"tidemark/cmd/internal/cli"
)

// Settings reads the file of --command-config, or of the deprecated option that it replaces.
func (v Values) Settings(env *cli.Env, deprecated string) (cli.Properties, error) {
	const current = "--command-config"
	switch {
	case v.Has(deprecated) && v.Has(current):
		return nil, cli.BadArgument("Options %s and %s are mutually exclusive.", deprecated, current)
	case v.Has(deprecated):
		fmt.Fprintf(env.Stdout, "Option %s has been deprecated and will be removed in a future version. Use %s instead.\n",
			deprecated, current)
		return cli.LoadProperties(v[deprecated])
	case v.Has(current):
		return cli.LoadProperties(v[current])
	}
	return cli.Properties{}, nil
}
