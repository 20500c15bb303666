package logcmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"tidemark/internal/human"
	"tidemark/internal/offline/rescue"
)

const asOfHelp = `As-of copies a stopped node as it was at TIME: its topics, configs, records, transactions and
committed offsets. Kafka or Tidemark can start on the copy. Without --apply it only prints what
it would do.

TIME is written as for "tidemark log find --time". SRC lists all of the node's log directories,
which are never changed. DST must be new or empty; several directories go to DST/1, DST/2 and
so on. If the command is interrupted, run it again.

A log does not record when a batch arrived. Each one ends before its first batch with a later
timestamp, so the result is exact with LogAppendTime, and otherwise as good as the producers'
clocks. Committed offsets, transaction markers, leader epochs and producer ids correct those
clocks where they can. What retention and compaction have removed since TIME cannot come back.
A topic that was deleted since then does, if its files are still there.

--json: objects of type "partition", "action" and "warning", and a "summary".` + rescueExit

const asOfExample = `  tidemark log as-of "2026-09-24 14:29" /var/lib/kafka /var/lib/kafka-1429
  tidemark log as-of --apply "2026-09-24 14:29" /var/lib/kafka /var/lib/kafka-1429
  tidemark log as-of --apply --topic orders 2026-09-24T12:29:00Z /disk1/kafka /disk2/kafka /restore`

func asOfCommand(o *options) *cobra.Command {
	var as rescue.AsOfOptions
	var apply bool
	c := &cobra.Command{
		Use: "as-of TIME SRC... DST", Short: "Copy a node as it was at a time (a dry run without --apply)",
		Long: asOfHelp, Example: asOfExample, PreRunE: o.refuseEmpty("topic"),
		RunE: func(c *cobra.Command, args []string) error { return o.asOf(c.Context(), args, as, apply) },
	}
	f := c.Flags()
	f.BoolVar(&apply, "apply", false, "make the copy")
	f.BoolVar(&as.CurrentTopics, "current-topics", false, "use today's topics and configs, for records that are older")
	f.BoolVar(&as.KeepLate, "keep-late", false, "end each log after its last batch up to TIME, even after newer ones")
	f.BoolVar(&as.KeepDeleted, "keep-deleted", false, "undo kafka-delete-records, as far as the segments still exist")
	return c
}

func (o *options) asOf(ctx context.Context, args []string, as rescue.AsOfOptions, apply bool) (err error) {
	if len(args) < 3 {
		return errors.New("give a time, the log directories and a new directory: tidemark log as-of TIME SRC... DST")
	}
	if as.Wanted, err = o.topicFilter("as-of"); err != nil {
		return err
	}
	dirs := args[1 : len(args)-1]
	as.To = args[len(args)-1]
	return o.rescue(dirs, apply, "", func(r rescue.Options) (*rescue.Summary, error) {
		if as.TimeMs, err = o.instant(args[0], r.Zone); err != nil {
			return nil, err
		}
		if human.InFuture(as.TimeMs, o.env.Now().UnixMilli()) {
			o.warnOfInput("the time is in the future, so the copy undoes nothing; check the date and --zone")
		}
		return rescue.AsOf(ctx, dirs, r, as)
	})
}
