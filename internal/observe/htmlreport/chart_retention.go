package htmlreport

import (
	"fmt"
	"strings"
)

// retentionChart draws a bar for each segment, from its newest record until retention may delete it. It returns nil
// if nothing is deleted by age.
func (p *partitionReport) retentionChart() *drawing {
	segments := p.Stats.Segments
	const most, row = 24, 9
	shown := segments[:min(len(segments), most)]
	if p.Stats.Retention.RetentionMs < 0 || !strings.Contains(p.Stats.Retention.Policy, "delete") || len(shown) == 0 {
		return nil
	}
	d := newDrawing(halfWidth, int64(len(shown)*row+38), "Retention of "+p.Target.Name())
	low, high := p.report.nowMs, p.report.nowMs
	for _, g := range shown {
		low, high = min(low, max(g.LargestTimestamp, 0)),
			max(high, min(g.DueMs, p.report.nowMs+10*p.Stats.Retention.RetentionMs))
	}
	for i, g := range shown {
		x, end := scale(min(max(g.LargestTimestamp, low), high), low, high, halfWidth-2),
			scale(min(g.DueMs, high), low, high, halfWidth)
		class := "due"
		if g.DueMs <= p.report.nowMs {
			class = "due over"
		} else if g.DueMs > g.LargestTimestamp+p.Stats.Retention.RetentionMs+1 {
			class = "due held"
		}
		d.rect(x, coordinate(i*row)+2, end-x, row-2, class,
			fmt.Sprintf("segment %d: newest record %s, expires on %s", g.BaseOffset,
				p.report.time(g.LargestTimestamp), p.report.time(g.DueMs)))
	}
	now := scale(p.report.nowMs, low, high, halfWidth)
	d.line(now, 0, now, coordinate(len(shown)*row+4), "now")
	anchor := "middle"
	if now < 20 {
		anchor = "start"
	} else if now > halfWidth-20 {
		anchor = "end"
	}
	d.text(now, coordinate(len(shown)*row+18), "label strong", anchor, "now")
	which := "each segment"
	if len(segments) > most {
		which = fmt.Sprintf("first %d segments", most)
	}
	d.text(0, coordinate(len(shown)*row+34), "label", "start", "time → "+which+", from newest record to expiry")
	return d
}
