package main

import (
	"strings"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
)

// toolCommand lists a tool under the root command, for help and shell completion; run
// starts tools itself, past cobra, because their options are not cobra's.
func toolCommand(t cli.Tool) *cobra.Command {
	return &cobra.Command{
		Use:                t.Name,
		Short:              t.Short,
		DisableFlagParsing: true,
		Run:                func(*cobra.Command, []string) {},
		ValidArgsFunction: func(_ *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
			return completeOptions(t, prefix), cobra.ShellCompDirectiveDefault
		},
	}
}

// completeOptions lists the options of a tool that start with prefix, each with its
// description after a tab.
func completeOptions(t cli.Tool, prefix string) []string {
	if !strings.HasPrefix(prefix, "-") {
		return nil
	}
	var found []string
	for _, o := range t.Options().Options() {
		if strings.HasPrefix("--"+o.Name, prefix) {
			help, _, _ := strings.Cut(o.Help, "\n")
			found = append(found, "--"+o.Name+"\t"+help)
		}
	}
	return found
}
