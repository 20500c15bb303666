package web

import (
	"context"
	"fmt"
	"strconv"

	"tidemark/internal/observe/timeline"
)

// maxRows limits the tables and lists of a topic's page.
const maxRows = 50

// topicPage writes the page of a topic or of one of its partitions.
func (v *view) topicPage(ctx context.Context, all []Partition) error {
	if err := v.load(ctx, all); err != nil {
		return err
	}
	readers := v.loadReaders(ctx)
	v.heading()
	for _, err := range v.problems[:min(len(v.problems), maxRows)] {
		v.Put("<p class=\"card error\">%v</p>\n", err)
	}
	v.Put(`<section class="card time">`)
	v.controls()
	v.chart(readers)
	v.Put("</section>\n")
	if v.inFile() && v.partition != unset && v.bars != nil {
		v.at = v.first + (v.last-v.first)/2
	}
	if v.at != unset && len(v.parts) > 0 {
		v.walk()
	}
	if v.show != "" {
		v.records(ctx)
	}
	v.writeReaders(readers)
	if v.bars != nil {
		v.Put(`<div class="pair">`)
		v.verdict()
		v.retention()
		v.Put("</div>\n")
	}
	if len(v.parts) > 1 {
		v.partitions()
	}
	return nil
}

func (v *view) heading() {
	switch {
	case v.inFile():
		v.Put("<h1 id=\"%v\">%v</h1>\n", v.anchor, v.name())
	case v.partition != unset:
		v.Put("<h1>%v <span>partition %v</span></h1>\n", link(v.address("partition", ""), v.topic), v.partition)
	default:
		v.Put("<h1>%v</h1>\n", v.topic)
	}
	offsets := int64(0)
	for _, p := range v.parts {
		offsets += p.log.End - p.log.Start
	}
	v.Put(`<p class="lead">%v · %v · %v`, size(v.bytes), phrase.Count(offsets, "offset"),
		phrase.Count(int64(v.segments), "segment"))
	if len(v.parts) > 1 {
		v.Put(" in %v partitions", len(v.parts))
	}
	if v.last != unset {
		v.Put(" · newest record %v", v.moment(v.last))
	}
	v.Put("</p>\n")
}

// controls writes the choice of the unit, which needs only CSS, and of the span.
func (v *view) controls() {
	v.Put(`<div class="head"><div class="switch" role="radiogroup" aria-label="Unit of the bars">
<label><input type="radio" name="unit%[1]v" value="records" checked>Records</label>
<label><input type="radio" name="unit%[1]v" value="bytes">Bytes</label></div>`, v.anchor)
	if v.inFile() {
		v.Put("</div>\n")
		return
	}
	v.Put(`<nav class="switch" aria-label="Span">`)
	for _, choice := range [][2]string{{"1h ago", "Hour"}, {"24h ago", "Day"}, {"7d ago", "Week"}, {"", "All"}} {
		current := v.values.Get("from") == choice[0] && v.to == unset && v.show != showTail
		v.Put(`<a href="%v"%v>%v</a>`, v.address("from", choice[0], "to", ""), when(current, ` aria-current="true"`),
			choice[1])
	}
	live := []string{"from", "15m ago", "to", "", "show", showTail}
	if v.bytes > smallLogBytes { // a live chart is drawn again every few seconds
		live = append(live, "exact", "")
	}
	v.Put(`<a href="%v"%v>Live</a></nav></div>`, v.address(live...), when(v.show == showTail, ` aria-current="true"`))
}

func (v *view) form() {
	v.Put(`<details class="fold" open><summary>Go to a time</summary><form class="fields">`+
		`<input type="hidden" name="topic" value="%v">`, v.topic)
	field := func(label, key, example string, ms int64) {
		text := v.values.Get(key)
		if _, err := strconv.Atoi(text); err == nil && ms != unset {
			text = v.format(ms, "2006-01-02 15:04:05.999")
		}
		v.Put(`<label>%v<input name="%v" value="%v" placeholder="%v"></label>`, label, key, text, example)
	}
	field("From", "from", "2h ago", v.from)
	field("To", "to", "now", v.to)
	field("Look up", "at", "today 14:03", v.at)
	field("Partition", "partition", "all", unset)
	field("Time zone", "zone", v.now.Format("MST"), unset)
	v.Put("<button>Show</button></form></details>\n")
}

func (v *view) lookups() timeline.Lookups {
	var logs []*timeline.Log
	for _, p := range v.parts {
		logs = append(logs, p.log)
	}
	return timeline.Measure(logs, v.now.UnixMilli())
}

func (v *view) verdict() {
	m := v.lookups()
	advice := m.Advice()
	v.Put(`<section class="card verdict"><h2>Look-ups `)
	if len(advice) == 0 {
		v.Put(`<span class="tag good">fine</span></h2><p>A look-up reads a few index pages and up to about %v of the log. `+
			"There is nothing to change.</p>\n", size(m.ByTime))
	} else {
		v.Put(`<span class="tag warning">could be better</span></h2>`)
	}
	for _, text := range advice {
		v.Put("<p>%v</p>\n", text)
	}
	v.Put(`<div class="tiles">`)
	if v.Tile(size(m.IndexBytes), "of indexes"); m.Cached >= 0 {
		v.Tile(fmt.Sprintf("%.0f %%", 100*m.Cached), "in the page cache")
	}
	v.Tile(size(m.ByOffset), "per offset entry, at worst")
	v.Tile(size(m.ByTime), "per time entry, at worst")
	v.Put("</div></section>\n")
}

func (v *view) partitions() {
	v.Put(`<section class="card"><h2>Partitions</h2>`)
	v.table("Partitions", "Partition", ">Size", ">Segments", ">First offset", ">Log end", ">Newest record")
	for _, p := range v.parts[:min(len(v.parts), maxRows)] {
		v.Put("<tr><td>%v</td>", link(v.address("partition", itoa(int64(p.ID))), p.name()))
		v.Numbers(size(p.log.Bytes), len(p.log.Placed), p.log.Start, p.log.End, v.format(p.last, toMinute))
		v.Put("</tr>\n")
	}
	v.endTable()
	if len(v.parts) > maxRows {
		v.note("These are the first %v.%v", maxRows, when(!v.inFile(), " Choose another under “Go to a time”."))
	}
	v.Put("</section>\n")
}
