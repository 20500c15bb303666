package web

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"tidemark/internal/cluster/suggestion"
	"tidemark/internal/human"
	"tidemark/internal/human/printable"
	"tidemark/internal/human/shell"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/search/logsearch"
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
	Markers []string      // the partitions in which the command would stop at a marker before much older records
}

func (v *view) resetPanel(image *metadata.Image, c *consumersPanel) *resetPanel {
	kept := append(v.parameters(append([]string{"show"}, keptKeys...)...), parameter{"at", human.TimeArgument(v.at)})
	r := &resetPanel{Kept: kept,
		Moment: v.format(v.at, toFraction+" MST"), Group: v.values.Get("reset"), Open: v.values.Has("reset")}
	for _, p := range v.shown {
		if p.Marker != nil {
			r.Markers = append(r.Markers, fmt.Sprintf("In partition %d, %v.", p.ID, p.Marker))
		}
	}
	if c != nil {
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
		topic += ":" + itoa(v.partition)
	}
	var server string
	server, r.Secured = suggestion.BootstrapServer(image.Brokers())
	r.Command = shell.Tidemark("kafka-consumer-groups").Flag("--bootstrap-server", server).
		Flag("--group", cmp.Or(r.Group, "GROUP")).Flag("--topic", topic).Add("--reset-offsets").
		Flag("--to-datetime", datetime(time.UnixMilli(v.at).In(v.now.Location())))
	return r
}

// markerHit examines only the local log, because a page does this for every partition.
func (v *view) markerHit(ctx context.Context, p *loadedPartition) *logsearch.MarkerHit {
	if ctx.Err() != nil {
		return nil
	}
	found, ok, _ := p.Log.OffsetForTime(v.at, p.HighWatermark, nil) // the list of records reports errors
	if !ok {
		return nil
	}
	return newFinder(p.Log, v.memory).CheckLookup(ctx, found.Offset, p.HighWatermark, v.at)
}

// datetime formats t for --to-datetime. It includes the zone offset, because the tool would otherwise assume UTC. The
// tool accepts only offsets in whole minutes, so other times are converted to UTC.
func datetime(t time.Time) string {
	if _, offset := t.Zone(); offset%60 != 0 {
		t = t.UTC()
	}
	return t.Format("2006-01-02T15:04:05.000Z07:00")
}
