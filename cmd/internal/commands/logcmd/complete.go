package logcmd

import (
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/human/printable"
	"tidemark/internal/offline/target"
)

// completeTopics offers the topics in the directories that are already on the command line, or else those of
// the cluster.
func (o *options) completeTopics(c *cobra.Command, args []string, prefix string) ([]string,
	cobra.ShellCompDirective) {
	if len(args) == 0 {
		return cli.TopicCompletion(o.env)(c, args, prefix)
	}
	return o.complete(args, prefix, func(t target.Target) string { return t.Topic })
}

func (o *options) completePartitions(_ *cobra.Command, args []string, prefix string) ([]string,
	cobra.ShellCompDirective) {
	return o.complete(args, prefix, func(t target.Target) string { return strconv.Itoa(int(t.Partition)) })
}

// complete offers completions for the last element of a comma-separated list.
func (o *options) complete(args []string, prefix string, name func(target.Target) string) ([]string,
	cobra.ShellCompDirective) {
	targets, err := o.resolvePaths(args)
	if err != nil {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	before := prefix[:strings.LastIndexByte(prefix, ',')+1]
	var out []string
	for _, t := range targets {
		if text := before + printable.Line(name(t)); strings.HasPrefix(text, prefix) && !slices.Contains(out, text) {
			out = append(out, text)
		}
	}
	return out, cobra.ShellCompDirectiveNoFileComp
}

// noFiles stops the shell from offering file names for these flags.
func noFiles(c *cobra.Command, flags ...string) {
	for _, name := range flags {
		_ = c.RegisterFlagCompletionFunc(name, cobra.NoFileCompletions)
	}
}
