package main

import (
	"strings"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
)

// toolCommand makes a tool appear in the help and in shell completion. It never runs: cobra cannot parse the options
// of Kafka's tools, so run starts them directly.
func toolCommand(env *cli.Env, t cli.Tool) *cobra.Command {
	return &cobra.Command{
		Use:                t.Name,
		Short:              t.Short,
		GroupID:            kafkaGroup,
		SuggestFor:         []string{strings.TrimPrefix(t.Name, "kafka-")},
		DisableFlagParsing: true,
		Run:                func(*cobra.Command, []string) {},
		ValidArgsFunction: func(c *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
			if len(args) > 0 && args[len(args)-1] == "--topic" {
				cluster := cli.Connection{Bootstrap: optionValue(args, "--bootstrap-server"),
					File: optionValue(args, "--command-config")}
				return cluster.CompleteTopics(c.Context(), env, prefix)
			}
			return completeOptions(t, prefix), cobra.ShellCompDirectiveDefault
		},
	}
}

// optionValue finds an option on an unfinished command line, which the tool's parser would reject.
func optionValue(args []string, name string) string {
	for i, arg := range args {
		if value, found := strings.CutPrefix(arg, name+"="); found {
			return value
		}
		if arg == name && i+1 < len(args) {
			return args[i+1]
		}
	}
	return ""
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
