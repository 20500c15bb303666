package web

import (
	"fmt"
	"math"
	"strings"
	"time"

	"tidemark/internal/observe/timeline"
)

const (
	maxFlags = 5
	maxTicks = 8
)

// chart writes flags, bars and segments on one axis of time.
func (v *view) chart(r readers) {
	v.Put(`<div class="chart">`)
	if v.bars == nil {
		v.Put(`<p class="empty">There are no records%v.</p></div>`, when(v.problems != nil, " that can be read"))
		return
	}
	v.Put(`<div class="plot"><div class="upper">`)
	v.flags(r)
	v.drawBars()
	v.Put("</div>")
	marked := v.marks()
	v.ticks()
	v.lanes()
	v.Put(`</div><p class="key"><span><i class="k-bar"></i>per %v, in %v</span>`, phrase.Span(v.step),
		v.format(max(v.bars[0].From, 0), "MST"))
	v.Put(`%v<span><i class="k-cache"></i>segment: on disk to cached</span>`+
		`<span><i class="block unverified"></i>unverified</span><span><i class="block damaged"></i>damaged</span>%v</p>`,
		when(!v.exact, `<span><i class="k-range"></i>uncertainty</span>`),
		when(marked, `<span><i class="k-mark"></i>out of order or in the future</span>`))
	v.accuracy()
	v.Put("</div>\n")
	if !v.inFile() {
		v.form()
	}
	v.barTable()
}

// flags gives each label a row of its own, so that none covers another.
func (v *view) flags(r readers) {
	from, to := v.window()
	flag := func(class string, ms int64, name, text Markup) {
		switch {
		case ms < from:
			class, name = class+" outside", "← "+name
		case ms > to:
			class, text = class+" outside", text+" →"
		}
		v.Put("<div class=\"flag %v%v\" style=\"--x:%.2f%%\"><span><b>%v</b> %v</span></div>\n", class,
			when(v.x(ms) > 50, " flip"), v.x(ms), name, text)
	}
	if d := v.nextDeletion(); d.Segments > 0 && d.UpTo >= from {
		v.Put(`<div class="doomed" style="width:%.2f%%"></div>`, v.x(d.UpTo+1))
		flag("grey", d.UpTo+1, "", Markup(Escape(v.deletionText(d))))
	}
	if len(r.posts) > 0 && r.posts[0].since != unset {
		flag("post", r.posts[0].since, "Last stable offset", v.postText(r.posts[0]))
	}
	for _, g := range r.groups[:min(len(r.groups), maxFlags)] {
		if lag := Markup(Escape(v.lag(g))); g.at != unset {
			flag("group", g.at, isolated(g.group), lag)
		} else if !g.unknown {
			flag("group", v.last, isolated(g.group), lag)
		}
	}
}

// roundUp returns a top for the vertical axis that is round in units of base, and whose half is round too.
func roundUp(n int64, base float64) int64 {
	value := float64(min(max(n, 2), 1<<61))
	unit := math.Pow(base, math.Floor(math.Log(value)/math.Log(base)))
	unit *= math.Pow(10, math.Floor(math.Log10(value/unit)))
	if unit < 10 {
		unit = 2
	} else if value/unit < 3 {
		unit *= 0.4
	}
	return int64(math.Round(math.Ceil(value/unit) * unit))
}

func (v *view) drawBars() {
	var offsets, bytes int64
	for _, b := range v.bars {
		offsets, bytes = max(offsets, b.Offsets.About), max(bytes, b.Bytes.About)
	}
	offsets, bytes = roundUp(offsets, 1000), roundUp(bytes, 1024)
	v.Put(`<div class="area">`)
	for i := range int64(2) {
		v.Put(`<div class="grid" aria-hidden="true" style="top:%v%%"><span>%v</span><span>%v</span></div>`, 50*i,
			short(offsets/(i+1)), strings.Replace(size(bytes/(i+1)), ".0", "", 1))
	}
	_, to := v.window()
	v.Put(`<div class="bars" role="group" aria-label="Records and bytes along time" data-to="%v" data-address="%v">`, to,
		v.address())
	for _, b := range v.bars {
		// a, b and c are the heights of the estimate and its bounds for offsets; d, e and f are those for bytes.
		v.Put("<i role=\"img\" data-from=\"%v\" title=\"%v: %v %v, %v\" style=\"%v%v\"%v></i>\n", b.From,
			v.format(max(b.From, 0), layoutOf(v.step)), amount(b.Offsets, phrase.Number), strings.ToLower(v.unit()),
			amount(b.Bytes, size), heights("abc", b.Offsets, offsets), heights("def", b.Bytes, bytes),
			when(b.From <= v.at && v.at < b.To, ` class="chosen"`))
	}
	v.Put("</div></div>\n")
}

func (v *view) unit() string {
	if v.exact {
		return "Records"
	}
	return "Offsets"
}

// heights returns three CSS variables, in thousandths of top. A bar that is not empty stays visible.
func heights(names string, a timeline.Amount, top int64) (css string) {
	for i, n := range []int64{a.About, a.Least, a.Most} {
		if n > 0 {
			css += fmt.Sprintf("--%c:%.0f;", names[i], min(max(1000*float64(n)/float64(top), 6), 1000))
		}
	}
	return css
}

func (v *view) ticks() {
	from, to := v.window()
	step := timeline.Step(to-from, maxTicks)
	v.Put(`<div class="ticks" aria-hidden="true">`)
	for _, tick := range timeline.NewBars(from, to, step, v.now.Location()) {
		layout := strings.TrimPrefix(layoutOf(step), time.DateOnly+" ")
		if v.format(tick.From, "15:04:05.999") == "00:00:00" && step < 30*timeline.Day {
			layout = "Jan 2"
		}
		if tick.From >= max(from, 0) && v.x(tick.From) < 96 {
			v.Put(`<span style="left:%.2f%%">%v</span>`, v.x(tick.From), v.format(tick.From, layout))
		}
	}
	v.Put("</div>\n")
}

// accuracy states what the bars count, and how far they may be from a scan of the log.
func (v *view) accuracy() {
	if v.exact {
		v.note("Each record was read and counted at its own timestamp. %v",
			when(!v.inFile(), link(v.address("exact", ""), "Use the indexes")))
		return
	}
	var worst, late int64
	var unverified, hidden bool
	for _, b := range v.bars {
		worst = max(worst, b.Offsets.About-b.Offsets.Least, b.Offsets.Most-b.Offsets.About)
		late, unverified, hidden = late+b.Late, unverified || b.Unverified, hidden || b.Hidden > 0
	}
	v.Put(`<p class="soft">The bars count offsets from the indexes, each to within %v%v. `,
		phrase.Number(worst), when(unverified, " if the unverified indexes are right"))
	if v.parts[0].log.Config().CleanupPolicy.Compact() {
		v.Put("This topic is compacted, so it may hold far fewer records. ")
	}
	v.Put("Transaction markers count too. A late record counts where it was written, among newer ones. The indexes " +
		"do not show its own timestamp, which may lie in any earlier bar but never in a later one. ")
	if v.lookups().Timeless > 0 {
		v.Put("A segment whose index has no timestamp counts at the time of its file. ")
	}
	v.Put(when(hidden, "A timestamp that jumps ahead hides the records after it, so a shaded gap may be no pause. "))
	if late > 0 {
		v.Put("Time stands still or goes back for at least %v offsets, which may belong to any earlier bar. ",
			phrase.Number(late))
	}
	if !v.inFile() && v.bytes <= maxExactBytes {
		v.Put("%v", link(v.address("exact", "1"), "Count the records instead"))
	}
	v.Put("</p>\n")
}

// barTable is the chart for a browser without JavaScript. Its buttons share a form, which keeps the page small.
func (v *view) barTable() {
	v.Put(`<details class="fold numbers"%v><summary>The bars as a table</summary><form>`, when(!v.inFile(), " open"))
	for _, key := range keptKeys {
		if value := v.values.Get(key); value != "" {
			v.Put(`<input type="hidden" name="%v" value="%v">`, key, value)
		}
	}
	v.table("Bars", "From", ">"+v.unit(), ">Bytes")
	for _, b := range v.bars {
		if from := v.format(max(b.From, 0), layoutOf(v.step)); v.inFile() {
			v.Put("<tr><td>%v</td>", from)
		} else {
			v.Put(`<tr><td><button name="at" value="%v">%v</button></td>`, b.From, from)
		}
		v.Numbers(amount(b.Offsets, phrase.Number), amount(b.Bytes, size))
		v.Put("</tr>\n")
	}
	v.endTable()
	v.Put("</form></details>\n")
}
