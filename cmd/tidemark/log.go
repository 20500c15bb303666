package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/logcmd"
)

func logCommand(env *cli.Env) *cobra.Command { return logcmd.Command(env) }

// exitStatus returns the status of the process. It prints err, unless the command has chosen a status itself.
func exitStatus(env *cli.Env, err error) int {
	var exit *cli.Exit
	switch {
	case err == nil:
		return 0
	case errors.As(err, &exit):
		return exit.Code
	}
	fmt.Fprintln(env.Stderr, "tidemark:", err)
	return 1
}
