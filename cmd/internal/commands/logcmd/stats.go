package logcmd

import (
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"tidemark/internal/human"
	"tidemark/internal/offline/indexstats"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
)

const statsHelp = `Stats reads the logs in full to show why lookups are fast or slow, and what retention will do:

  indexes     the number of entries, the bytes of log between them compared with
              index.interval.bytes, and their size compared with the log and segment.index.bytes
  lookups     how many bytes a lookup scans, over all offsets and over all records that a
              timestamp lookup can find (records newer than all before them). The figures
              are Kafka's; Tidemark uses the timestamp summary to avoid long scans by time
  advice      which configs would shorten the scans or shrink the indexes
  timestamps  out-of-order records (how many, the worst and where), records that raise the
              largest timestamp, timestamps in the future, and timestamps that look like
              seconds or microseconds instead of milliseconds
  retention   what the next retention check deletes and why, which segment expires next and
              when, and which segment blocks the deletion of later ones with older timestamps

With --json, it prints one object of type "statistics" per partition.`

const statsExample = `  tidemark log stats /var/lib/kafka/orders-0
  tidemark log stats --segments --topic 'orders*' /var/lib/kafka
  tidemark log stats --json /var/lib/kafka | jq '{topic, partition, p99: .scanBytesByTime.p99}'`

func statsCommand(o *options) *cobra.Command {
	var segments bool
	c := &cobra.Command{
		Use: "stats DIR...", Short: "Show index density, lookup cost, timestamp order and retention",
		Long: statsHelp, Example: statsExample,
		RunE: func(_ *cobra.Command, args []string) error { return o.stats(args, segments) },
	}
	c.Flags().BoolVar(&segments, "segments", false, "show each segment too")
	return c
}

func (o *options) stats(args []string, segments bool) error {
	o.KeepCacheCold()
	in, err := o.openTargets(args)
	if err != nil {
		return err
	}
	bar := o.startProgress("stats", in.targets)
	defer bar.End()
	return o.eachPartition(in.targets, func(t target.Target) error {
		s, err := inspect.ComputeStatistics(o.FS, t, in.settings, o.Env.Now(), bar.Add)
		if err != nil {
			return err
		}
		o.omitCorrupt(t, s.CorruptParts)
		if o.JSON {
			return o.emitFor(t, s)
		}
		printStats(o.Env.Stdout, s, in.zone)
		if !t.IsMetadata() {
			printRetention(o.Env.Stdout, s, in.zone)
		}
		if !segments {
			return nil
		}
		return printSegmentStats(o.Env.Stdout, s, in.zone)
	})
}

func printStats(w io.Writer, s *inspect.Statistics, zone *time.Location) {
	var offsets, times int64
	for _, g := range s.Segments {
		offsets, times = offsets+g.OffsetEntries, times+g.TimeEntries
	}
	fmt.Fprintf(w, "%s-%d: %s, %s, %s, %s\n", s.Topic, s.Partition, numFmt.Count(int64(len(s.Segments)), "segment"),
		numFmt.Count(s.Batches, "batch", "batches"), numFmt.Count(s.Records, "record"), human.FormatBytes(s.LogBytes))
	fmt.Fprintf(w, "  indexes     %s and %s, %s", numFmt.Count(offsets, "offset entry", "offset entries"),
		numFmt.Count(times, "time entry", "time entries"), human.FormatBytes(s.IndexBytes))
	if s.LogBytes > 0 {
		fmt.Fprintf(w, " (%.3f%% of the log)", 100*float64(s.IndexBytes)/float64(s.LogBytes))
	}
	fmt.Fprintf(w, "; segment.index.bytes=%d\n", s.SegmentIndexBytes)
	if d := s.BetweenEntries; d.Count > 0 {
		assumed := ""
		if !s.IntervalKnown {
			assumed = " (assumed; the topic's value is unknown)"
		}
		fmt.Fprintf(w, "  density     an entry every %s on average, %s at most; index.interval.bytes=%d%s\n",
			human.FormatBytes(d.Mean), human.FormatBytes(d.Max), s.IndexIntervalBytes, assumed)
	}
	printScan(w, "by offset", s.ScanByOffset)
	printScan(w, "by time without a summary", s.ScanByTime)
	printVerdict(w, s)
	t := s.Timestamps
	fmt.Fprintf(w, "  timestamps  first %s, smallest %s, largest %s\n", human.FormatTime(t.First, zone),
		human.FormatTime(t.Smallest, zone), human.FormatTime(t.Largest, zone))
	if s.Records > 0 {
		fmt.Fprintf(w, "              %s the largest timestamp, %s out of order (%.1f%%)",
			numFmt.Count(t.MovesMaximum, "record raises", "records raise"), numFmt.Count(t.OutOfOrder, "is", "are"),
			100*float64(t.OutOfOrder)/float64(s.Records))
		if t.OutOfOrder > 0 {
			fmt.Fprintf(w, ", the worst by %s at offset %d", human.FormatDuration(t.WorstLagMs), t.WorstLagOffset)
		}
		fmt.Fprintln(w)
	}
	if t.None > 0 {
		fmt.Fprintf(w, "              %s no timestamp: timestamp lookups never find such records\n",
			numFmt.Count(t.None, "record has", "records have"))
	}
	printOutlier(w, "more than an hour in the future, which delays retention", t.Future, zone)
	printOutlier(w, "apparently in seconds, not milliseconds", t.Seconds, zone)
	printOutlier(w, "apparently in microseconds or nanoseconds", t.Microseconds, zone)
}

// printVerdict prints the advice for a partition, or why it needs none.
func printVerdict(w io.Writer, s *inspect.Statistics) {
	const indent = "              "
	for _, a := range s.Advice {
		fmt.Fprintf(w, "  advice      %s\n%s%s\n", a.Problem, indent, a.Fix)
	}
	switch {
	case len(s.Advice) > 0 || s.Batches == 0:
	case s.OnlyTidemark && s.Indexes.HasTimeGaps():
		fmt.Fprintln(w, indent+"fine: Tidemark uses timestamp summaries and reads at most about 64 KiB and one batch")
	case max(s.ScanByOffset.P99, s.ScanByTime.P99) < indexstats.LongScan:
		fmt.Fprintln(w, indent+"fine: the scans are short")
	default:
		fmt.Fprintf(w, "%snothing to change; the batches that lookups find have up to %s\n", indent,
			human.FormatBytes(s.AnswerBatches.Max))
	}
}

func printScan(w io.Writer, what string, d inspect.Distribution) {
	if d.Count > 0 {
		fmt.Fprintf(w, "  lookups     %s scan %s on average, half of them up to %s, 90%% %s, 99%% %s, at most %s\n", what,
			human.FormatBytes(d.Mean), human.FormatBytes(d.P50), human.FormatBytes(d.P90),
			human.FormatBytes(d.P99), human.FormatBytes(d.Max))
	}
}

func printOutlier(w io.Writer, what string, o inspect.Outlier, zone *time.Location) {
	if o.Count > 0 {
		fmt.Fprintf(w, "              %s %s (the first: offset %d, %d = %s)\n", numFmt.Count(o.Count, "record"), what,
			o.Offset, o.Timestamp, human.FormatTime(o.Timestamp, zone))
	}
}

func printRetention(w io.Writer, s *inspect.Statistics, zone *time.Location) {
	r, local := s.Retention, ""
	if r.Tiered {
		local = "local."
	}
	fmt.Fprintf(w, "  retention   cleanup.policy=%s %sretention.ms=%d %sretention.bytes=%d\n", r.Policy, local,
		r.RetentionMs, local, r.RetentionBytes)
	if r.Tiered {
		fmt.Fprintln(w, "              the topic is tiered: a local segment is deleted only after it has been uploaded")
	}
	if r.Assumed {
		fmt.Fprintln(w, "              this assumes the defaults; specify other settings with --set or --config")
	}
	if r.Expired > 0 {
		fmt.Fprintf(w, "              the next retention check deletes %s (%s)\n", numFmt.Count(int64(r.Expired), "segment"),
			r.ExpiredReason)
	}
	if r.NextBase >= 0 {
		fmt.Fprintf(w, "              segment %d expires next, on %s\n", r.NextBase, human.FormatTime(r.NextDueMs,
			zone))
	}
	if r.HeldBy >= 0 {
		fmt.Fprintf(w, "              segment %d keeps later segments with older data from being deleted\n", r.HeldBy)
	}
}

func printSegmentStats(out io.Writer, s *inspect.Statistics, zone *time.Location) error {
	w := tabwriter.NewWriter(out, 0, 4, 2, ' ', 0)
	fmt.Fprintln(w, "  SEGMENT\tLOG\tOFFSET ENTRIES\tTIME ENTRIES\tSCAN P99\tLARGEST TIME\tRETENTION DUE")
	for _, g := range s.Segments {
		due := "never"
		if g.DueMs >= 0 {
			due = human.FormatTime(g.DueMs, zone)
		}
		fmt.Fprintf(w, "  %020d\t%s\t%d\t%d\t%s\t%s\t%s\n", g.BaseOffset, human.FormatBytes(g.SizeBytes),
			g.OffsetEntries,
			g.TimeEntries,
			human.FormatBytes(g.ScanP99), human.FormatTime(g.LargestTimestamp, zone), due)
	}
	return w.Flush()
}
