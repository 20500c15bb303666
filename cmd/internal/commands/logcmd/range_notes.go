package logcmd

import (
	"fmt"
	"slices"
	"time"

	"tidemark/internal/human"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
)

func (in input) configOf(t target.Target) commitlog.Config {
	config, _ := in.settings.Topic(t)
	return config
}

// noteDeletedStart prints a note if a time range begins before the oldest remaining records. The exit status does not
// change, because scripts use generous ranges.
func (o *options) noteDeletedStart(in input, r inspect.Range) {
	if !r.Timed() || r.FromOffset != nil {
		return
	}
	fromMs := int64(0)
	if r.FromTime != nil {
		fromMs = *r.FromTime
	}
	// The older records of these logs may still exist elsewhere.
	remoteOnly := map[string]bool{}
	for _, x := range slices.Concat(o.omitted.queued, o.omitted.all) {
		remoteOnly[x.Dir] = remoteOnly[x.Dir] || x.Reason == target.RemoteOnly
	}
	whole := slices.DeleteFunc(slices.Clone(in.targets), func(t target.Target) bool {
		return remoteOnly[t.Dir] || t.Segments != nil || t.IsMetadata()
	})
	if note := inspect.DescribeDeletedStart(o.FS, whole, in.configOf, fromMs, in.zone); note != "" {
		fmt.Fprintln(o.Env.Stderr, "note:", note)
	}
}

// explainEmptyRange prints what each topic holds, after --from and --to have matched nothing in the given partitions.
func (s *selection) explainEmptyRange(targets []target.Target) {
	if s.flags.from+s.flags.to != "" {
		s.noteExtents(s.input, targets)
	}
}

func (o *options) noteExtents(in input, targets []target.Target) {
	topics := byTopic(targets)
	for _, partitions := range topics[:min(len(topics), human.MaxListed)] {
		extents := inspect.LookUpEach(partitions, func(t target.Target) *inspect.Extent {
			e, err := inspect.ReadExtent(o.FS, t, in.configOf(t))
			if err != nil {
				return nil
			}
			return &e
		})
		switch {
		case slices.Contains(extents, nil): // the note is optional
		case len(extents) == 1:
			fmt.Fprintf(o.Env.Stderr, "note: %s: nothing was found in the range; the log holds %s%s\n",
				partitions[0].Name(), offsetsText(extents[0].Start, extents[0].End), timesText(extents, in.zone))
		default:
			fmt.Fprintf(o.Env.Stderr, "note: %s: nothing was found in the range in %d partitions; they hold %s%s\n",
				partitions[0].Topic, len(partitions), numFmt.Count(countOffsets(extents), "offset"),
				timesText(extents, in.zone))
		}
	}
}

func countOffsets(extents []*inspect.Extent) (n int64) {
	for _, e := range extents {
		n += e.End - e.Start
	}
	return n
}

// timesText describes the time range of some logs, or returns "" if it is unknown.
func timesText(extents []*inspect.Extent, zone *time.Location) string {
	var first, last *inspect.Extent
	for _, e := range extents {
		if e.FirstMs >= 0 && (first == nil || e.FirstMs < first.FirstMs) {
			first = e
		}
		if e.LargestMs >= 0 && (last == nil || e.LargestMs > last.LargestMs) {
			last = e
		}
	}
	if first == nil {
		return ""
	}
	text := ", from " + human.FormatTime(first.FirstMs, zone)
	if last != nil {
		text += " to " + human.FormatTime(last.LargestMs, zone)
	}
	if last != nil && last.LargestIsMarker {
		text += " (the time of a transaction marker)"
	}
	return text
}
