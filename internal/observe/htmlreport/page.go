package htmlreport

import (
	"context"
	_ "embed" // the style
	"io"

	"tidemark/internal/human"
	"tidemark/internal/observe/web"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/storage/layout"
)

//go:embed report.css
var reportStyle string

const assumedNote = "This assumes the defaults; give other settings with --set or --config."

func (r *report) write(ctx context.Context, s *source, w io.Writer) error {
	p := new(web.HTML)
	file := web.File{HTML: p, Source: s, Now: s.o.Now.In(r.zone)}
	p.Begin(r.Title+": log report", "#top", r.Made, web.Markup(reportStyle))
	p.Put("<h1>Log report</h1>\n<p class=\"lead\"><code>%v</code></p>\n", r.Title)
	file.Front(ctx)
	r.findings(p)
	r.partitions(p)
	done := map[string]bool{}
	for _, one := range r.Drawn {
		if topic := one.Target.Topic; !done[topic] {
			done[topic] = true
			if err := s.drawTopic(ctx, file, topic); err != nil {
				return err
			}
		}
	}
	p.End()
	_, err := io.WriteString(w, p.String())
	return err
}

func (r *report) tiles(p *web.HTML) {
	p.Put("<div class=\"tiles\">\n")
	p.Tile(len(r.Partitions), "partitions")
	p.Tile(r.Summary.Segments, "segments")
	p.Tile(phrase.Number(r.Summary.Records), "records")
	p.Tile(human.FormatBytes(r.LogBytes), "of log")
	p.Tile(human.FormatBytes(r.IndexBytes), "of index entries")
	if r.Summary.Found() == 0 {
		p.Put("<div><b class=\"good\">none</b>findings</div>\n")
	} else {
		counted := r.Summary.Findings
		p.Put("<div><b class=\"%v\">%v / %v / %v</b>errors / warnings / notes</div>\n", r.Findings[0].Severity,
			counted[inspect.Error], counted[inspect.Warning], counted[inspect.Note])
	}
	p.Put("</div>\n")
}

func (r *report) findings(p *web.HTML) {
	p.Put("\n<section class=\"card\">\n<h2>Findings</h2>\n")
	r.tiles(p)
	if len(r.Findings) == 0 {
		p.Put("<p class=\"good\">No problems found: all batches, indexes and other files are consistent.</p>\n</section>\n")
		return
	}
	p.Put(`<div class="scroll"><table class="stack">
<tr><th>Severity</th><th>What</th><th>Where</th><th>Breaks</th><th>Repair</th></tr>
`)
	for _, f := range r.Findings {
		p.Put("<tr><td class=\"%v\">%v</td><td>%v: %v", f.Severity, f.Severity, f.Kind, f.What)
		if f.Count > 1 {
			p.Put(" (the first of %v)", f.Count)
		}
		p.Put("</td>\n<td><code>%v</code>", f.File)
		if f.Pos >= 0 {
			p.Put(" position %v", f.Pos)
		}
		if f.Offset >= 0 {
			p.Put(" offset %v", f.Offset)
		}
		p.Put("</td><td>%v</td><td>%v</td></tr>\n", f.Breaks, f.Repair)
	}
	p.Put("</table></div>\n")
	if r.More > 0 {
		p.Put("<p class=\"soft\">and %v more: see tidemark log verify</p>\n", r.More)
	}
	p.Put("</section>\n")
}

func (r *report) partitions(p *web.HTML) {
	p.Put(`
<section class="card">
<h2>Partitions</h2>
<div class="scroll"><table>
<tr><th>Partition</th><th class="n">Segments</th><th class="n">Records</th><th class="n">Log</th>` +
		`<th>Largest time</th><th class="n">Out of order</th><th class="n">Scan p99 by offset</th>` +
		`<th class="n">by time</th><th class="n">Findings</th></tr>
`)
	for _, one := range r.Partitions {
		if one.anchor == "" {
			p.Put("<tr><td>%v", one.Target.Name())
		} else {
			p.Put(`<tr><td><a href="#%v">%v</a>`, one.anchor, one.Target.Name())
		}
		if one.Target.State != layout.Live {
			p.Put(" (%v)", one.Target.State)
		}
		s := one.Stats
		p.Put("</td>")
		p.Numbers(len(s.Segments), phrase.Number(s.Records), human.FormatBytes(s.LogBytes))
		p.Put("<td>%v</td>", r.time(s.Timestamps.Largest))
		p.Numbers(phrase.Number(s.Timestamps.OutOfOrder), human.FormatBytes(s.ScanByOffset.P99),
			human.FormatBytes(s.ScanByTime.P99), one.Findings)
		p.Put("</tr>\n")
	}
	p.Put("</table></div>\n")
	if len(r.Drawn) < len(r.Partitions) {
		p.Put("<p class=\"soft\">Charts follow for %v of them, chosen by findings and size. Empty ones have none.</p>\n",
			len(r.Drawn))
	}
	p.Put("</section>\n")
}

// write draws what only a full scan of a partition shows.
func (one *partitionReport) write(p *web.HTML) {
	p.Put(`
<details class="card scan"><summary>Full scan of <code>%v</code></summary>
<h3>Timestamps by offset</h3>
%v
`, one.Target.Dir, one.offsetTime())
	p.Put(`<p class="soft key"><span><i style="background:var(--accent)"></i>batch</span>` +
		`<span><i style="background:var(--late)"></i>older than an earlier batch</span>` +
		`<span><i style="background:var(--bad)"></i>in the future</span>` +
		`<span><i class="off"></i>off the scale, drawn at the edge</span></p>
`)
	writeTimestamps(p, &one.Stats.Timestamps)
	p.Put(`<h3>Bytes that look-ups scan</h3>
<div class="pair"><div>%v</div><div>%v</div></div>
<div class="pair">
<div><h3>Page cache</h3>%v</div>
<div><h3>Retention</h3>%v
`, one.scans("by offset", one.Stats.ScanByOffset), one.scans("by time", one.Stats.ScanByTime),
		one.heat(), one.timeline())
	one.retention(p)
	p.Put("</div>\n</div>\n")
	one.segments(p)
	p.Put("</details>\n")
}

func writeTimestamps(p *web.HTML, t *inspect.Timestamps) {
	p.Put("<p class=\"soft\">%v records raise the largest timestamp, %v are out of order", phrase.Number(t.MovesMaximum),
		phrase.Number(t.OutOfOrder))
	if t.OutOfOrder > 0 {
		p.Put(", the worst by %v at offset %v", human.FormatSpan(t.WorstLagMs), t.WorstLagOffset)
	}
	p.Put(".")
	if t.None > 0 {
		p.Put(" %v have no timestamp.", phrase.Number(t.None))
	}
	odd := func(o inspect.Outlier, what string) {
		if o.Count > 0 {
			p.Put(" <span class=\"warning\">%v %v</span> (first: offset %v).", phrase.Number(o.Count), what, o.Offset)
		}
	}
	odd(t.Future, "in the future")
	if t.Future.Count > 0 {
		p.Put(" Look-ups by time stop there, and retention by time keeps that segment and all later ones.")
	}
	odd(t.Seconds, "look like seconds")
	odd(t.Microseconds, "look like microseconds")
	p.Put("</p>\n")
}

func (one *partitionReport) retention(p *web.HTML) {
	if one.Target.IsMetadata() {
		p.Put("<p class=\"soft\">Topic retention does not apply to the metadata log.</p>")
		return
	}
	r := one.Stats.Retention
	p.Put("<p class=\"soft\">cleanup.policy=%v retention.ms=%v retention.bytes=%v.", r.Policy, r.RetentionMs,
		r.RetentionBytes)
	if r.Assumed {
		p.Put(" " + assumedNote)
	}
	if r.Expired > 0 {
		p.Put(" The next pass deletes %v segments (%v).", r.Expired, r.ExpiredReason)
	}
	if r.NextBase >= 0 {
		p.Put(" Segment %v expires next, on %v.", r.NextBase, one.report.time(r.NextDueMs))
	}
	if r.HeldBy >= 0 {
		p.Put(" Segment %v keeps later segments with older data from being deleted.", r.HeldBy)
	}
	p.Put("</p>")
}

func (one *partitionReport) segments(p *web.HTML) {
	p.Put(`<details><summary>%v segments</summary>
<div class="scroll"><table>
<tr><th>Base offset</th><th class="n">Log</th><th class="n">Offset entries</th><th class="n">Time entries</th>`+
		`<th class="n">Scan p99</th><th>Largest time</th></tr>
`, len(one.Stats.Segments))
	for i, s := range one.Stats.Segments {
		if i == maxListed {
			p.Put(`<tr><td colspan="6">… and %v more: tidemark log stats --segments</td></tr>`, len(one.Stats.Segments)-i)
			break
		}
		p.Put("<tr><td>%v</td>", s.BaseOffset)
		p.Numbers(human.FormatBytes(s.SizeBytes), s.OffsetEntries, s.TimeEntries, human.FormatBytes(s.ScanP99))
		p.Put("<td>%v</td></tr>\n", one.report.time(s.LargestTimestamp))
	}
	p.Put("</table></div></details>\n")
}
