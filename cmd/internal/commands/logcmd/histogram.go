package logcmd

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/observe/timeline"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/layout"
)

const histogramHelp = `Histogram prints how much was written to each topic per minute, hour or day, like the chart on
the "Time" page of the web UI. It reads the indexes, and up to 64 MiB of a topic's logs where the
indexes are too coarse for the bars, so it is fast even for a large log.

These bars count offsets, which include transaction markers, aborted records and records
removed by compaction. Each bar shows the range of possible counts, and --from and --to are
extended to full bars. A late record is counted with the newer records around it.

With --exact, a filter or --bootstrap-server, histogram reads the selected records and counts
each at its own timestamp, so the bars add up to what "tidemark log cat" prints.

With --lateness, it prints percentiles of how far the selected records are behind the largest
earlier timestamp in their partitions. They are at most 1% too high.

With --json, it prints one object of type "histogram" or "lateness" per topic.`

const histogramExample = `  tidemark log histogram --topic orders /var/lib/kafka
  tidemark log histogram --by minute --from 'today 14:00' --to 'today 15:00' /var/lib/kafka/orders-0
  tidemark log histogram --from yesterday --topic orders --bootstrap-server kafka1:9092
  tidemark log histogram --lateness --from yesterday --topic orders --bootstrap-server kafka1:9092
  tidemark log histogram --by hour --exact --json /var/lib/kafka/orders-0 | jq '.bars[].offsets.about'`

const (
	defaultBars = 30
	maxBars     = 100_000
	barWidth    = 30 // characters
)

type histogramFlags struct {
	selectionFlags
	by              string
	exact, lateness bool
}

// histogram is the result for one topic.
type histogram struct {
	Type       string         `json:"type"` // "histogram"
	Topic      string         `json:"topic"`
	Partitions []int32        `json:"partitions"`
	Dirs       []string       `json:"dirs"`
	Exact      bool           `json:"exact"`
	StepMs     int64          `json:"stepMs"`
	Outside    int64          `json:"offsetsOutside"` // offsets that are in no bar
	Bars       []timeline.Bar `json:"bars"`
}

func histogramCommand(o *options) *cobra.Command {
	var flags histogramFlags
	c := &cobra.Command{
		Use: "histogram DIR...", Short: "Show records and bytes per minute, hour or day, or how late records are",
		Long: histogramHelp, Example: histogramExample,
		RunE: func(_ *cobra.Command, args []string) error { return o.histograms(args, flags) },
	}
	f := c.Flags()
	f.StringVar(&flags.by, "by", "",
		"`LENGTH` of a bar: second, minute, hour, day, or a duration such as 15m (default: automatic)")
	f.BoolVar(&flags.exact, "exact", false, "read the records instead of the indexes")
	f.BoolVar(&flags.lateness, "lateness", false, "show percentiles of how far timestamps are out of order")
	_ = c.RegisterFlagCompletionFunc("by", cobra.FixedCompletions([]string{"second", "minute", "hour", "day"},
		cobra.ShellCompDirectiveNoFileComp))
	o.addSelectionFlags(c, &flags.selectionFlags)
	return c
}

// parseStep returns the length of a bar in ms, or -1 if text is empty.
func parseStep(text string) (int64, error) {
	named := map[string]int64{"": -1, "second": timeline.Second, "minute": timeline.Minute, "hour": timeline.Hour,
		"day": timeline.Day}
	if step, ok := named[strings.ToLower(text)]; ok {
		return step, nil
	}
	number, inDays := strings.CutSuffix(text, "d")
	if days, err := strconv.ParseInt(number, 10, 16); inDays && err == nil && days > 0 {
		return days * timeline.Day, nil
	}
	if d, err := time.ParseDuration(text); err == nil && d >= time.Millisecond {
		return d.Milliseconds(), nil
	}
	return 0, fmt.Errorf("--by %s: specify second, minute, hour, day, or a length such as 15m or 7d", text)
}

// byTopic groups partition directories by topic. A duplicate or unused directory gets a group of its own.
func byTopic(targets []target.Target) (groups [][]target.Target) {
	groupOf := map[string]int{} // the index in groups, by topic
	seen := map[string]bool{}   // by partition name
	for _, t := range targets {
		if t.State != layout.Live || seen[t.Name()] {
			groups = append(groups, []target.Target{t})
			continue
		}
		if _, known := groupOf[t.Topic]; !known {
			groupOf[t.Topic] = len(groups)
			groups = append(groups, nil)
		}
		seen[t.Name()] = true
		groups[groupOf[t.Topic]] = append(groups[groupOf[t.Topic]], t)
	}
	return groups
}

func (o *options) histograms(args []string, flags histogramFlags) (status error) {
	step, err := parseStep(flags.by)
	if err != nil {
		return err
	}
	if flags.lateness && step > 0 {
		return errors.New("--lateness prints no bars: it cannot be combined with --by")
	}
	s, err := o.openSelection(args, flags.selectionFlags)
	if err != nil {
		return err
	}
	if from, to := s.wanted.FromTime, s.wanted.ToTime; from != nil && to != nil && *from == *to {
		return fmt.Errorf("--from %s is not before --to %s: the range is empty", flags.from, flags.to)
	}
	exact := flags.exact || o.readsCluster() || !s.wanted.Empty() || flags.isolationGiven || flags.explain ||
		s.wanted.FromOffset != nil || s.wanted.ToOffset != nil
	topics := byTopic(s.targets)
	for _, targets := range topics {
		if flags.lateness {
			err = s.printLateness(targets)
		} else {
			err = newHistogramRun(s, targets[0].Topic, step, exact).print(targets)
		}
		switch {
		case err == nil:
		case errors.As(err, new(*cli.Exit)):
			status = err
		case len(topics) == 1 || o.Stdout.Err != nil || o.ctx.Err() != nil:
			return err
		default:
			o.printFailure(targets[0], err)
			status = &cli.Exit{Code: 2}
		}
	}
	return status
}
