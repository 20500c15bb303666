package web

import (
	"maps"
	"slices"
	"strings"
	"time"

	"tidemark/internal/human"
)

// If the node does not know the browser's zone, the page uses the current UTC offset, without daylight saving time.

// zoneForm names the time zone in the header of a page, and shows the same page in another one.
type zoneForm struct {
	Name     string
	Value    string // "" if the URL selects no zone, so that the node's applies
	Rejected string // the zone in the URL, if it is unknown
	Kept     []parameter
}

// parseZone removes an unknown zone from the parameters, so that the links on the error page work.
func (q *query) parseZone() error {
	name := q.values.Get("zone")
	if strings.TrimSpace(name) == "" {
		return nil
	}
	zone, err := human.ParseZone(zoneWithoutPlus.ReplaceAllString(name, "$1+$2"), q.now, q.warnOf("zone"))
	if err != nil {
		q.rejectedZone = name
		q.values.Del("zone")
		return err
	}
	q.now = q.now.In(zone)
	return nil
}

func (v *view) zoneForm() *zoneForm {
	keys := slices.DeleteFunc(slices.Sorted(maps.Keys(v.values)), func(key string) bool { return key == "zone" })
	f := &zoneForm{Name: v.zoneName(), Value: strings.TrimSpace(v.values.Get("zone")), Rejected: v.rejectedZone}
	for _, key := range keys { // includes empty values, because "exact" and "regexp" need none
		for _, value := range v.values[key] {
			f.Kept = append(f.Kept, parameter{key, v.inAnyZone(key, value)})
		}
	}
	return f
}

// inAnyZone replaces a local time with its instant. A time such as "1h ago" stays relative.
func (v *view) inAnyZone(key, text string) string {
	ms, isTime := map[string]int64{"from": v.from, "to": v.to, "at": v.at}[key]
	if _, isEnd := endsOfLog[strings.ToLower(strings.TrimSpace(text))]; !isTime || isEnd || ms == unset {
		return text
	}
	_, offset := v.now.Zone()
	other := v.now.In(time.FixedZone("", offset+1))
	if same, err := parseTime(text, other, func(string) {}); err == nil && same == ms {
		return text
	}
	return human.TimeArgument(ms)
}

// zoneName uses the abbreviation and the offset for the system's zone, whose name Go does not know.
func (v *view) zoneName() string {
	if name := v.now.Location().String(); name != "Local" && !strings.HasPrefix(name, "/") {
		return name
	}
	if name, _ := v.now.Zone(); name == "UTC" {
		return name
	}
	return v.now.Format("MST (UTC-07:00)")
}

// zoneAbbreviations names the zone of the bars, which may include a change of daylight saving time.
func (v *view) zoneAbbreviations() string {
	var names []string
	for _, b := range v.bars {
		if name := v.format(max(b.From, 0), "MST"); !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return strings.Join(names, " and ")
}

// formatUnambiguous is like format, but adds the UTC offset to a local time that occurs twice.
func (v *view) formatUnambiguous(ms int64, layout string) string {
	t := time.UnixMilli(ms).In(v.now.Location())
	offset := func(at time.Time) time.Duration {
		_, seconds := at.Zone()
		return time.Duration(seconds) * time.Second
	}
	for _, other := range []time.Duration{offset(t.Add(-24 * time.Hour)), offset(t.Add(24 * time.Hour))} {
		if other != offset(t) && offset(t.Add(offset(t)-other)) == other {
			return v.format(ms, layout+" -07:00")
		}
	}
	return v.format(ms, layout)
}
