// Package copytopic implements "tidemark copy-topic", which writes the records of a topic to another cluster. Kafka's
// console tools cannot do that without losing timestamps, partitions and binary values. [Import] writes the records
// of any other source in the same way, and [Replay] a selection of records.
//
// Each partition is written in windows, which are runs of batches that are sent without waiting for each response. A
// checkpoint records how far a partition is known to be copied, and which records were sent after that. A later run
// looks for those in the target by their producer id and sequence numbers, so that it does not repeat them.
package copytopic

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/client/clusterlog"
	"tidemark/internal/human/shell"
	"tidemark/internal/kafka"
)

const help = `Copy-topic reads the records that a topic currently has, and writes them to a topic in another
cluster or with another name. With "tidemark serve --read-only" as the source, it restores a
deleted topic into a running cluster.

Records keep their partition, order, key, value, headers and timestamp. They get new offsets
and are written outside any transaction. Configs and consumer group offsets are not copied.
If compaction may have replaced records during the copy, the newer records are copied too.

Create the target topic first, with at least as many partitions. If its configs would delete
records that the source keeps, or replace or reject their timestamps, the command writes
nothing, and prints the command that fixes them. That needs DescribeConfigs on the target.

Records of aborted transactions are skipped. If a transaction is open, you must
pass --isolation: read_committed stops before the transaction, and read_uncommitted copies
everything, including aborted records.

Several partitions are copied at once. The copy stops at the first record that it cannot read
or write, and reports the progress of each partition.
After an error, a signal or a crash, run the same command again: it resumes
without duplicates or gaps. Until the copy is complete, its progress is stored in the target
cluster as the offsets of a group with the prefix ` + groupPrefix + `. This requires Read
permission on the group and the target topic. Without these permissions,
pass --checkpoint-file. If the target does not support idempotent producers, the command
warns that a retry may duplicate records.

If Kafka returns no records for the last local offsets until --timeout, the command confirms an
offset gap by the size of the log, which needs Describe permission on the source cluster. If
that fails, it reports the offsets as unconfirmed, copies the other partitions and keeps its
progress. This is an error unless the topic is compacted and its leader reports no size.

Each config file can also supply its address. The file in TIDEMARK_COMMAND_CONFIG describes the
default target. For an address on the command line, it is used only if it lists that address.

With --json, it prints one object of type "copy" per partition, even if the copy stops early.

Exit status: 0 if everything was copied, 1 on an error, 128 plus the signal number after a
signal.`

const (
	committed   = "read_committed"
	uncommitted = "read_uncommitted"
)

type options struct {
	from, fromConfig, to, toConfig string
	topic, as, isolation           string
	topicID, checkpointFile        string
	appends, json                  bool
	startOffsets                   map[string]int64 // by partition
	producerOffsets                []string
	newTimestamps, allowsDeletion  bool
	timeout                        time.Duration
}

// copier is one run of the command.
type copier struct {
	options
	writer
	source *topic
	logs   []clusterSource // by partition
	store  optionalStore
	// configsCommand starts a kafka-configs command for the target cluster.
	configsCommand shell.Command

	progressMu   sync.Mutex
	lastProgress time.Time
}

// Command returns "tidemark copy-topic".
func Command(env *cli.Env) *cobra.Command {
	var o options
	cmd := &cobra.Command{Use: "copy-topic", Short: "Copy the records of a topic to another cluster", Long: help,
		Example: "  tidemark copy-topic --from 127.0.0.1:9192 --bootstrap-server kafka1:9092 --topic orders",
		Args:    cobra.NoArgs, RunE: func(cmd *cobra.Command, _ []string) error { return o.run(cmd.Context(), env) }}
	f := cmd.Flags()
	f.StringVar(&o.from, "from", "", "`HOST:PORT` of a broker that has the records")
	f.StringVar(&o.fromConfig, "from-config", "", "`file` with settings for the client that reads")
	f.StringVar(&o.to, "bootstrap-server", "", "`HOST:PORT` of a broker of the cluster to write to")
	f.StringVar(&o.toConfig, "command-config", "", "`file` with settings for the client that writes")
	f.StringVar(&o.topic, "topic", "", "`name` of the topic to read")
	f.StringVar(&o.topicID, "topic-id", "", "fail unless the topic to read has this `ID`")
	f.StringVar(&o.as, "as", "", "`name` of the topic to write to (default: the same)")
	f.StringVar(&o.isolation, "isolation", "", committed+" or "+uncommitted)
	f.BoolVar(&o.appends, "append", false, "write to a topic that already has records")
	f.StringToInt64Var(&o.startOffsets, "start-offsets", nil,
		"skip the records of the source before these offsets, given as `PARTITION=OFFSET,...`")
	f.Lookup("start-offsets").DefValue = ""
	f.StringSliceVar(&o.producerOffsets, "producer-offsets", nil,
		"skip each producer's records before its offset, given as `PARTITION[:PRODUCER]=OFFSET,...`")
	f.BoolVar(&o.newTimestamps, "new-timestamps", false, "let a target with LogAppendTime replace the timestamps")
	f.BoolVar(&o.allowsDeletion, "allow-deletion", false, "let the target's retention or compaction delete copied records")
	f.StringVar(&o.checkpointFile, "checkpoint-file", "", "keep the progress in this `file`, not in the target cluster")
	f.DurationVar(&o.timeout, "timeout", time.Minute, "fail after this `duration` without progress")
	f.BoolVar(&o.json, "json", false, "print one JSON object per partition instead of text")
	_ = cmd.MarkFlagRequired("topic") // fails only for an unknown flag
	cmd.MarkFlagsOneRequired("from", "from-config")
	_ = cmd.RegisterFlagCompletionFunc("topic",
		func(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
			return o.sourceConnection().CompleteTopics(cmd.Context(), env, prefix)
		})
	return cmd
}

func (o options) loadSettings(env *cli.Env) (source, target cli.Properties, err error) {
	if source, err = o.sourceConnection().Load(env); errors.Is(err, cli.ErrNoAddress) {
		err = errors.New("specify the source with --from, or with bootstrap.servers in the file of --from-config")
	}
	if err == nil {
		target, err = o.targetConnection().Load(env)
	}
	return source, target, err
}

func (o options) sourceConnection() cli.Connection {
	return cli.Connection{Bootstrap: o.from, File: o.fromConfig, FileFlag: "--from-config", NoDefault: o.from == ""}
}

func (o options) targetConnection() cli.Connection {
	return cli.Connection{Bootstrap: o.to, File: o.toConfig}
}

func connect(env *cli.Env, settings cli.Properties) (*cli.Admin, error) {
	settings["client.id"] = settings.Get("client.id", "copy-topic")
	return cli.NewAdmin(env, settings)
}

func (o options) run(ctx context.Context, env *cli.Env) error {
	if o.isolation != "" && o.isolation != committed && o.isolation != uncommitted {
		return fmt.Errorf("--isolation %q is not valid: use %s or %s", o.isolation, committed, uncommitted)
	}
	if o.timeout <= 0 {
		return fmt.Errorf("--timeout %s is not valid: use a positive duration, such as 5m", o.timeout)
	}
	o.as = cmp.Or(o.as, o.topic)
	from, to, err := o.loadSettings(env)
	if err != nil {
		return err
	}
	reader, err := connect(env, from)
	if err != nil {
		return err
	}
	defer reader.Close()
	client, err := connect(env, to)
	if err != nil {
		return err
	}
	defer client.Close()
	o.targetConnection().Announce(env, to["bootstrap.servers"])
	o.from, o.to = from["bootstrap.servers"], to["bootstrap.servers"]
	c := &copier{options: o, lastProgress: env.Now(), store: optionalStore{env: env},
		source: &topic{admin: reader, name: o.topic, timeout: o.timeout, settings: from}}
	c.configsCommand = o.targetConnection().Command("kafka-configs", to)
	c.writer = writer{env: env, beforeWrite: c.store.save, afterWrite: c.reportProgress,
		target: &topic{admin: client, name: o.as, timeout: o.timeout, settings: to}}
	ctx, exitStatus := cli.Interruptible(ctx)
	complete := c.copyTopic(ctx)
	status := exitStatus(1)
	if !complete {
		return &cli.Exit{Code: status}
	}
	return nil
}

// copyTopic prints its own results and errors.
func (c *copier) copyTopic(ctx context.Context) (complete bool) {
	var reader *clusterlog.Cluster
	err := c.plan(ctx)
	if err == nil {
		reader, err = c.source.connectReader(ctx)
	}
	if err != nil {
		c.env.Advise("nothing was copied: %v", orInterrupted(ctx, err))
		return false
	}
	defer reader.Close()
	reader.OnTrailingGap = func(from, to int64, in kafka.TopicPartition) {
		c.env.Advise("%s: the log ends in an offset gap: %v hold no records", in, offsetRange{from, to})
	}
	for _, p := range c.partitions {
		c.logs = append(c.logs, c.source.open(reader, p.id, p.remaining()))
		p.log = c.logs[p.id]
	}
	if from, to := len(c.source.offsets), len(c.target.offsets); from < to {
		c.env.Advise("the source has only %d of the %d partitions of topic %s, so the others get no records", from, to, c.as)
	}
	c.newProducer = sync.OnceValues(func() (producer, error) { return c.target.newProducer(ctx) })
	failed, err := c.copyAll(c.maxBytes, func(p *partition) error { return c.copyAndSave(ctx, p) })
	if err == nil {
		failed, err = c.checkEnds(ctx)
	}
	for _, p := range c.partitions {
		c.report(p)
	}
	if len(c.producerOffsets) > 0 {
		c.env.Advise("each producer's records before its offset in --producer-offsets are skipped")
	}
	unconfirmed := slices.IndexFunc(c.partitions, func(p *partition) bool { return p.unconfirmed })
	copiedAll := err == nil && unconfirmed < 0
	nothingToResume := !c.mayHaveWritten() && ctx.Err() == nil
	if c.store.used && (copiedAll || nothingToResume) {
		if err := c.store.checkpoints.clear(ctx); err != nil {
			c.env.Advise("warning: the saved progress was not removed: %v", err)
		}
	}
	if err != nil {
		c.env.Advise("copy %s-%d: %v", c.topic, failed.id, orInterrupted(ctx, err))
		c.advise(failed, err)
		return false
	}
	return unconfirmed < 0 || c.acceptGaps(c.partitions[unconfirmed])
}

func (c *copier) copyAndSave(ctx context.Context, p *partition) error {
	end := int64(math.MaxInt64)
	if c.source.cluster == c.target.cluster && c.topic == c.as {
		end = p.end // the later records are the copies
	}
	if err := c.copyPartition(ctx, p, end); err != nil || p.Records == 0 {
		return err
	}
	return c.store.save(ctx, p.id, p.checkpoint)
}

// checkEnds notices if the target has lost records of a partition that was finished, as it can in a power loss.
func (c *copier) checkEnds(ctx context.Context) (failed *partition, _ error) {
	if err := c.target.findOffsets(ctx); err != nil {
		return c.partitions[0], fmt.Errorf("check the end offsets of the target: %w", err)
	}
	for _, p := range c.partitions {
		if lost := (offsetRange{c.target.offsets[p.id].end, p.TargetOffset}); !lost.empty() {
			return p, lostError(lost)
		}
	}
	return nil, nil
}

func orInterrupted(ctx context.Context, err error) error {
	if f := cli.ConnectFailure(ctx); f != nil {
		return f
	}
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	return err
}
