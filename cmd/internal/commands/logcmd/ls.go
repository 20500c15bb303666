package logcmd

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/output/console"
	"tidemark/internal/human"
	"tidemark/internal/human/printable"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
)

const listHelp = `Ls shows the offsets, sizes, timestamps and compression codecs of each partition and,
with --segments, of each segment.

Codecs and batch sizes are estimated from the first 16 KiB of each segment and marked with ~.
For exact numbers, --scan reads the headers of all batches. The ~ remains if the scan finds
corrupt data, which cannot be counted; "tidemark log verify" shows where it is.
Without --scan, only the first remote segment is read, and remote indexes are not counted.

With --json, it prints one object of type "partition" per line, including its segments.`

const listExample = `  tidemark log ls /var/lib/kafka
  tidemark log ls --sort size --topic 'orders*' /var/lib/kafka
  tidemark log ls --segments --scan /var/lib/kafka/orders-0
  tidemark log ls --config server.properties s3://my-bucket/cluster-1
  tidemark log ls --json /var/lib/kafka | jq -s 'map(.sizeBytes) | add'`

func listCommand(o *options) *cobra.Command {
	var sortKey string
	var segments, scan bool
	c := &cobra.Command{
		Use: "ls DIR...", Aliases: []string{"list"},
		Short: "List topics, partitions and segments", Long: listHelp, Example: listExample,
		RunE: func(_ *cobra.Command, args []string) error {
			if !slices.Contains(inspect.SortKeys, sortKey) {
				return fmt.Errorf("--sort %s: must be one of %s", sortKey, strings.Join(inspect.SortKeys, ", "))
			}
			o.KeepCacheCold()
			o.tiers.listAll = true
			return o.list(args, sortKey, segments, scan)
		},
	}
	c.Flags().StringVar(&sortKey, "sort", "name", "order: "+strings.Join(inspect.SortKeys, ", "))
	c.Flags().BoolVar(&segments, "segments", false, "list segments too")
	c.Flags().BoolVar(&scan, "scan", false, "read the headers of all batches, for exact counts")
	_ = c.RegisterFlagCompletionFunc("sort", cobra.FixedCompletions(inspect.SortKeys, cobra.ShellCompDirectiveNoFileComp))
	return c
}

// lister prints partitions. Sorted by name, each is printed at once; any other order has to collect them first.
type lister struct {
	o        *options
	zone     *time.Location
	sort     string
	segments bool // --segments
	table    *tabwriter.Writer
	widths   []int // column widths so far
	rows     int
	all      []*inspect.PartitionInfo // collected for sorting

	// The totals for the last row.
	partitions int
	bytes      int64
	indexBytes int64
}

func (o *options) list(args []string, sortKey string, segments, scan bool) error {
	in, err := o.openTargets(args)
	if err != nil {
		return err
	}
	inspect.SortTargets(in.targets)
	bar := console.NoProgress()
	if scan {
		bar = o.startProgress("ls", in.targets)
	}
	defer bar.End()
	l := &lister{o: o, zone: in.zone, sort: sortKey, segments: segments}
	if !o.JSON {
		l.table = tabwriter.NewWriter(o.Env.Stdout, 0, 4, 2, ' ', 0)
		if err := l.row("PARTITION", "SEGMENT", "START", "END", "LOG", "INDEXES", "FIRST TIME", "LARGEST TIME", "CODECS",
			"BATCH SIZE"); err != nil {
			return err
		}
	}
	err = o.eachPartition(in.targets, func(t target.Target) error {
		cfg, _ := in.settings.Topic(t)
		return l.add(t, cfg, inspect.ListOptions{Scan: scan, Progress: bar.Add})
	})
	return errors.Join(err, l.end())
}

// add lists a partition. It keeps the segments in memory only if they must be printed after the totals.
func (l *lister) add(t target.Target, cfg commitlog.Config, o inspect.ListOptions) error {
	line := (*jsonLine)(nil)
	switch {
	case l.o.JSON && l.sort == "name":
		line = startLine(l.o.Env.Stdout, inspect.NameOf(t), "segments")
		o.Segment = func(s inspect.SegmentInfo) error { return line.element(s) }
	case !l.o.JSON && !l.segments:
		o.Segment = func(inspect.SegmentInfo) error { return nil }
	}
	p, err := inspect.List(l.o.FS, t, cfg, o)
	switch {
	case err != nil && line != nil:
		return line.fail(err)
	case err != nil:
		return err
	case line != nil:
		return line.end(l.o.withOmitted(p.PartitionTotals, t.Topic, t.Dir))
	case l.sort == "name":
		return l.print(p)
	}
	l.all = append(l.all, p)
	return nil
}

func (l *lister) end() error {
	inspect.Sort(l.all, l.sort)
	for _, p := range l.all {
		if err := l.print(p); err != nil {
			return err
		}
	}
	if l.o.JSON {
		return nil
	}
	if l.partitions > 1 {
		if err := l.row(fmt.Sprintf("%d partitions", l.partitions), "", "", "", human.FormatBytes(l.bytes),
			human.FormatBytes(l.indexBytes)); err != nil {
			return err
		}
	}
	return l.table.Flush()
}

func (l *lister) print(p *inspect.PartitionInfo) error {
	if l.o.JSON {
		return l.o.Emit(l.o.withOmitted(p, p.Topic, p.Dir))
	}
	l.partitions++
	l.bytes += p.SizeBytes
	l.indexBytes += p.IndexBytes
	count := strconv.Itoa(p.SegmentCount)
	if p.RemoteSegments > 0 {
		count += fmt.Sprintf(" (%d remote)", p.RemoteSegments)
	}
	err := l.row(append([]string{partitionText(p), count, itoa(p.StartOffset), itoa(p.EndOffset),
		human.FormatBytes(p.SizeBytes), indexText(p.IndexBytes, p.RemoteSegments > 0),
		human.FormatTime(p.FirstTimestamp, l.zone), human.FormatTime(p.LargestTimestamp, l.zone)}, mixText(p.Mix)...)...)
	if !l.segments {
		return err
	}
	for i := 0; i < len(p.Segments) && err == nil; i++ {
		s := &p.Segments[i]
		name, first := layout.FileName(s.BaseOffset, ""), human.FormatTime(s.FirstTimestamp, l.zone)
		if s.Remote {
			name += " (remote)"
		}
		if s.Remote && s.Mix.Batches == 0 {
			first = "-"
		}
		err = l.row(append([]string{"", name, itoa(s.BaseOffset), itoa(s.NextOffset),
			human.FormatBytes(s.SizeBytes), indexText(s.IndexBytes, s.Remote), first,
			human.FormatTime(s.LargestTimestamp, l.zone)}, mixText(s.Mix)...)...)
	}
	return err
}

// indexText prints "-" instead of 0 for remote indexes, which are only measured with --scan.
func indexText(bytes int64, remote bool) string {
	if remote && bytes == 0 {
		return "-"
	}
	return human.FormatBytes(bytes)
}

func partitionText(p *inspect.PartitionInfo) string {
	name := fmt.Sprintf("%s-%d", printable.Line(p.Topic), p.Partition)
	if p.State != layout.Live {
		return name + " (" + string(p.State) + ")"
	}
	return name
}

// tableRows limits the rows that are buffered to align their columns.
const tableRows = 1024

// row adds a row. Columns never get narrower, so that they line up with rows that were already flushed.
func (l *lister) row(cells ...string) error {
	for len(l.widths) < len(cells) {
		l.widths = append(l.widths, 0)
	}
	for i, cell := range cells[:len(cells)-1] {
		l.widths[i] = max(l.widths[i], utf8.RuneCountInString(cell))
		cells[i] += strings.Repeat(" ", l.widths[i]-utf8.RuneCountInString(cell))
	}
	if _, err := fmt.Fprintln(l.table, strings.Join(cells, "\t")); err != nil {
		return err
	}
	if l.rows++; l.rows%tableRows != 0 {
		return nil
	}
	return l.table.Flush()
}

// mixText returns two columns: the codecs with their shares, and the mean and largest batch size.
func mixText(m inspect.BatchStats) []string {
	if m.Batches == 0 {
		return []string{"-", "-"}
	}
	approx := "~"
	if m.Complete {
		approx = ""
	}
	var parts []string
	codecs := m.Codecs.ByName()
	for _, codec := range slices.Sorted(maps.Keys(codecs)) {
		if n := codecs[codec]; n == m.Batches {
			parts = append(parts, codec)
		} else {
			parts = append(parts, fmt.Sprintf("%s %d%%", codec, n*100/m.Batches))
		}
	}
	parts = append(parts, slices.Sorted(maps.Keys(m.Magics.ByName()))...)
	return []string{approx + strings.Join(parts, " "),
		fmt.Sprintf("%s%s (max %s)", approx, human.FormatBytes(m.Bytes/m.Batches), human.FormatBytes(m.LargestBatch))}
}
