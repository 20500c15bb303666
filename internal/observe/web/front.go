package web

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"tidemark/internal/observe/why"
)

// Limits of the front page.
const (
	firstFindings = 5 // the others are folded
	maxFindings   = 40
	maxTopics     = 100
)

func (v *view) front(ctx context.Context) {
	topics := v.source.Topics()
	slices.SortFunc(topics, func(a, b Topic) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Name, b.Name))
	})
	report, err := v.source.Attention(ctx)
	if err != nil {
		report = new(why.Report)
		v.Put("<p class=\"card error\">What needs attention is not known: %v</p>\n", err)
	}
	v.attention(report.Findings, topics)
	v.topics(topics)
	if len(report.Gaps) > 0 {
		v.Put("<details><summary>What could not be checked</summary>\n")
		for _, gap := range report.Gaps[:min(len(report.Gaps), maxFindings)] {
			v.note("%v", gap)
		}
		v.Put("</details>\n")
	}
}

func (v *view) attention(findings []why.Finding, topics []Topic) {
	if len(findings) == 0 {
		return
	}
	v.Put(`<section class="card attention"><h2>Needs attention</h2><ul>`)
	for i, f := range findings[:min(len(findings), maxFindings)] {
		if i == firstFindings {
			v.Put(`</ul><details><summary>%v more</summary><ul>`, len(findings)-i)
		}
		if f.Others > 0 {
			f.Sentence += " The same goes for " + phrase.Count(int64(f.Others), "other partition") + "."
		}
		v.Put(`<li><span class="tag %v">%v</span><div><p>%v</p><p class="soft">%v`, f.Severity, f.Severity, f.Sentence,
			f.Advice)
		at := slices.IndexFunc(topics, func(t Topic) bool { return t.Name == f.Topic })
		if at >= 0 && v.addressOf(topics[at]) != "" {
			v.Put(" %v", link(v.addressOf(topics[at]), "Open "+f.Topic))
		}
		v.Put("</p></div></li>\n")
	}
	v.Put("</ul>")
	if len(findings) > maxFindings {
		v.note("<code>tidemark why</code> lists all %v.", len(findings))
	}
	v.Put("%v</section>\n", when(len(findings) > firstFindings, "</details>"))
}

func (v *view) addressOf(t Topic) string {
	if t.Anchor != "" {
		return "#" + t.Anchor
	}
	if t.Bytes <= smallLogBytes {
		return v.address("topic", t.Name, "exact", "1")
	}
	return v.address("topic", t.Name)
}

func (v *view) topics(topics []Topic) {
	wanted := strings.TrimSpace(v.values.Get("find"))
	topics = slices.DeleteFunc(topics, func(t Topic) bool {
		return !strings.Contains(strings.ToLower(t.Name), strings.ToLower(wanted))
	})
	total := int64(0)
	for _, t := range topics {
		total += t.Bytes
	}
	v.Put(`<section class="card"><div class="head"><h2>%v in %v</h2>`, size(total),
		phrase.Count(int64(len(topics)), "topic"))
	if !v.inFile() {
		v.Put(`<form role="search"><input name="find" value="%v" aria-label="Part of a topic's name" `+
			`placeholder="Topic name"><button>Find</button></form>`, wanted)
	}
	v.Put("</div>\n")
	if len(topics) == 0 {
		v.Put("<p class=\"soft\">This node holds no topic%v.</p></section>\n", when(wanted != "", " with such a name"))
		return
	}
	v.treemap(topics, total)
	v.table("Topics", "Topic", ">Partitions", ">Size")
	for _, t := range topics[:min(len(topics), maxTopics)] {
		v.Put(`<tr><td class="name">%v</td>`, link(v.addressOf(t), t.Name))
		v.Numbers(t.Partitions, size(t.Bytes))
		v.Put("</tr>\n")
	}
	v.endTable()
	if len(topics) > maxTopics {
		v.note("These are the %v largest.", maxTopics)
	}
	v.Put("</section>\n")
}
