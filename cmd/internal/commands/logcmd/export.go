package logcmd

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/commands/rescuerun"
	"tidemark/internal/human"
	"tidemark/internal/offline/export"
	"tidemark/internal/offline/target"
	"tidemark/internal/security/secretfile"
	"tidemark/internal/storage/format/layout"
)

const exportHelp = `Export writes the selected records of each partition to OUT. It never overwrites anything, and
a result has the suffix .part until it is complete.

With --format parquet, it writes one file TOPIC-PARTITION.parquet per partition, with exactly
the selected records. The columns are topic, partition, offset, timestamp, key, value, headers
and timestamp_ms, which also preserves timestamps that are not valid dates. --decode adds
key_json and value_json, and --isolation read_uncommitted adds aborted.

With --format log, it writes a partition directory that Kafka's and Tidemark's tools can read,
and that a broker can serve. It copies whole batches with their offsets and transaction markers,
from the batch with the first record of the range to the batch with the last, so it takes no
filters. For a time range, it reports how many other records are therefore included. It skips a
partition without records in the range, and fails if all are empty.

With --json, it prints one object of type "export" or "parquet" per partition.`

const exportExample = `  tidemark log export --from "2026-11-30 08:00" --to "2026-11-30 09:00" ` +
	`-o /tmp/hour /var/lib/kafka/orders-0
  tidemark log export --from 4000 --to 5000 -o /tmp/part /backup/orders-0
  tidemark log export --format parquet --decode --topic orders --header version=1.42 -o /tmp/orders /var/lib/kafka
  tidemark log export --bootstrap-server kafka1:9092 --topic orders --from yesterday -o /tmp/orders`

var exportFormats = []string{"log", "parquet"}

func exportCommand(o *options) *cobra.Command {
	var flags selectionFlags
	var out, format string
	c := &cobra.Command{
		Use: "export -o OUT DIR...", Short: "Export the selected records to a partition directory or a Parquet file",
		Long: exportHelp, Example: exportExample,
		RunE: func(_ *cobra.Command, args []string) error { return o.export(args, flags, format, out) },
	}
	c.Flags().StringVarP(&out, "output", "o", "", "directory to write the exported partitions to")
	c.Flags().StringVar(&format, "format", exportFormats[0], strings.Join(exportFormats, " or "))
	o.addSelectionFlags(c, &flags)
	_ = c.RegisterFlagCompletionFunc("format", cobra.FixedCompletions(exportFormats, cobra.ShellCompDirectiveNoFileComp))
	return c
}

func (o *options) export(args []string, flags selectionFlags, format, out string) error {
	secretfile.RestrictNewFiles()
	switch {
	case out == "":
		return errors.New("specify the output directory with -o")
	case !slices.Contains(exportFormats, format):
		return fmt.Errorf("--format must be %s", strings.Join(exportFormats, " or "))
	case format == "log" && (flags.filtersContent() || flags.wanted() || flags.isolationGiven && flags.committed()):
		return errors.New("filters, --decode and --isolation need --format parquet, because --format log copies whole " +
			"batches unchanged; tidemark log replay writes selected records to a topic")
	}
	selected, err := o.openSelection(args, flags)
	if err != nil {
		return err
	}
	write := o.exportLog
	if format == "parquet" {
		write = o.exportParquet
	}
	var empty []target.Target
	var skipped []string
	err = selected.each("export", selected.targets, func(s partitionScan) error {
		if name := s.target.Name(); name != filepath.Base(name) { // the name may come from a broker
			return fmt.Errorf("%q is not a valid topic name", s.target.Topic)
		}
		found, err := write(s, out)
		isEmptyRange := errors.Is(err, export.ErrEmptyRange)
		if isEmptyRange || err == nil && !found {
			empty = append(empty, s.target)
		}
		if isEmptyRange && len(selected.targets) > 1 {
			skipped = append(skipped, s.target.Name())
			return nil
		}
		return err
	})
	selected.explainEmptyRange(empty)
	if len(skipped) == 0 {
		return err
	}
	fmt.Fprintf(o.Env.Stderr, "note: there is nothing to export in %s\n", human.List(skipped))
	if len(skipped) == len(selected.targets) {
		return export.ErrEmptyRange
	}
	return err
}

func (o *options) exportLog(from partitionScan, out string) (found bool, err error) {
	_, err = o.FS.Stat(filepath.Join(out, layout.MetaPropertiesFile))
	fsys := rescuerun.WritableFS(o.Console, o.FS, err == nil) // inherit the directory's owner only inside a log directory
	s, err := export.Segments(fsys, from.target, from.config, from.wanted, out, o.Env.Now())
	if err != nil {
		return false, fmt.Errorf("export %s: %w", from.target.Name(), err)
	}
	o.omitCorrupt(from.target, s.CorruptParts)
	if s.Stable < s.To {
		fmt.Fprintf(o.Env.Stderr, "note: %s: the export ends inside a transaction, so read_committed stops at offset %d in "+
			"it; for exactly the committed records, use --format parquet or tidemark log replay\n", s.Dir, s.Stable)
	}
	if o.JSON {
		return true, o.emitFor(from.target, s)
	}
	fmt.Fprintf(o.Env.Stdout, "%s: offsets %d to %d, %s, %s", s.Dir, s.From, s.To-1,
		numFmt.Count(s.Batches, "batch", "batches"), human.FormatBytes(s.Bytes))
	if s.Outside > 0 {
		fmt.Fprintf(o.Env.Stdout, "; includes %s from outside the time range", numFmt.Count(s.Outside, "record"))
	}
	if s.CorruptParts > 0 {
		fmt.Fprintf(o.Env.Stdout, "; %s skipped", numFmt.Count(s.CorruptParts, "corrupt part"))
	}
	fmt.Fprintln(o.Env.Stdout)
	return true, nil
}

func (o *options) exportParquet(from partitionScan, out string) (found bool, err error) {
	s, err := export.Parquet(o.FS, from.target, from.config, from.wanted, from.registry, out)
	if err != nil {
		return false, fmt.Errorf("export %s: %w", from.target.Name(), err)
	}
	if o.JSON {
		return s.Records > 0, o.emitFor(from.target, s)
	}
	fmt.Fprintf(o.Env.Stdout, "%s: %s, %s", s.File, numFmt.Count(s.Records, "record"), human.FormatBytes(s.Bytes))
	if s.Undecoded > 0 {
		fmt.Fprintf(o.Env.Stdout, "; %s not decoded", numFmt.Count(s.Undecoded, "key or value", "keys or values"))
	}
	fmt.Fprintln(o.Env.Stdout)
	return s.Records > 0, nil
}
