package logcmd

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/human"
	"tidemark/internal/observe/timeline"
	"tidemark/internal/offline/target"
)

// histogramRun computes the histogram of one topic.
type histogramRun struct {
	*selection
	step        int64 // the length of a bar in ms, or -1 to choose one
	first, last int64 // time range of the records; -1 if there are none
	estimator   timeline.Estimator
	out         histogram
}

func newHistogramRun(s *selection, topic string, step int64, exact bool) *histogramRun {
	return &histogramRun{selection: s, step: step, first: -1, last: -1,
		out: histogram{Type: "histogram", Topic: topic, Exact: exact, Bars: []timeline.Bar{}}}
}

// print computes and prints the bars of the partitions that can be read.
func (r *histogramRun) print(targets []target.Target) error {
	fill := r.estimate
	if r.out.Exact {
		fill = r.countRecords
	}
	readable, status := fill(targets)
	return cmp.Or(r.printBars(readable), status)
}

// estimate fills the bars from the indexes. It makes two passes over the partitions, to find the time range and to fill
// the bars, so that only one log is open at a time.
func (r *histogramRun) estimate(targets []target.Target) (readable []target.Target, status error) {
	readable = r.eachLog(targets, r.measure)
	if err := r.makeBars(); err != nil {
		return nil, err
	}
	if readable = r.eachLog(readable, r.addEstimates); len(readable) < len(targets) {
		status = &cli.Exit{Code: 2}
	}
	return readable, status
}

// eachLog calls fn for each log, prints failures, and returns the partitions that succeeded.
func (r *histogramRun) eachLog(targets []target.Target, fn func(*timeline.Log) error) []target.Target {
	visit := func(t target.Target) error {
		reader, err := target.OpenLog(r.FS, t, r.configOf(t))
		if err != nil {
			return cmp.Or(t.LinkError(), err)
		}
		defer reader.Close()
		log, err := new(timeline.Cache).Open(r.ctx, reader)
		if err == nil { // remote log metadata lacks the start time of the first segment
			err = log.LoadSegmentIndexes(&log.Placed[0])
		}
		if err != nil {
			return err
		}
		return fn(log)
	}
	return slices.DeleteFunc(slices.Clone(targets), func(t target.Target) bool {
		err := r.tiers.watch(t, visit)
		if err != nil {
			r.printFailure(t, err)
		}
		return err != nil
	})
}

// measure extends the time range to include the timestamps in a log's indexes.
func (r *histogramRun) measure(log *timeline.Log) error {
	first, last, err := log.TimeRange(r.Env.Now().UnixMilli())
	if err == nil && last >= 0 {
		r.last = max(r.last, last)
		if r.first < 0 || first < r.first {
			r.first = first
		}
	}
	return err
}

func (r *histogramRun) makeBars() error {
	from, to, step := r.first, r.last+1, r.step
	if given := r.wanted.FromTime; given != nil {
		from = timeline.ClampTimestamp(*given)
	}
	if given := r.wanted.ToTime; given != nil {
		to = timeline.ClampTimestamp(*given)
	}
	if r.last < 0 || from >= to {
		return nil
	}
	if step < 0 {
		step = timeline.Step(to-from, defaultBars)
	}
	if n := (to - from) / step; n > maxBars {
		return fmt.Errorf("%s would get %s bars, and the limit is %s: specify a longer --by, or --from and --to",
			r.out.Topic, numFmt.Number(n), numFmt.Number(maxBars))
	}
	r.out.StepMs, r.out.Bars = step, timeline.NewBars(from, to, step, r.zone)
	return nil
}

func (r *histogramRun) addEstimates(log *timeline.Log) error {
	bars := slices.Clone(r.out.Bars) // a log that fails must add nothing
	err := refine(log, bars)
	if err == nil {
		r.warnOfMissingTimeIndex(log)
		err = log.AddTo(r.ctx, bars, &r.estimator)
	}
	if err == nil {
		r.out.Bars = bars
		r.out.Outside += log.End - log.Start // printBars subtracts the offsets in the bars
	}
	return err
}

// refine reads the indexes of the remote segments in the bars' time range, unless there are too many segments.
func refine(log *timeline.Log, bars []timeline.Bar) error {
	if len(bars) == 0 {
		return nil
	}
	return timeline.LoadRemoteIndexes([]*timeline.Log{log}, bars[0].From, bars[len(bars)-1].To)
}

func (r *histogramRun) warnOfMissingTimeIndex(log *timeline.Log) {
	for i := range log.Placed {
		if s := &log.Placed[i]; s.NoTimestamps && s.SizeBytes > 0 {
			fmt.Fprintf(r.Env.Stderr, "warning: %s: segments with no usable time index are counted at their file "+
				"modification time; --exact reads the records\n", log.Dir())
			return
		}
	}
}

func (r *histogramRun) printBars(targets []target.Target) error {
	if len(targets) == 0 {
		return nil
	}
	h := &r.out
	highest := int64(1)
	for _, t := range targets {
		h.Partitions = append(h.Partitions, t.Partition)
		h.Dirs = append(h.Dirs, t.Dir)
	}
	for _, b := range h.Bars {
		h.Outside -= b.Offsets.About
		highest = max(highest, b.Offsets.About)
	}
	if r.JSON {
		return r.Emit(r.withOmitted(h, h.Topic, h.Dirs...))
	}
	name, what := h.Dirs[0], "offsets per "+human.FormatDuration(h.StepMs)+", from the indexes"
	if len(targets) > 1 {
		name = fmt.Sprintf("%s, %d partitions", h.Topic, len(targets))
	}
	if len(h.Bars) == 0 {
		what = "no records to show"
	} else if h.Exact {
		what = "records per " + human.FormatDuration(h.StepMs)
	}
	fmt.Fprintf(r.Env.Stdout, "%s: %s\n", name, what)
	for _, b := range h.Bars {
		fmt.Fprintln(r.Env.Stdout, r.line(b, highest))
	}
	if !h.Exact && len(h.Bars) > 0 {
		fmt.Fprintln(r.Env.Stdout, "late records are counted where they were written, and the ranges assume intact indexes; "+
			"--exact reads the records")
	}
	if h.Outside > 0 {
		fmt.Fprintf(r.Env.Stdout, "not in these bars: %s\n", numFmt.Count(h.Outside, "offset"))
	}
	return nil
}

func (r *histogramRun) line(b timeline.Bar, highest int64) string {
	from := time.UnixMilli(b.From).In(r.zone).Format(time.RFC3339)
	if r.out.StepMs%timeline.Second != 0 || b.From%timeline.Second != 0 {
		from = human.FormatTime(b.From, r.zone)
	}
	n := b.Offsets
	text := fmt.Sprintf("%s  %*s  %10s  %-*s", from, len(numFmt.Number(highest)), numFmt.Number(n.About),
		human.FormatBytes(b.Bytes.About), barWidth,
		strings.Repeat("#", int(math.Ceil(barWidth*float64(max(n.About, 0))/float64(highest)))))
	if n.Least != n.Most {
		text += fmt.Sprintf("  %s to %s", numFmt.Number(n.Least), numFmt.Number(n.Most))
	}
	if b.Late > 0 {
		text += fmt.Sprintf(", %s may belong earlier", numFmt.Number(b.Late))
	}
	return strings.TrimRight(text, " ")
}
