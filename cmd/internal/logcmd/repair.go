package logcmd

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/human/printable"
	"tidemark/internal/offline/repair"
	"tidemark/internal/offline/verify"
)

const repairHelp = `Repair fixes the problems that "tidemark log verify" finds, as far as the data allows. Without
--apply it only prints what it would do.

  logs        A single flipped bit or a wrong length is restored if the checksum confirms the
              result. Other damaged bytes are removed, so that the batches after them can be
              read. A torn tail is cut. The old bytes are kept in cut-* files, which Kafka ignores.
  indexes     A missing or wrong .index, .timeindex or .txnindex is rebuilt exactly as Kafka
              would write it.
  the rest    Producer snapshots and leader epochs are rebuilt from the batches, a broken
              checkpoint from its valid lines (the original is kept in a cut-* file), and
              partition.metadata from the metadata log. An empty index without a log is removed.

Repair never replaces missing partitions, segments or records with empty ones, because that would
hide the loss. It also keeps the checkpoints, indexes and other files that show the loss. Copy the
missing files from the original or from another replica.

A broker can open the directory after every step, even if the power fails before the next one.
If a broker holds the directory's .lock, or the disk has too little room for the repair, --apply
stops before it changes anything. If a log directory links to a folder, give the path of the link:
from the folder's real path, repair finds only a broker that it can see in Linux's /proc.

To rebuild indexes exactly, repair needs the topic's index.interval.bytes. It takes the value from
the metadata log in the log directory, from --set, or from the intact indexes.

--json: objects of type "action", a "finding" for each problem that remains, and a "summary".

Exit status: 0 nothing to do, or all errors and warnings repaired; 1 there is something to do
(without --apply) or a problem remains (with it); 2 refused or failed.`

const repairExample = `  tidemark log repair /var/lib/kafka/orders-0
  tidemark log repair --apply /var/lib/kafka/orders-0
  tidemark log repair --apply --set index.interval.bytes=8192 /backup/orders-0`

func repairCommand(o *options) *cobra.Command {
	var apply bool
	c := &cobra.Command{
		Use: "repair DIR...", Short: "Repair logs and indexes (a dry run without --apply)",
		Long: repairHelp, Example: repairExample,
		RunE: func(c *cobra.Command, args []string) error { return o.repair(c.Context(), args, apply) },
	}
	c.Flags().BoolVar(&apply, "apply", false, "make the changes")
	return c
}

func (o *options) repair(ctx context.Context, args []string, apply bool) error {
	targets, settings, err := o.targetsToChange(args)
	if err != nil {
		return err
	}
	var failed error
	emit := func(v any) {
		if failed == nil {
			failed = o.emit(v)
		}
	}
	left := "cannot repair: "
	if apply {
		left = "left: "
	}
	bar := o.startProgress("repair", targets)
	summary, err := repair.Run(ctx, o.writing(apply), targets, repair.Options{
		Settings: settings, Apply: apply, Progress: bar.add,
		Report: func(a repair.Action) {
			if o.json {
				emit(a)
			} else {
				o.printAction(a)
			}
		},
		Left: func(f verify.Finding) {
			if o.json {
				emit(f)
			} else {
				fmt.Fprint(o.env.Stdout, left)
				o.printFinding(f)
			}
		},
	})
	bar.end()
	if err == nil {
		err = failed
	}
	if err != nil {
		return err
	}
	if o.json {
		if err := o.emit(summary); err != nil {
			return err
		}
	} else {
		o.printRepairSummary(summary)
	}
	if summary.Left > 0 || !apply && summary.Actions > 0 {
		return &cli.Exit{Code: 1}
	}
	return nil
}

func (o *options) printAction(a repair.Action) {
	verb := "would"
	if a.Applied {
		verb = "do"
	}
	kept := ""
	if a.Kept != "" {
		kept = " in " + a.Kept
	}
	fmt.Fprintln(o.env.Stdout, printable.Line(fmt.Sprintf("%s: %s: %s%s", verb, a.File, a.What, kept)))
}

func (o *options) printRepairSummary(s *repair.Summary) {
	w := o.env.Stdout
	switch {
	case s.Found == 0:
		fmt.Fprintln(w, "no problems found")
	case s.Applied:
		fmt.Fprintf(w, "%d changes made for %d findings; %d errors and warnings are left\n", s.Actions, s.Found, s.Left)
	case s.Actions == 0 && s.Left > 0:
		fmt.Fprintf(w, "%d findings; %d errors and warnings cannot be repaired, nothing would be changed\n", s.Found, s.Left)
	case s.Actions == 0:
		fmt.Fprintf(w, "%d findings, nothing to do about them\n", s.Found)
	default:
		fmt.Fprintf(w, "%d changes would be made for %d findings; %d errors and warnings cannot be repaired; "+
			"run with --apply\n", s.Actions, s.Found, s.Left)
	}
}
