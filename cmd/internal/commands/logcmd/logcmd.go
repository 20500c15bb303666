// Package logcmd implements "tidemark log", with one file for each subcommand. It parses flags and prints
// results; package inspect does the work.
//
// A target is one partition in a directory, a bucket or a running cluster. An omission is a partition or a range of
// offsets that was selected but that the result does not cover. A remote segment is mounted if it is presented as a
// local file, so that the same code reads both tiers.
//
// A history is one version of a partition's log. A bucket has several if replicas have diverged, for example after an
// unclean leader election.
package logcmd

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/cmd/internal/commands/dirargs"
	"tidemark/cmd/internal/output/console"
	"tidemark/internal/storage/tier/catalog"
)

// Memory use does not depend on the size of the files. A command needs up to 1 KiB per segment, plus
// tidemark.remote.cache.bytes for remote segments. With preallocate=true, the .log file of a running broker's active
// segment has an unused part. Commands read that part too, and stats counts it in the size.

const logHelp = `These commands work on the log directories of Kafka or Tidemark. A directory can belong to a
running or stopped broker, or be a copy, a snapshot, or what is left of a failed disk.

DIR is a partition directory (.../orders-0), a log directory (an entry of log.dirs, with all
its partitions), or individual files of a partition (.../00000000000000000000.log).

DIR can also be a backup, or BACKUP/orders-0. The commands read the latest copy of each
partition, including deleted topics, or the restore point that --point selects.

For tiered storage, the commands that read records also accept s3://BUCKET/PREFIX, or a
directory of such objects. Append /TOPIC or /TOPIC-PARTITION to narrow the selection. The
endpoint and keys come from --config or the AWS_ environment variables. Given a local
directory and a --config with the remote storage settings, they show both tiers as one log.

The commands find, cat, top, histogram, groups, export and replay can also read a running
Tidemark or Kafka cluster: pass --bootstrap-server instead of DIR.

DIR is changed only with --apply. Otherwise the commands only read it, take no lock, and are
safe to use while a broker is running.

With --json, each line of output is one JSON object with a field "type". Offsets, sizes and
timestamps are numbers (timestamps in ms since 1970, -1 for none). Later versions may add
fields but never rename them. Diagnostic messages go to standard error.

Topic configs (index.interval.bytes, retention.ms, …) and dynamic broker configs are read from
the metadata log in the log directory. Pass the broker's static settings with --config, and
override topic configs with --set. Otherwise Kafka's defaults apply.

A directory or bucket may hold only part of a topic. A command then lists the omitted
partitions and offsets on standard error and in JSON objects of type "omitted", and exits with 1.
A script that visits each broker in turn can pass --fail-if-partial=false.

Exit status: 0 success; 1 the result is partial, verify or diff found a problem, or a problem
remains after repair; 2 the command failed.`

const logExample = `  tidemark log ls /var/lib/kafka
  tidemark log find --time "2h ago" --topic orders /var/lib/kafka
  tidemark log verify /var/lib/kafka`

// nodeCommands work on an entire node, and report omitted data as warnings in their plan.
var nodeCommands = []string{"undelete", "adopt", "as-of", "restore"}

// maintenanceCommands work on the given files, so the partitions of other brokers are not missing from their results.
var maintenanceCommands = []string{"verify", "repair", "summarize", "index", "cache"}

// pointCommands are the subcommands that can read a restore point.
var pointCommands = []string{"ls", "find", "cat", "stats", "txns", "export", "report", "histogram", "top", "diff",
	"groups", "replay"}

// options holds the flags and streams that all subcommands share.
type options struct {
	*console.Console
	*dirargs.Resolver

	topics  cmdflags.Topics
	parts   partitionRanges
	config  cmdflags.Config
	history []string
	cluster clusterFlags

	ctx     context.Context // the running subcommand's context
	tiers   remoteMounts
	live    clusterConnection
	omitted omissions
}

func newOptions(env *cli.Env) *options {
	o := &options{Console: console.New(env), ctx: context.Background()}
	o.Resolver = dirargs.New(o.Console, &o.config)
	return o
}

// Command returns "tidemark log" with its subcommands. They print their own errors and return a [cli.Exit].
func Command(env *cli.Env) *cobra.Command { return logCommand(newOptions(env)) }

func logCommand(o *options) *cobra.Command {
	c := o.ParentCommand(&cobra.Command{
		Use:     "log COMMAND DIR...",
		Short:   "Search records in files or a running cluster, and verify and repair logs",
		Long:    logHelp,
		Example: logExample,
	})
	c.RunE = o.printingErrors(c.RunE)
	f := c.PersistentFlags()
	f.StringSliceVar((*[]string)(&o.topics), "topic", nil, "only topics with these `NAMES`; * and ? match as in a shell")
	f.Var(&o.parts, "partition", "only partitions with these `NUMBERS`, such as 0,3-5")
	f.StringArrayVar(&o.config.Set, "set", nil, "`KEY=VALUE`, a topic config that applies to all topics")
	_ = c.RegisterFlagCompletionFunc("topic", o.CompleteTopics)
	_ = c.RegisterFlagCompletionFunc("partition", o.CompletePartitions)
	_ = c.RegisterFlagCompletionFunc("set", cobra.NoFileCompletions)
	f.StringVar(&o.config.File, "config", "",
		"`FILE` with the broker's settings (server.properties): defaults for topics, and remote storage")
	f.StringSliceVar(&o.history, "history", nil,
		"`WHICH` history, if a bucket holds several: latest, longest, or the segment ids that ls prints")
	_ = c.RegisterFlagCompletionFunc("history", cobra.FixedCompletions([]string{catalog.Latest, catalog.Longest},
		cobra.ShellCompDirectiveNoFileComp))
	for _, add := range []func(*options) *cobra.Command{
		listCommand, findCommand, catCommand, verifyCommand, repairCommand, statsCommand, txnsCommand,
		exportCommand, cacheCommand, reportCommand, histogramCommand,
		topCommand, diffCommand, summarizeCommand, indexCommand,
		groupsCommand, replayCommand,
		undeleteCommand, adoptCommand, asOfCommand, cutCommand, restoreCommand,
	} {
		sub := add(o)
		if !slices.Contains(nodeCommands, sub.Name()) {
			sub.Flags().BoolVar(&o.omitted.fail, "fail-if-partial", true,
				"exit with 1 if selected partitions or offsets are omitted")
		}
		if slices.Contains(pointCommands, sub.Name()) {
			o.Point.AddTo(sub)
		}
		if !strings.Contains(sub.Long, console.ExitPrefix) {
			sub.Long += "\n\n" + console.ExitPrefix +
				" 0 success, 1 a partial result, 2 the command failed."
		}
		if sub.Args == nil {
			sub.Args = requireDirs
		}
		sub.Args, sub.RunE = o.printingErrors(sub.Args), o.printingErrors(sub.RunE)
		if sub.PreRunE != nil {
			sub.PreRunE = o.printingErrors(sub.PreRunE)
		}
		c.AddCommand(sub)
	}
	return c
}

func requireDirs(c *cobra.Command, args []string) error {
	if len(args) > 0 {
		return nil
	}
	return fmt.Errorf("specify a partition directory, a log directory or files: tidemark log %s", c.Use)
}

// printingErrors is like [console.Console.PrintingErrors]. It also checks the shared flags before the callback, and
// reports omissions and closes connections after it.
func (o *options) printingErrors(step func(*cobra.Command, []string) error) func(*cobra.Command, []string) error {
	return func(c *cobra.Command, args []string) error {
		c.SetContext(o.withLongRetries(c.Context()))
		o.ctx = c.Context()
		defer o.tiers.close()
		defer o.live.close()
		if err := catalog.Choice(o.history).Check(); err != nil {
			return o.Fail(fmt.Errorf("--history: %w", err))
		}
		o.topics.Trim()
		o.omitted.strict = o.omitted.fail && c.Flags().Changed("fail-if-partial")
		o.omitted.ownFilesOnly = slices.Contains(maintenanceCommands, c.Name()) && !o.omitted.strict
		err := step(c, args)
		partial := o.finishOmitted()
		return o.Fail(cmp.Or(err, partial))
	}
}
