package logcmd

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"tidemark/internal/human"
	"tidemark/internal/observe/timeline"
	"tidemark/internal/offline/target"
)

// histogramRun makes the histogram of one topic. It passes over the partitions twice, to find the span and to fill the
// bars, so that only one log is open at a time.
type histogramRun struct {
	*options
	in          input
	q           histogramQuery
	bar         *progress
	first, last int64 // the times of the data; -1 if there is none
	passes      int64 // over the records
	out         histogram
}

// eachLog prints failures, and returns the other targets.
func (r *histogramRun) eachLog(ctx context.Context, targets []target.Target,
	do func(context.Context, *timeline.Log) error) []target.Target {
	visit := func(t target.Target) error {
		cfg, _ := r.in.settings.Topic(t)
		reader, err := target.OpenLog(r.fs, t, cfg)
		if err != nil {
			return cmp.Or(t.Lost(), err)
		}
		defer reader.Close()
		log, err := new(timeline.Cache).Open(ctx, reader)
		if err != nil {
			return err
		}
		return do(ctx, log)
	}
	return slices.DeleteFunc(slices.Clone(targets), func(t target.Target) bool {
		err := visit(t)
		if err != nil {
			r.printFailure(t, err)
		}
		return err != nil
	})
}

// measure widens the span to include a log. An index does not show the oldest record, so --exact reads them all.
func (r *histogramRun) measure(ctx context.Context, log *timeline.Log) error {
	now := r.env.Now().UnixMilli()
	first, last, err := log.Span(now)
	if err == nil && r.q.exact && (r.q.from < 0 || r.q.to < 0) {
		r.passes = 2
		first, last, err = log.ReadSpan(ctx, now, r.reading())
	}
	if err == nil && last >= 0 {
		if r.last = max(r.last, last); r.first < 0 || first < r.first {
			r.first = first
		}
	}
	return err
}

func (r *histogramRun) reading() timeline.Reading {
	return timeline.Reading{Progress: func(bytes int64) { r.bar.add(bytes / max(r.passes, 1)) }}
}

func (r *histogramRun) makeBars() error {
	from, to, step := r.q.from, r.q.to, r.q.step
	if from < 0 {
		from = r.first
	}
	if to < 0 {
		to = r.last + 1
	}
	if r.last < 0 || from >= to {
		return nil
	}
	if step < 0 {
		step = timeline.Step(to-from, usualBars)
	}
	if n := (to - from) / step; n > mostBars {
		return fmt.Errorf("%s would get %s bars, and the limit is %s: give a longer --by, or --from and --to",
			r.out.Topic, phrase.Number(n), phrase.Number(mostBars))
	}
	r.out.StepMs, r.out.Bars = step, timeline.NewBars(from, to, step, r.in.zone)
	return nil
}

func (r *histogramRun) count(ctx context.Context, log *timeline.Log) (err error) {
	bars := slices.Clone(r.out.Bars) // a log that fails must add nothing
	if r.q.exact {
		err = log.CountInto(ctx, bars, r.reading())
	} else {
		r.warnOfTimeless(log)
		err = log.AddTo(ctx, bars)
	}
	if err == nil {
		r.out.Bars, r.out.Outside = bars, r.out.Outside+log.End-log.Start
	}
	return err
}

func (r *histogramRun) warnOfTimeless(log *timeline.Log) {
	for i := range log.Placed {
		if s := &log.Placed[i]; s.Timeless && s.SizeBytes > 0 {
			fmt.Fprintf(r.env.Stderr, "warning: %s: segments with no usable time index count at the time of their "+
				"files; --exact reads the records\n", log.Dir())
			return
		}
	}
}

func (r *histogramRun) print(targets []target.Target) error {
	if len(targets) == 0 {
		return nil
	}
	h, highest := &r.out, int64(1)
	for _, t := range targets {
		h.Partitions, h.Dirs = append(h.Partitions, t.Partition), append(h.Dirs, t.Dir)
	}
	for _, b := range h.Bars {
		h.Outside, highest = h.Outside-b.Offsets.About, max(highest, b.Offsets.About)
	}
	if r.json {
		return r.emit(h)
	}
	name, what := h.Dirs[0], "offsets per "+human.FormatSpan(h.StepMs)+", from the indexes"
	if len(targets) > 1 {
		name = fmt.Sprintf("%s, %d partitions", h.Topic, len(targets))
	}
	if len(h.Bars) == 0 {
		what = "no records to show"
	} else if h.Exact {
		what = "records per " + human.FormatSpan(h.StepMs)
	}
	fmt.Fprintf(r.env.Stdout, "%s: %s\n", name, what)
	for _, b := range h.Bars {
		fmt.Fprintln(r.env.Stdout, r.line(b, highest))
	}
	if !h.Exact && len(h.Bars) > 0 {
		fmt.Fprintln(r.env.Stdout, "a late record counts where it was written; the ranges hold if the indexes are right; "+
			"--exact reads the records")
	}
	if h.Outside > 0 {
		fmt.Fprintf(r.env.Stdout, "not in these bars: %s\n", phrase.Count(h.Outside, "offset"))
	}
	return nil
}

func (r *histogramRun) line(b timeline.Bar, highest int64) string {
	from := time.UnixMilli(b.From).In(r.in.zone).Format(time.RFC3339)
	if r.out.StepMs%timeline.Second != 0 {
		from = human.FormatTime(b.From, r.in.zone)
	}
	n := b.Offsets
	text := fmt.Sprintf("%s  %*s  %10s  %-*s", from, len(phrase.Number(highest)), phrase.Number(n.About),
		human.FormatBytes(b.Bytes.About), barWidth,
		strings.Repeat("#", int(math.Ceil(barWidth*float64(max(n.About, 0))/float64(highest)))))
	if n.Least != n.Most {
		text += fmt.Sprintf("  %s to %s", phrase.Number(n.Least), phrase.Number(n.Most))
	}
	if b.Late > 0 {
		text += fmt.Sprintf(", %s may belong earlier", phrase.Number(b.Late))
	}
	return strings.TrimRight(text, " ")
}
