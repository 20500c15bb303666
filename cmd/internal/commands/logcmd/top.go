package logcmd

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/internal/human"
	"tidemark/internal/human/printable"
	"tidemark/internal/offline/inspect"
)

const topHelp = `Top lists the largest of the selected records. Use --by to rank them by the size of the key, the
value or the headers instead. Sizes are in bytes, before compression.

With --group-by, it instead counts the records and bytes for each key, producer id or value of
a header, and lists those with the most records. Among more than 65,536 values, some counts are
estimates, which the output marks.

With --json, it prints objects of type "large", or else of type "share" and one of type "total".`

const topExample = `  tidemark log top /var/lib/kafka
  tidemark log top --by headers --limit 3 --from "2h ago" --topic orders /var/lib/kafka
  tidemark log top --bootstrap-server kafka1:9092 --topic orders --from 03:00 --to 03:05 --group-by key
  tidemark log top --bootstrap-server kafka1:9092 --topic orders --group-by header:version`

const maxTop = 10_000

var topOrders = []string{"record", "key", "value", "headers"}

func topCommand(o *options) *cobra.Command {
	var flags selectionFlags
	var groupBy string
	var top inspect.LargestRecords
	c := &cobra.Command{
		Use: "top DIR...", Short: "List the largest records, or the most frequent keys, producers or headers",
		Long: topHelp, Example: topExample,
		RunE: func(_ *cobra.Command, args []string) error { return o.top(args, flags, top, groupBy) },
	}
	f := c.Flags()
	f.StringVar(&top.By, "by", topOrders[0], strings.Join(topOrders, ", "))
	f.IntVarP(&top.Limit, "limit", "n", 10, "list this many records or values")
	f.StringVar(&groupBy, "group-by", "", "count the records by key, producer or header:NAME")
	o.addSelectionFlags(c, &flags)
	cmdflags.NoFiles(c, "limit")
	_ = c.RegisterFlagCompletionFunc("group-by", cobra.FixedCompletions([]string{"key", "producer", "header:"},
		cobra.ShellCompDirectiveNoFileComp))
	_ = c.RegisterFlagCompletionFunc("by", cobra.FixedCompletions(topOrders, cobra.ShellCompDirectiveNoFileComp))
	return c
}

func (o *options) top(args []string, flags selectionFlags, top inspect.LargestRecords, groupBy string) error {
	if !slices.Contains(topOrders, top.By) {
		return fmt.Errorf("--by %s: must be one of %s", top.By, strings.Join(topOrders, ", "))
	}
	if top.Limit < 1 || top.Limit > maxTop {
		return fmt.Errorf("--limit %d: must be from 1 to %d", top.Limit, maxTop)
	}
	valueOf, err := groupingOf(cmp.Or(groupBy, "key"))
	if err != nil {
		return err
	}
	if groupBy != "" && top.By != topOrders[0] {
		return errors.New("--by ranks single records by size: it cannot be combined with --group-by")
	}
	s, err := o.openSelection(args, flags)
	if err != nil {
		return err
	}
	if groupBy != "" {
		return s.topShares(groupBy, valueOf, top.Limit)
	}
	err = s.each("top", s.targets, func(p partitionScan) error {
		return top.Scan(o.FS, p.target, p.config, p.wanted, p.registry)
	})
	if len(top.Records) > 0 {
		return cmp.Or(o.printTop(top.Records, s.zone), err)
	}
	if err == nil {
		fmt.Fprintf(o.Env.Stderr, "the range has no %s of more than 0 bytes\n", top.By)
		s.explainEmptyRange(s.targets)
	}
	return err
}

func (o *options) printTop(records []*inspect.LargeRecord, zone *time.Location) error {
	if o.JSON {
		for _, r := range records {
			if err := o.Emit(r); err != nil {
				return err
			}
		}
		return nil
	}
	w := tabwriter.NewWriter(o.Env.Stdout, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "BYTES\tKEY\tVALUE\tHEADERS\tPARTITION\tOFFSET\tTIME\tSTART OF KEY")
	for _, r := range records {
		fmt.Fprintf(w, "%d\t%d\t%d\t%d\t%s-%d\t%d\t%s\t%s", r.Bytes, r.KeyBytes, r.ValueBytes, r.HeaderBytes,
			printable.Line(r.Topic), r.Partition, r.Offset, human.FormatTime(r.Timestamp, zone), columnText(r.KeyStart))
		if r.Aborted {
			fmt.Fprint(w, "\taborted")
		}
		fmt.Fprintln(w)
	}
	return w.Flush()
}
