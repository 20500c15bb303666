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

// FrontPage is the data of the template "front.html".
type FrontPage struct {
	Unknown   error // why it is not known what needs attention
	Attention attention
	Topics    topicList
	Gaps      []string // what could not be checked
}

type attention struct {
	First, Folded []finding
	Total, More   int  // findings in all, and after the first ones
	Cut           bool // not all are listed
}

type finding struct {
	Severity, Sentence, Advice string
	Others                     int64 // partitions with the same cause
	Topic                      *link
}

type topicList struct {
	Searchable   bool
	Wanted       string // the part of a name that was searched for
	Count, Bytes int64
	Tiles        []tile
	Rows         []topicRow
	Cut          bool // Rows has only the largest
}

type topicRow struct {
	Name       link
	Partitions int
	Bytes      int64
}

func (v *view) frontPage(ctx context.Context) *FrontPage {
	topics := v.source.Topics()
	slices.SortFunc(topics, func(a, b Topic) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Name, b.Name))
	})
	report, err := v.source.Attention(ctx)
	if err != nil {
		report = new(why.Report)
	}
	page := &FrontPage{Unknown: err, Gaps: atMost(report.Gaps, maxFindings)}
	page.Attention = v.attention(report.Findings, topics)
	page.Topics = v.topicList(topics)
	return page
}

func (v *view) attention(findings []why.Finding, topics []Topic) attention {
	var listed []finding
	for _, f := range atMost(findings, maxFindings) {
		one := finding{Severity: f.Severity, Sentence: f.Sentence, Advice: f.Advice, Others: int64(f.Others)}
		if at := slices.IndexFunc(topics, func(t Topic) bool { return t.Name == f.Topic }); at >= 0 {
			if l := v.topicLink(topics[at]); l.Address != "" || l.Anchor != "" {
				l.Text, one.Topic = "Open "+f.Topic, &l
			}
		}
		listed = append(listed, one)
	}
	first := atMost(listed, firstFindings)
	return attention{First: first, Folded: listed[len(first):], Total: len(findings), More: len(findings) - len(first),
		Cut: len(listed) < len(findings)}
}

func (v *view) topicLink(t Topic) link {
	if t.Anchor != "" {
		return link{Text: t.Name, Anchor: t.Anchor}
	}
	if t.Bytes <= smallLogBytes {
		return link{Text: t.Name, Address: v.address("topic", t.Name, "exact", "1")}
	}
	return link{Text: t.Name, Address: v.address("topic", t.Name)}
}

// topicList removes from topics those that the search leaves out.
func (v *view) topicList(topics []Topic) topicList {
	wanted := strings.TrimSpace(v.values.Get("find"))
	topics = slices.DeleteFunc(topics, func(t Topic) bool {
		return !strings.Contains(strings.ToLower(t.Name), strings.ToLower(wanted))
	})
	list := topicList{Searchable: !v.inFile(), Wanted: wanted, Count: int64(len(topics)), Cut: len(topics) > maxTopics}
	for _, t := range topics {
		list.Bytes += t.Bytes
	}
	list.Tiles = v.treemap(topics, list.Bytes)
	for _, t := range atMost(topics, maxTopics) {
		list.Rows = append(list.Rows, topicRow{v.topicLink(t), t.Partitions, t.Bytes})
	}
	return list
}
