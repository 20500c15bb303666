package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
)

// rejectEmptyConnection keeps an unset shell variable, as in --bootstrap-server "$STAGING", from selecting the default
// cluster. It returns a PersistentPreRunE function.
func rejectEmptyConnection(env *cli.Env) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		takesDirs := strings.Contains(c.Use, "DIR")
		bootstrap, file := c.Flag("bootstrap-server"), c.Flag("command-config")
		if os.Getenv(cli.ConfigVariable) == "" || takesDirs && len(args) > 0 || bootstrap == nil || file == nil ||
			!bootstrap.Changed && !file.Changed || bootstrap.Value.String()+file.Value.String() != "" {
			return nil
		}
		err := fmt.Errorf("--bootstrap-server or --command-config is empty; omit both to use %s", cli.ConfigVariable)
		if takesDirs { // these commands reserve status 1 for findings
			env.Advise("%v", err)
			return &cli.Exit{Code: 2}
		}
		return err
	}
}
