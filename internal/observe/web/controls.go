package web

import (
	"strconv"
	"strings"
)

// controls holds the selectors for the unit and the time range.
type controls struct {
	Anchor string // makes radio button names unique across report sections
	Spans  []tab  // empty in a static report
}

func (v *view) controls() controls {
	if v.inReport() {
		return controls{Anchor: v.anchor}
	}
	since := func(text, from string) tab {
		return tab{text, v.chartURL("from", from, "to", ""),
			v.values.Get("from") == from && v.to == unset && v.show != showTail}
	}
	live := []string{"from", "15m ago", "to", "", "show", showTail}
	if v.Bytes > smallLogBytes { // a live chart is redrawn every few seconds, so avoid exact counts
		live = append(live, "exact", "")
	}
	return controls{Spans: []tab{
		since("Hour", "1h ago"), since("Day", "24h ago"), since("Week", "7d ago"), since("All", ""),
		{"Live", v.chartURL(live...), v.show == showTail},
	}}
}

// timeForm holds the initial values of the "Go to a time" form.
type timeForm struct {
	Topic, From, To, At, Partition, Zone, Node string
	CurrentZone                                string
	Kept                                       []parameter // the other hidden fields
}

// timeForm returns nil in a static report. It leaves the lookup empty, because that would override a range that the
// user types next.
func (v *view) timeForm() *timeForm {
	if v.inReport() {
		return nil
	}
	return &timeForm{Kept: v.parameters("exact", "reset"), Topic: v.topic, From: v.timeFieldValue("from", v.from),
		To: v.timeFieldValue("to", v.to), Partition: v.values.Get("partition"), Zone: v.values.Get("zone"),
		Node: v.values.Get("node"), CurrentZone: v.now.Format("MST")}
}

// timeFieldValue formats a time parameter for a form field. Submitting the form must neither change the time nor drop a
// warning about it.
func (v *view) timeFieldValue(key string, ms int64) string {
	text := v.values.Get(key)
	if _, err := strconv.Atoi(strings.TrimPrefix(text, "ms:")); err != nil || ms == unset || !v.meansExactly(text, ms) {
		return text
	}
	for _, layout := range []string{toFraction, toFraction + " -07:00"} {
		if local := v.format(ms, layout); v.meansExactly(local, ms) {
			return local
		}
	}
	return text
}

// meansExactly reports whether a text is read as the given time, without a warning.
func (v *view) meansExactly(text string, ms int64) bool {
	warned := false
	parsed, err := parseTime(text, v.now, func(string) { warned = true })
	return err == nil && !warned && parsed == ms
}
