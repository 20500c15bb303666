package backupcmd

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/cmd/internal/commands/backuprun"
	"tidemark/cmd/internal/commands/rescuerun"
	"tidemark/internal/human"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/backup"
	"tidemark/internal/offline/rescue"
)

const createHelp = `Create copies the records that BACKUP does not have yet, and adds a restore point. It is an
ordinary client, and changes nothing in the cluster. Run it near the brokers: the more
transactions end per second, the faster their responses have to be.

The user needs Read and DescribeConfigs on the topics, including Kafka's internal ones,
Describe and DescribeConfigs on the cluster, and DescribeConfigs on groups. No request returns
SCRAM credentials, so --metadata-dir reads them from the metadata log of any running node.

A run that fails or is interrupted damages no restore point, and the next run continues with
what it has copied. A topic that still cannot be backed up after --timeout, for example because
a partition is offline, is omitted from the point. The last complete point never expires.

A restored directory needs Tidemark, or Kafka 4.3 or later, whatever the source's version.

With --json, it prints objects of type "warning", and one of type "summary" for a new point.

Exit status: 0 a complete restore point was added; 1 it was added, but it omits something or
an earlier one is damaged; 2 no point was added, or the expired ones could not be removed.`

// createSummary is the JSON result of backup create.
type createSummary struct {
	Type         string `json:"type"` // "summary"
	Point        int    `json:"point"`
	TimeMs       int64  `json:"timeMs"`
	Topics       int    `json:"topics"`
	Partitions   int    `json:"partitions"`
	FetchedBytes int64  `json:"fetchedBytes"`
	Passes       int    `json:"passes"`
	Expired      int    `json:"expired"`
	Left         int    `json:"left"` // number of warnings with Left set
}

func createCommand(o *options) *cobra.Command {
	b := backuprun.Options{Env: o.Env}
	c := &cobra.Command{Use: "create BACKUP", Short: "Copy the new records of a running cluster, and add a restore point",
		Long: createHelp, Args: backupArgs,
		Example: "  tidemark backup create --bootstrap-server kafka1:9092 --keep 720h /backup"}
	f := c.Flags()
	f.StringVar(&o.cluster.Bootstrap, "bootstrap-server", "", "`HOST:PORT` of a broker; separate several with commas")
	f.StringVar(&o.cluster.File, "command-config", "", cli.ConfigFlagHelp)
	f.StringVar(&b.MetadataDir, "metadata-dir", "", "log `DIR` of a running node, for the SCRAM credentials")
	f.BoolVar(&b.WithoutCredentials, "without-credentials", false,
		"exit with 0 even if SCRAM credentials or secret configs are omitted")
	f.Func("keep", "remove the points that no restore within this `DURATION` needs, such as 720h or 30d",
		func(text string) (err error) {
			b.Keep, err = parseKeep(text)
			return err
		})
	f.DurationVar(&b.Timeout, "timeout", 2*time.Minute,
		"omit the unavailable topics, or fail, after this `DURATION` without progress")
	f.Var((*cli.Rate)(&b.Throttle), "throttle", "limit the `RATE` of the copy in bytes per second, such as 50MB")
	f.StringSliceVar((*[]string)(&o.topics), "topic", nil, "only topics with these `NAMES`; * and ? match as in a shell")
	excluded := f.StringSlice("exclude-topic", nil, "omit the topics with these `NAMES`")
	f.StringSliceVar(&b.CopyAgain, "copy-again", nil,
		"copy the topics with these `NAMES` from the start, for example after tidemark log cut")
	cmdflags.NoFiles(c, "copy-again", "topic", "exclude-topic", "bootstrap-server", "keep", "timeout", "throttle")
	c.PreRunE = cmdflags.RejectEmpty("topic", "exclude-topic", "copy-again", "metadata-dir")
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		if b.Timeout <= 0 {
			return errors.New("--timeout needs a positive duration, such as 2m")
		}
		if b.Wanted, err = o.topicFilter(*excluded); err != nil {
			return err
		}
		if b.Client, err = o.cluster.Settings(o.Env); err != nil {
			return err
		}
		b.Dir, b.Patterns = backup.Dir{FS: o.fs, Path: args[0]}, o.topics
		return o.createBackup(c.Context(), b)
	}
	return c
}

func backupArgs(c *cobra.Command, args []string) error {
	if len(args) != 1 || args[0] == "" {
		return fmt.Errorf("specify one backup directory: tidemark backup %s", c.Use)
	}
	if strings.Contains(args[0], "://") {
		return fmt.Errorf("%s: a backup is a local directory; transfer it with a tool such as rclone or restic", args[0])
	}
	return nil
}

func parseKeep(text string) (time.Duration, error) {
	if digits, ok := strings.CutSuffix(text, "d"); ok {
		if days, err := strconv.ParseUint(digits, 10, 32); err == nil {
			text = fmt.Sprint(24*days, "h")
		}
	}
	keep, err := time.ParseDuration(text)
	if err != nil || keep < 0 {
		return 0, errors.New("use a duration such as 720h or 30d, or 0 to keep all points")
	}
	return keep, nil
}

func (o *options) topicFilter(excluded []string) (func(topic string) bool, error) {
	for i, pattern := range excluded {
		excluded[i] = strings.TrimSpace(pattern)
		if _, err := path.Match(pattern, ""); err != nil {
			return nil, fmt.Errorf("--exclude-topic %s: %w", pattern, err)
		}
		if kafka.IsInternalTopic(excluded[i]) {
			return nil, fmt.Errorf("--exclude-topic %s: a backup needs Kafka's internal topics", pattern)
		}
	}
	_, err := o.topics.Match("")
	return func(topic string) bool {
		return o.topics.Selects(topic) && !kafka.MatchesTopic(topic, excluded...)
	}, err
}

func (o *options) createBackup(ctx context.Context, b backuprun.Options) error {
	zone, err := o.Location()
	if err != nil {
		return err
	}
	o.Env.BriefWarnings = true
	b.Progress = func(offsets int64) (func(int64), func()) { return o.OffsetsProgress("copy", offsets) }
	result, err := backuprun.Run(ctx, b)
	summary := createSummary{Type: "summary", FetchedBytes: result.FetchedBytes, Passes: result.Passes,
		Expired: result.Expired}
	warn := func(kind, what string, left bool) {
		rescuerun.Print(o.Console, rescue.Warning{Type: "warning", Kind: kind, What: what, Left: left})
		if left {
			summary.Left++
		}
	}
	for _, what := range result.Damage {
		warn("damage", what, true)
	}
	point := result.Point
	if point == nil {
		return fmt.Errorf("no restore point was added: %w", err)
	}
	for _, x := range point.Omitted {
		warn(x.Kind, x.What, !x.Accepted)
	}
	for _, w := range result.Warnings {
		warn(w.Kind, w.What, false)
	}
	if len(result.Held) > 0 && !point.IsComplete() {
		warn("expiry", "restore points that are kept regardless of --keep, because later ones are incomplete: "+
			pointRanges(result.Held), false)
	}
	listed := newListedPoint(point)
	summary.Point, summary.TimeMs = listed.Point, listed.TimeMs
	summary.Topics, summary.Partitions = listed.Topics, listed.Partitions
	o.printCreateSummary(summary, zone)
	if err == nil && summary.Left > 0 {
		return &cli.Exit{Code: 1}
	}
	return err
}

func (o *options) printCreateSummary(s createSummary, zone *time.Location) {
	if o.JSON {
		_ = o.Emit(s) // o.Stdout records write errors
		return
	}
	fmt.Fprintf(o.Env.Stdout, "added restore point %d at %s: %s, %s, %s fetched\n", s.Point,
		human.FormatTime(s.TimeMs, zone), numFmt.Count(int64(s.Topics), "topic"),
		numFmt.Count(int64(s.Partitions), "partition"), human.FormatBytes(s.FetchedBytes))
	if s.Expired > 0 {
		fmt.Fprintln(o.Env.Stdout, "removed", numFmt.Count(int64(s.Expired), "expired restore point"))
	}
}
