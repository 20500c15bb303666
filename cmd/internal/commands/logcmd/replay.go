package logcmd

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/cmd/internal/commands/copytopic"
	"tidemark/internal/human/shell"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
)

const replayHelp = `Replay writes the selected records to the topic of --as, with their keys, values, headers and
timestamps, and in their order. Without --apply, it only counts them and checks the target.

The target is in the source cluster, unless you pass --target-server or --target-config. A
missing topic is created with configs that keep the records. An existing one may be in use; the
command refuses it if it would delete, alter or reject the records. If its partition count
differs, records are partitioned by key as Java's producer does.

Each record is written exactly once. After an error or a crash, run the same command again: it
continues with the times and end offsets of the first run. After a success, it writes nothing.
The progress is stored in the target cluster, in groups with the prefix ` + copytopic.ReplayGroupPrefix + `.
With --catch-up, it also writes the records that the source has received since, each once. To
write all records a second time, add --again, and then --again=3 or any other new name.

A partial selection is not written, unless you pass --fail-if-partial=false.

With --json, it prints an object of type "source" per partition, and one of type "replay".`

const replayExample = `  tidemark log replay --bootstrap-server kafka1:9092 --topic orders --from "2h ago" --as recent
  tidemark log replay --bootstrap-server kafka1:9092 --topic orders-dlq --as orders --catch-up --apply
  tidemark log replay /backup --topic orders --from yesterday --target-server staging:9092 --as orders`

// secondReplay is the name that --again has without a value.
const secondReplay = "2"

type replayFlags struct {
	selectionFlags
	copytopic.ReplayOptions
	as            string
	target        cli.Connection
	commitAborted bool
}

func replayCommand(o *options) *cobra.Command {
	flags := replayFlags{target: cli.Connection{FileFlag: "--target-config"}}
	c := &cobra.Command{
		Use: "replay --as TOPIC DIR...", Short: "Write the selected records to a topic, exactly once",
		Long: replayHelp, Example: replayExample,
		RunE: func(_ *cobra.Command, args []string) error { return o.replay(args, flags) },
	}
	f := c.Flags()
	f.StringVar(&flags.as, "as", "", "write to this `TOPIC`")
	f.BoolVar(&flags.Writes, "apply", false, "write the records; without this flag, only count them")
	f.StringVar(&flags.target.Bootstrap, "target-server", "", "write to the cluster at `HOST:PORT` (default: the source)")
	f.StringVar(&flags.target.File, "target-config", "", "`FILE` with the client settings for the target")
	f.BoolVar(&flags.CatchUp, "catch-up", false, "also write the records that have arrived since the last run")
	f.StringVar(&flags.Again, "again", "", "write the records once more for each new `NAME`")
	f.Lookup("again").NoOptDefVal = secondReplay
	f.BoolVar(&flags.Overwrite, "overwrite", false, "let old values replace newer ones in a compacted target")
	f.BoolVar(&flags.AllowDeletion, "allow-deletion", false, "let the target's retention or compaction delete the records")
	f.BoolVar(&flags.NewTimestamps, "new-timestamps", false, "let a target with LogAppendTime replace the timestamps")
	f.BoolVar(&flags.commitAborted, "commit-aborted", false,
		"with read_uncommitted, write aborted records as committed ones")
	f.DurationVar(&flags.Timeout, "timeout", time.Minute, "fail after this `DURATION` without progress in the target")
	o.addSelectionFlags(c, &flags.selectionFlags)
	cmdflags.NoFiles(c, "as", "target-server", "again", "timeout")
	c.Args = func(c *cobra.Command, args []string) error {
		name := slices.IndexFunc(args, func(arg string) bool {
			_, err := os.Stat(arg)
			return !strings.Contains(arg, "/") && (err != nil || o.readsCluster())
		})
		switch {
		case name >= 0 && flags.Again == secondReplay:
			return fmt.Errorf("unexpected argument %s: to name the replay, pass --again=%[1]s", shell.Quote(args[name]))
		case len(args) > 0 && o.readsCluster():
			return fmt.Errorf("%w; to replay from that path into a cluster, pass --target-server instead",
				o.checkSource(c, args))
		}
		return o.checkSource(c, args)
	}
	return c
}

func (f *replayFlags) checkReplay() error {
	switch {
	case f.as == "":
		return errors.New("specify the topic to write to with --as")
	case kafka.IsInternalTopic(f.as) || f.as == kafka.MetadataTopic:
		return fmt.Errorf("--as %s: only the brokers write to that topic", f.as)
	case f.Timeout <= 0:
		return fmt.Errorf("--timeout %s is not valid: use a positive duration, such as 5m", f.Timeout)
	case f.CatchUp && strings.EqualFold(strings.TrimPrefix(f.from, "time:"), inspect.Latest):
		return errors.New("--from latest would skip the newer records in every run of --catch-up: pass --from now instead")
	case !f.committed() && !f.commitAborted:
		return errors.New("--isolation read_uncommitted also selects the records of aborted and open transactions, which " +
			"every consumer of the target would see as committed: pass --commit-aborted if you want that")
	case f.committed() && f.commitAborted:
		return errors.New("--commit-aborted needs --isolation read_uncommitted")
	}
	return nil
}

// replayRun is one run of the subcommand.
type replayRun struct {
	*options
	flags  replayFlags
	writer *copytopic.Replay
	// surveyOmissions is the number of omissions that were known before the first write.
	surveyOmissions int
	// lossesReported is the number of failing omissions of the plan that this run has finished. They do not stop the next.
	lossesReported int
}

func (o *options) replay(args []string, flags replayFlags) error {
	if err := flags.checkReplay(); err != nil {
		return err
	}
	r := &replayRun{options: o, flags: flags}
	admin, err := r.connectTarget()
	if err != nil {
		return err
	}
	defer admin.Close()
	r.writer = copytopic.NewReplay(admin, flags.as, r.flags.ReplayOptions)
	defer r.writer.Close()
	return r.advise(r.run(args))
}

// connectTarget uses the settings of the source only for the source's own address.
func (r *replayRun) connectTarget() (_ *cli.Admin, err error) {
	connection := r.flags.target
	var settings cli.Properties
	if connection.Bootstrap == "" && connection.File == "" && r.readsCluster() {
		connection = cli.Connection{Bootstrap: r.cluster.Bootstrap, File: r.cluster.File}
		r.Env = r.Env.ForCluster() // the source and the target have the same login
		settings, err = r.cluster.Settings(r.Env)
	} else {
		settings, err = connection.Load(r.Env)
	}
	if errors.Is(err, cli.ErrNoAddress) {
		err = errors.New("specify the cluster to write to with --target-server, or with bootstrap.servers in the file " +
			"of --target-config")
	}
	if err != nil {
		return nil, err
	}
	settings = maps.Clone(settings)
	settings["client.id"] = settings.Get("client.id", "log-replay")
	r.flags.Env = r.Env.ForCluster()
	r.flags.Settings = settings
	r.flags.ConfigsCommand = connection.Command("kafka-configs", settings)
	admin, err := cli.NewAdmin(r.flags.Env, settings)
	if err != nil {
		return nil, cli.AsFailure(err).WithCauses()
	}
	return admin, nil
}

func (r *replayRun) run(args []string) error {
	// The plan is loaded first. An overlapping run can save one at any time, and its records would seem to be lost if
	// the partitions and offsets of the source were older.
	command, err := r.commandIdentity(args)
	if err != nil {
		return err
	}
	if err := r.writer.Open(r.ctx, command); err != nil {
		return err
	}
	in, err := r.openRecords(args)
	if err != nil {
		return err
	}
	in.targets = r.withoutCopies(in)
	if err := r.checkLeaders(in.targets); err != nil {
		return err
	}
	if in.targets, err = r.withoutTarget(in.targets); err != nil {
		return err
	}
	s, err := r.newSelection(args, in, r.flagsOfFirstRun())
	if err != nil {
		return err
	}
	described := r.describeSelection(s)
	if r.flags.CatchUp && r.writer.Status().Resumed {
		if done, err := r.carryOut(s, described, true); !done {
			return err
		}
		if err := r.writer.Advance(r.ctx); err != nil {
			return err
		}
	}
	_, err = r.carryOut(s, described, false)
	return err
}

// carryOut surveys, checks and writes one plan. If another one follows, it prints nothing about a finished plan.
func (r *replayRun) carryOut(s *selection, described copytopic.Selection, followed bool) (done bool, err error) {
	if err := r.writer.Survey(r.ctx, described); err != nil {
		return false, err
	}
	status := r.writer.Status()
	if followed && status.Earlier == status.Selected {
		return true, nil
	}
	r.printSources(s, status)
	r.omitEarlier(status)
	omitted := r.printOmitted()
	r.surveyOmissions = len(omitted)
	if r.live.incomplete || len(r.omitted.failing()) > r.lossesReported {
		if !r.live.incomplete { // otherwise the records may only be unreadable
			r.omitLost(status)
		}
		r.printRefusedAsPartial(status)
		return false, nil // the omissions set the exit status
	}
	if err := r.writer.Check(r.ctx); err != nil {
		return false, err
	}
	if r.flags.Writes {
		partial, heldBack := summarizeOmissions(omitted)
		err = r.writer.Write(r.ctx, partial, heldBack,
			func(n int64) (func(int64), func()) { return r.OffsetsProgress("replay", n) })
	}
	r.omitLost(r.writer.Status())
	r.omitDeleted(s)
	r.printResult(r.writer.Status(), err)
	r.lossesReported = len(r.omitted.failing())
	return err == nil, err
}

// summarizeOmissions leaves out the advice of an omission, because a repeated run cannot follow it.
func summarizeOmissions(all []target.Omission) (partial string, heldBack bool) {
	for _, x := range all {
		if x.Reason == target.OpenTransaction {
			heldBack = true
		} else if partial == "" {
			partial, _, _ = strings.Cut(x.What, "; ")
		}
	}
	return partial, heldBack
}

// newerOffsets does not count the replay's own output.
func (r *replayRun) newerOffsets(s copytopic.ReplayStatus) int64 {
	if r.flags.CatchUp {
		return 0
	}
	n := r.writer.NewerOffsets()
	id := r.writer.TargetID()
	isTarget := func(x copytopic.ReplaySource) bool { return x.Topic == r.flags.as && x.TopicID == id.String() }
	if slices.ContainsFunc(s.Sources, isTarget) {
		n -= s.Earlier
	}
	return max(n, 0)
}

// flagsOfFirstRun replaces the times with those that the first run has resolved.
func (r *replayRun) flagsOfFirstRun() selectionFlags {
	flags, saved := r.flags.selectionFlags, r.writer.Status()
	text := func(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z") }
	if saved.Resumed && !r.flags.CatchUp {
		fmt.Fprintln(r.Env.Stderr, "note: this command has run before, so it uses the times and end offsets of its first run")
	} else if saved.FromMs != nil || saved.ToMs != nil {
		fmt.Fprintln(r.Env.Stderr, "note: this command has run before, so it uses the times of its first run")
	}
	if saved.FromMs != nil {
		flags.from = text(*saved.FromMs)
	}
	if saved.ToMs != nil {
		flags.to = text(*saved.ToMs)
	}
	return flags
}

// omitEarlier reports the records that the first run could not select.
func (r *replayRun) omitEarlier(s copytopic.ReplayStatus) {
	if s.Partial != "" {
		r.omit(target.OmitPartitions(target.Gap, r.flags.as, nil, "the selection of the first run was partial: %s",
			s.Partial))
	}
	if s.HeldBack && !r.flags.CatchUp {
		r.omit(target.OmitPartitions(target.OpenTransaction, r.flags.as, nil, "the selection of the first run was "+
			"partial, because an open transaction held back records; to write those, add --catch-up"))
	}
}

// omitLost does not prevent a write, because waiting would only lose more records.
func (r *replayRun) omitLost(s copytopic.ReplayStatus) {
	if s.Lost > 0 {
		r.omit(target.OmitPartitions(target.Gap, r.flags.as, nil, "the source no longer has %s that the replay had "+
			"selected but not yet written; retention, compaction or DeleteRecords may have removed them",
			numFmt.Count(s.Lost, "record")))
	}
}

// omitDeleted reports the offsets that --catch-up has come too late for. Like omitLost, it does not prevent a write.
func (r *replayRun) omitDeleted(s *selection) {
	targets := s.targetsByName()
	n := r.writer.DeletedOffsets(func(name kafka.TopicPartition) int64 {
		t := targets[name]
		extent, _ := inspect.ReadExtent(s.FS, t, s.configOf(t)) // the survey has reported an unreadable log
		return extent.Start
	})
	if n > 0 {
		r.omit(target.OmitPartitions(target.Gap, r.flags.as, nil, "retention or DeleteRecords has removed %s that the "+
			"source received after the last run, and any selected records among them; catch up more often",
			numFmt.Count(n, "offset")))
	}
}

// againFlag returns the flag that starts the next replay.
func (r *replayRun) againFlag() string {
	if r.flags.Again == "" {
		return "--again"
	}
	if n, err := strconv.Atoi(r.flags.Again); err == nil {
		return fmt.Sprint("--again=", n+1)
	}
	return "--again=" + shell.Quote(r.flags.Again+"-2")
}

func (r *replayRun) advise(err error) error {
	switch {
	case errors.Is(err, copytopic.ErrOtherRun):
		return errors.New("another run of this replay has started meanwhile, so this one stops; to see whether the " +
			"replay is complete, run the command again when that one has ended")
	case errors.Is(err, copytopic.ErrNotExactlyOnce):
		return fmt.Errorf("%w\npass --as to choose another topic, or %s to write the whole selection, even if that "+
			"repeats records", err, r.againFlag())
	case errors.Is(err, kerr.TopicAuthorizationFailed), errors.Is(err, kerr.GroupAuthorizationFailed):
		return fmt.Errorf("%w\nthe replay needs Write, Read and DescribeConfigs on topic %s, Create if it is missing, and "+
			"Read on the groups with the prefix %s", err, r.flags.as, copytopic.ReplayGroupPrefix)
	}
	return err
}
