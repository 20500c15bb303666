package logcmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/internal/human"
	"tidemark/internal/offline/rescue"
)

const asOfHelp = `As-of copies a stopped node as it was at TIME: its topics, configs, records, transactions and
committed offsets. Kafka or Tidemark can start on the copy. Without --apply, it only prints
what it would do.

TIME has the same formats as in "tidemark log find --time". SRC lists all of the node's log
directories, which are never changed. DST must be new or empty. Multiple log directories are
copied to DST/1, DST/2 and so on. If the command is interrupted, run it again.

A log does not record when a batch arrived, so each copied log ends before its first batch
with a timestamp after TIME. The result is exact with LogAppendTime, and otherwise as accurate
as the producers' clocks. Where possible, committed offsets, transaction markers, leader
epochs and producer ids are used to correct for clock skew. Records that retention or
compaction has removed since TIME cannot be recovered. A topic that was deleted since then is
recovered if its files still exist.

With --json, it prints objects of type "partition", "action" and "warning", and a "summary".` + rescueExit

const asOfExample = `  tidemark log as-of "2026-09-24 14:29" /var/lib/kafka /var/lib/kafka-1429
  tidemark log as-of --apply "2026-09-24 14:29" /var/lib/kafka /var/lib/kafka-1429
  tidemark log as-of --apply --topic orders 2026-09-24T12:29:00Z /disk1/kafka /disk2/kafka /restore`

func asOfCommand(o *options) *cobra.Command {
	var as rescue.AsOfOptions
	var apply bool
	c := &cobra.Command{
		Use: "as-of TIME SRC... DST", Short: "Make a point-in-time copy of a node (dry run without --apply)",
		Long: asOfHelp, Example: asOfExample, PreRunE: cmdflags.RejectEmpty("topic"),
		RunE: func(c *cobra.Command, args []string) error { return o.asOf(c.Context(), args, as, apply) },
	}
	f := c.Flags()
	f.BoolVar(&apply, "apply", false, "make the copy")
	f.BoolVar(&as.CurrentTopics, "current-topics", false, "use the current topics and configs instead of those at TIME")
	f.BoolVar(&as.KeepLate, "keep-late", false, "keep every batch up to TIME, even if newer batches precede it")
	f.BoolVar(&as.KeepDeleted, "keep-deleted", false, "undo kafka-delete-records, as far as the segments still exist")
	return c
}

func (o *options) asOf(ctx context.Context, args []string, as rescue.AsOfOptions, apply bool) (err error) {
	if len(args) < 3 {
		return errors.New("specify a time, the log directories and a new directory: tidemark log as-of TIME SRC... DST")
	}
	if as.Wanted, err = o.topicFilter("as-of"); err != nil {
		return err
	}
	as.Patterns = o.topics
	dirs := args[1 : len(args)-1]
	as.To = args[len(args)-1]
	return o.rescue(dirs, apply, "", func(r rescue.Options) (*rescue.Summary, error) {
		if as.TimeMs, err = o.ParseTime(args[0], r.Zone); err != nil {
			return nil, err
		}
		if human.InFuture(as.TimeMs, o.Env.Now().UnixMilli()) {
			o.WarnOfInput("the time is in the future, so the copy undoes nothing; check the date and --zone")
		}
		return rescue.AsOf(ctx, dirs, r, as)
	})
}
