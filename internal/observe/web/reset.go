package web

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"tidemark/internal/cluster/suggestion"
	"tidemark/internal/human"
	"tidemark/internal/human/printable"
	"tidemark/internal/human/shell"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/commitlog"
	recordfilter "tidemark/internal/storage/search/filter"
	"tidemark/internal/storage/search/logsearch"
	"tidemark/record"
)

// resetPanel shows the command that resets a group's offsets to the selected time. The web UI itself changes nothing.
type resetPanel struct {
	Kept    []parameter
	Open    bool // the user has submitted the form
	Moment  string
	Group   string
	Groups  []string      // groups that read the topic
	Command shell.Command // "" if the group name has unprintable characters
	Secured bool          // the listener in the command requires SASL or TLS
	Replays []string      `json:"Markers"` // where the command would also replay older records
	Only    string        // the partition, if the command resets only one
	Whole   string        // the URL of the reset for all partitions, if Only is set
}

func (v *view) resetPanel(image *metadata.Image, page *TopicPage) *resetPanel {
	kept := append(v.parameters(append([]string{"show"}, keptKeys...)...), parameter{"at", human.TimeArgument(v.at)})
	kept = slices.DeleteFunc(kept, func(p parameter) bool { return p.Key == "reset" }) // the form has a field for it
	r := &resetPanel{Kept: kept, Replays: page.Replays,
		Moment: v.format(v.at, toFraction+" MST"), Group: v.values.Get("reset"), Open: v.values.Has("reset")}
	if c := page.Consumers; c != nil {
		for _, g := range c.Groups {
			if g.ID != "" && printable.Line(g.ID) == g.ID {
				r.Groups = append(r.Groups, g.ID)
			}
		}
	}
	// If there are several groups, none is preselected, so that nobody runs the command for the wrong one.
	if r.Group == "" && len(r.Groups) == 1 {
		r.Group = r.Groups[0]
	}
	if printable.Line(r.Group) != r.Group {
		return r
	}
	topic := v.topic
	if v.partition != unset {
		r.Only = itoa(v.partition)
		r.Whole = v.chartURL("partition", "", "at", human.TimeArgument(v.at), "reset", r.Group) + "#reset"
		topic += ":" + r.Only
	}
	var server string
	server, r.Secured = suggestion.BootstrapServer(image.Brokers())
	r.Command = shell.Tidemark("kafka-consumer-groups").Flag("--bootstrap-server", server).
		Flag("--group", cmp.Or(r.Group, "GROUP")).Flag("--topic", topic).Add("--reset-offsets")
	switch text := v.timeFlag(v.at); {
	case v.at == endsOfLog[earliest]:
		r.Moment, r.Command = "the start of the log", r.Command.Add("--to-earliest")
	case text == latest:
		r.Command = r.Command.Add("--to-latest")
	default:
		r.Command = r.Command.Flag("--to-datetime", text)
	}
	return r
}

// olderRecords describes the records after the result of a lookup that are older than its time.
type olderRecords struct {
	Start    commitlog.TimestampOffset // the result of the lookup
	Count    int64                     // among the records in the next lookAheadBytes
	OldestMs int64
}

const lookAheadBytes = 256 << 10

// checkLookup examines only the start of what a consumer would read from the local log, because a page does this for
// every partition. At most one of its results is set.
func (v *view) checkLookup(ctx context.Context, p *loadedPartition) (*logsearch.MarkerHit, *olderRecords) {
	if ctx.Err() != nil {
		return nil, nil
	}
	found, ok, _ := p.Log.OffsetForTime(v.at, p.HighWatermark, nil) // the list of records reports errors
	if !ok {
		return nil, nil
	}
	if marker := newFinder(p.Log, v.memory).CheckLookup(ctx, found.Offset, p.HighWatermark, v.at); marker != nil {
		return marker, nil
	}
	older := &olderRecords{Start: found, OldestMs: v.at}
	next := logsearch.Search{Filter: recordfilter.Offsets(found.Offset, p.HighWatermark), Memory: v.memory,
		MaxWork: lookAheadBytes}
	next.SkipMarkers = true
	_ = next.Run(ctx, p.Log, func(_ *commitlog.Batch, r *record.Record) bool {
		if 0 <= r.Timestamp && r.Timestamp < v.at {
			older.Count++
			older.OldestMs = min(older.OldestMs, r.Timestamp)
		}
		return true
	})
	if older.Count == 0 {
		return nil, nil
	}
	return nil, older
}

// replays describes the partitions in which a lookup of the selected time also leads to older records.
func (v *view) replays() (all []string) {
	for _, p := range v.shown {
		if p.Marker != nil {
			all = append(all, fmt.Sprintf("In partition %d, %v.", p.ID, p.Marker))
		} else if o := p.Older; o != nil {
			all = append(all, fmt.Sprintf("In partition %d, a consumer starts at offset %d, whose timestamp is %s. It then "+
				"reads at least %s from before the requested time, back to %s.", p.ID, o.Start.Offset,
				v.format(o.Start.Timestamp, toFraction), numFmt.Count(o.Count, "record"), v.format(o.OldestMs, toFraction)))
		}
	}
	return atMost(all, maxRows)
}

// datetime formats t for --to-datetime. It includes the zone offset, because the tool would otherwise assume UTC. The
// tool accepts only offsets in whole minutes, so other times are converted to UTC.
func datetime(t time.Time) string {
	if _, offset := t.Zone(); offset%60 != 0 {
		t = t.UTC()
	}
	return t.Format("2006-01-02T15:04:05.000Z07:00")
}
