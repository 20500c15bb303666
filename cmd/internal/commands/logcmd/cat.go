package logcmd

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli/cmdflags"
	"tidemark/internal/human/printable"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
)

const catHelp = `Cat prints the selected records in offset order. The formats are:

  text   offset, time, key and value, separated by tabs; binary data is shown in hex
  json   one object per record (the same as --json)
  hex    a hex dump of key and value
  raw    only the value and a newline, for tools such as jq; escaped only on a terminal

With --newest, cat prints only the newest selected record of each key, even if it is a
tombstone. With --to, that is the state of the topic at that time.

With --last N, cat prints the last N selected records of each partition. With --tail N, it
prints the N with the largest timestamps in each topic, in time order.

With --follow, cat then waits for new records in a running cluster. For new records only, add
--last 0.

With --sort time, cat merges all partitions and topics by timestamp, and --limit applies to
the merged result. A large result of --sort or --newest goes through a temporary file in TMPDIR.

With --decode, keys and values that were written with a schema registry are shown and searched
as JSON. The schemas come from schema.registry.url in the client settings, or else from the
topic _schemas in the same log directory or cluster.`

const catExample = `  tidemark log cat --from 1000 --to 1100 /var/lib/kafka/orders-0
  tidemark log cat --from "2h ago" --grep 'error|fatal' /var/lib/kafka/logs-3
  tidemark log cat --key-equals a+b@example.org --topic users --newest /var/lib/kafka
  tidemark log cat --bootstrap-server kafka1:9092 --topic orders,payments --key-equals order-4711 --sort time
  tidemark log cat --bootstrap-server kafka1:9092 --topic orders --tail 10 --follow
  tidemark log cat --bootstrap-server kafka1:9092 --topic orders --grep order-4711 --max-records 1
  tidemark log cat --decode --grep '"country":"NO"' /var/lib/kafka/orders-0
  tidemark log cat --header version=1.42 --invert --from "14:05" --to "14:20" /var/lib/kafka/orders-0`

type catOptions struct {
	selectionFlags
	tailFlags
	format, sort                 string
	limit, maxRecords            int64
	control, newest, showHeaders bool
}

func (a *catOptions) sortsByTime() bool { return a.sort == "time" }

var (
	catFormats = []string{"text", "json", "hex", "raw"}
	catOrders  = []string{"offset", "time"}
)

func catCommand(o *options) *cobra.Command {
	var a catOptions
	c := &cobra.Command{
		Use: "cat DIR...", Short: "Print the records that a range and filters select",
		Long: catHelp, Example: catExample,
		RunE: func(_ *cobra.Command, args []string) error { return o.cat(args, a) },
	}
	f := c.Flags()
	f.BoolVar(&a.newest, "newest", false, "only the newest record of each key")
	f.StringVar(&a.sort, "sort", catOrders[0], "offset (one partition after another) or time (all partitions merged)")
	f.StringVar(&a.format, "format", "text", strings.Join(catFormats, ", "))
	f.Int64Var(&a.limit, "limit", 0,
		"stop after this many records per partition, or in total with --sort time (0: no limit)")
	f.Int64Var(&a.maxRecords, "max-records", 0, "stop after `N` records in total, such as 1 for the first match")
	f.BoolVar(&a.showHeaders, "headers", false, "show the headers in text and hex output")
	f.BoolVar(&a.control, "control", false, "show control records too")
	a.addTailFlags(c)
	o.addSelectionFlags(c, &a.selectionFlags)
	cmdflags.NoFiles(c, "limit", "max-records")
	_ = c.RegisterFlagCompletionFunc("sort", cobra.FixedCompletions(catOrders, cobra.ShellCompDirectiveNoFileComp))
	_ = c.RegisterFlagCompletionFunc("format", cobra.FixedCompletions(catFormats, cobra.ShellCompDirectiveNoFileComp))
	return c
}

func (a *catOptions) checkOutput() error {
	switch {
	case !slices.Contains(catFormats, a.format):
		return fmt.Errorf("--format must be one of %s", strings.Join(catFormats, ", "))
	case !slices.Contains(catOrders, a.sort):
		return fmt.Errorf("--sort %s: must be %s", a.sort, strings.Join(catOrders, " or "))
	case a.limit < 0:
		return fmt.Errorf("--limit %d: must be 0 or more", a.limit)
	case a.maxRecords < 0:
		return fmt.Errorf("--max-records %d: must be 0 or more", a.maxRecords)
	case a.newest && (a.limit > 0 || a.maxRecords > 0 || a.control):
		return errors.New("--newest prints one record for each key: it cannot be combined with --limit, --max-records " +
			"or --control")
	case a.wanted() && a.format == "hex":
		return errors.New("--format hex shows the stored bytes: it cannot be combined with --decode or --schemas")
	}
	return nil
}

func (o *options) cat(args []string, a catOptions) error {
	if err := cmp.Or(a.checkOutput(), o.checkFormat(a), o.checkTailFlags(a)); err != nil {
		return err
	}
	o.JSON = o.JSON || a.format == "json"
	if a.follow {
		return o.untilStopped(func() error { return o.printRecords(args, a) })
	}
	return o.printRecords(args, a)
}

// catRun prints the records of a selection.
type catRun struct {
	*selection
	a     catOptions
	lines *lineWriter

	warned, notedUnstable bool
}

func (o *options) printRecords(args []string, a catOptions) error {
	s, err := o.openSelection(args, a.selectionFlags)
	if err != nil {
		return err
	}
	s.wanted.Control = a.control
	if !a.sortsByTime() { // the earliest records can be anywhere in a partition
		s.wanted.Limit = a.limit
	}
	out := &watchedWriter{Writer: bufio.NewWriterSize(o.recordOutput(a), 64<<10)}
	c := &catRun{selection: s, a: a, lines: newLineWriter(a, out)}
	if a.newest {
		err = c.printNewest()
	} else {
		err = c.search(c.lines.add)
	}
	if err = cmp.Or(c.lines.flush(), err); err != nil || out.used || a.follow || o.clusterIncomplete() {
		return err
	}
	s.explainEmptyRange(s.targets)
	// A key index skips the records that would have caused a specific warning.
	if a.keyEquals != nil && !a.invert && !c.warned && len(o.printOmitted()) == 0 {
		fmt.Fprintln(o.Env.Stderr, "note: no record matches; a binary key needs --key-hex, and a key with a schema "+
			`needs --decode, and its JSON if it has several fields`)
	}
	return nil
}

// search passes the line of each record to add.
func (c *catRun) search(add func(inspect.Line) error) error {
	read := func(p partitionScan) error { return c.print(p, add) }
	if count := cmp.Or(c.a.last, c.a.tail); count == nil || *count > 0 {
		c.keys.plan(c.selection)
	}
	if c.a.follow {
		defer c.omitUndecoded()
		c.keys.follows = true
		return cmp.Or((&subscriber{catRun: c, read: read}).follow(), c.registry.Err())
	}
	return c.eachPlanned("cat", c.targets, func() scanPlan {
		plan := c.planScans(c.scanOf)
		return func(t target.Target) (partitionScan, error) {
			if c.lines.full() {
				return partitionScan{}, errEnough
			}
			return plan(t)
		}
	}, read)
}

func (c *catRun) print(p partitionScan, add func(inspect.Line) error) error {
	warn := p.wanted.Warn
	p.wanted.Warn = func(text string) {
		c.warned = true
		warn(text)
	}
	c.lines.limit(&p.wanted)
	to := inspect.Output{Format: c.recordFormat(p.target), Flush: c.lines.out.Flush, Add: add,
		WithKeys: c.a.newest && !c.wanted.OneKey()}
	if !c.a.committed() && p.target.Source != nil {
		to.Add = c.watchUnstable(p.target, add)
	}
	return errors.Join(inspect.Print(c.FS, p.target, p.config, p.wanted, p.registry, to), c.lines.out.Flush())
}

// watchUnstable wraps add, and reports the first record whose outcome a broker does not reveal yet.
func (c *catRun) watchUnstable(t target.Target, add func(inspect.Line) error) func(inspect.Line) error {
	return func(l inspect.Line) error {
		if l.Transactional && !l.Aborted && !c.notedUnstable && l.Offset >= t.Source.Info().Stable {
			c.notedUnstable = true
			fmt.Fprintf(c.Env.Stderr, "note: %s: a transaction is open, so records from offset %d on may turn out to be "+
				"aborted\n", printable.Line(t.Name()), l.Offset)
		}
		return add(l)
	}
}
