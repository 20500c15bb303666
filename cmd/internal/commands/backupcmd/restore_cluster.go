package backupcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/cmd/internal/commands/rescuerun"
	"tidemark/cmd/internal/commands/topicrestore"
	"tidemark/internal/config"
	"tidemark/internal/human"
	"tidemark/internal/human/printable"
	"tidemark/internal/kafka"
)

func (b *restoreFlags) addClusterFlags(o *options, c *cobra.Command) {
	f, r := c.Flags(), &b.cluster
	f.StringVar(&o.cluster.Bootstrap, "bootstrap-server", "", "restore into the cluster at `HOST:PORT` instead of DIR")
	f.StringVar(&o.cluster.File, "command-config", "", cli.ConfigFlagHelp)
	f.StringVar(&r.As, "as", "", "`NAME` of the topic in the running cluster (default: the same)")
	f.StringArrayVar(&r.Groups, "group", nil,
		"restore the offsets of this `GROUP`; repeatable (default: all of the topic, or none with --as)")
	f.BoolVar(&r.WithoutGroups, "without-groups", false, "restore no offsets into the running cluster")
	f.BoolVar(&r.OffsetsOnly, "offsets-only", false, "restore only the offsets of --group, for topics that still exist")
	f.StringVar(&r.CheckpointFile, "checkpoint-file", "", "keep the progress in this `FILE`, not in the running cluster")
	f.DurationVar(&r.Timeout, "timeout", time.Minute, "retry a request to the running cluster for this `DURATION`")
	cmdflags.NoFiles(c, "bootstrap-server", "as", "group", "timeout")
}

// intoCluster ignores the environment, so that a forgotten DIR cannot make the command change a cluster.
func (b *restoreFlags) intoCluster() bool {
	return b.changed("bootstrap-server") || b.changed("command-config")
}

// reject fails if one of the flags is given.
func (b *restoreFlags) reject(reason string, flags ...string) error {
	if i := slices.IndexFunc(flags, b.changed); i >= 0 {
		return fmt.Errorf("--%s %s", flags[i], reason)
	}
	return nil
}

// checkDestination rejects the flags that belong to the other kind of restore.
func (b *restoreFlags) checkDestination(c *cobra.Command, args []string) error {
	switch {
	case !b.intoCluster():
		return b.reject("needs --bootstrap-server instead of DIR", "as", "group", "without-groups", "offsets-only",
			"checkpoint-file", "timeout")
	case len(args) == 2:
		return errors.New("restore either into DIR, or into the cluster of --bootstrap-server or --command-config")
	}
	return cmp.Or(backupArgs(c, args), b.reject("applies only to a restore into DIR", "exclude-topic", "config", "node-id",
		"brokers", "controllers", "initial-controllers", "restore-time"))
}

func (b *restoreFlags) readClusterFlags(topics []string) error {
	r := &b.cluster
	r.Topic = strings.Join(topics, ",")
	switch {
	case r.Timeout <= 0:
		return errors.New("--timeout needs a positive duration, such as 2m")
	case strings.ContainsAny(r.Topic, ",*?["):
		return errors.New("--topic takes one name for a running cluster: run the command once for each topic")
	case r.OffsetsOnly && r.Groups == nil:
		return errors.New("--offsets-only needs --group")
	case r.OffsetsOnly:
		return b.reject("cannot be combined with --offsets-only", "as", "set", "without-groups", "checkpoint-file")
	case r.Topic == "":
		return errors.New("specify the topic with --topic, or pass --offsets-only with --group")
	case r.WithoutGroups && r.Groups != nil:
		return errors.New("pass either --group or --without-groups")
	case kafka.IsInternalTopic(r.Topic) || kafka.IsInternalTopic(r.As):
		return errors.New("an internal topic cannot be restored into a running cluster; --offsets-only restores offsets")
	}
	return config.CheckTopicName(cmp.Or(r.As, r.Topic))
}

func (b *restoreFlags) restoreIntoCluster(ctx context.Context, o *options) (err error) {
	r := &b.cluster
	o.WarnsInJSON, o.Env.BriefWarnings = true, true
	if r.Zone, err = o.Location(); err != nil {
		return err
	}
	if err := cmp.Or(b.readClusterFlags(o.topics), b.readPoint(o, r.Zone), b.readConfigs(o)); err != nil {
		return err
	}
	connection := cli.Connection{Bootstrap: o.cluster.Bootstrap, File: o.cluster.File}
	if r.Settings, err = connection.Load(o.Env); err != nil {
		return err
	}
	connection.Announce(o.Env, r.Settings["bootstrap.servers"])
	r.Env, r.From, r.Configs, r.Apply = o.Env, b.From, b.Configs, b.apply
	r.Connection = connection
	r.Point, r.TimeMs, r.Time = b.Point, b.TimeMs, b.time
	r.Report = func(v any) { o.printClusterRestore(v, r.Zone) }
	r.Progress = o.OffsetsProgress
	ctx, exitStatus := cli.Interruptible(ctx)
	summary, err := topicrestore.Run(ctx, *r)
	if status := exitStatus(0); err != nil && status != 0 {
		o.Env.Advise("interrupted: run the same command again to continue")
		return &cli.Exit{Code: status}
	}
	if err != nil {
		return err
	}
	return rescuerun.Finish(o.Console, summary, b.apply, "nothing remains to be restored", o.Emit)
}

func (o *options) printClusterRestore(v any, zone *time.Location) {
	if o.JSON {
		_ = o.Emit(v) // o.Stdout records write errors
		return
	}
	switch w := o.Env.Stdout; v := v.(type) {
	case topicrestore.Source:
		line := fmt.Sprintf("restore point %d of %s (%s ago)", v.Point, human.FormatTime(v.TimeMs, zone),
			human.FormatDuration(v.AgeMs))
		if v.Topic != "" {
			line += fmt.Sprintf(": topic %s, id %s, with %s", v.Topic, v.TopicID, numFmt.Count(v.Records, "committed record"))
		}
		fmt.Fprintln(w, line)
	case topicrestore.Action:
		verb := "would:"
		if v.Applied {
			verb = "done:"
		}
		fmt.Fprintln(w, verb, printable.Line(v.What))
		for _, x := range v.Offsets {
			saved := "none"
			if x.Saved >= 0 {
				saved = fmt.Sprint(x.Saved)
			}
			fmt.Fprintf(w, "  %s-%d: %d (in the backup: %s)\n", x.Topic, x.Partition, x.Offset, saved)
		}
	case topicrestore.GroupEffect:
		fmt.Fprintln(w, printable.Line(v.What))
	default:
		rescuerun.Print(o.Console, v)
	}
}
