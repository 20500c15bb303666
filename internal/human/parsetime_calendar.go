package human

import (
	"slices"
	"strings"
	"time"
)

// In dayLayouts, % stands for the time of day. Forms such as 01/02/2026 are left out, because they are ambiguous.
var (
	dayLayouts = []string{
		"2006-1-2 %", "2006-01-02T%", "2006/1/2 %", "20060102T%", "Jan 2 2006 %", "January 2 2006 %", "2 Jan 2006 %",
		"2 January 2006 %", "Jan 2 % 2006", "2 Jan % 2006", "% 2006-1-2",
	}
	clockLayouts  = []string{"15:04:05", "15:04", "150405", "3:04:05 PM", "3:04 PM", "3:04PM", "3 PM", "3PM", ""}
	offsetLayouts = []string{"Z07:00", "Z0700", "Z07"}
	weekdays      = []string{"MON", "TUE", "WED", "THU", "FRI", "SAT", "SUN"}
)

// parseCalendar parses a day, a time of day or both, with an optional zone. A day is a date, "today" or "yesterday".
// The day and the zone default to those of now.
func parseCalendar(text string, now time.Time) (time.Time, bool) {
	var words []string
	home := now
	for word := range strings.FieldsSeq(text) {
		word = strings.TrimSuffix(word, ",")
		if zone := parseZone(word, home); zone != nil {
			now = now.In(zone)
		} else if word = strings.ToUpper(word); word != "AT" && (!slices.Contains(weekdays, word) || !hasYear(text)) {
			words = append(words, word)
		}
	}
	if len(words) == 0 {
		return now, false
	}
	noon := time.Date(now.Year(), now.Month(), now.Day(), 12, 0, 0, 0, time.UTC)
	today, yesterday := noon.Format(time.DateOnly), noon.AddDate(0, 0, -1).Format(time.DateOnly)
	text = strings.NewReplacer("TODAY", today, "YESTERDAY", yesterday, "NOON", "12:00").Replace(strings.Join(words, " "))
	if t, ok := parseDated(text, now.Location()); ok {
		return t, true
	}
	return parseDated(today+" "+text, now.Location())
}

// hasYear reports whether a word begins with a year. Only then can a weekday be dropped without changing the day.
func hasYear(text string) bool {
	return slices.ContainsFunc(strings.Fields(text), func(word string) bool {
		_, err := time.Parse("2006", word[:min(len(word), 4)])
		return err == nil
	})
}

func parseDated(text string, zone *time.Location) (time.Time, bool) {
	for _, day := range dayLayouts {
		for _, clock := range clockLayouts {
			offsets := []string{""}
			if clock != "" {
				offsets = append(offsets, offsetLayouts...)
			}
			for _, offset := range offsets {
				layout := strings.TrimSpace(strings.Replace(day, "%", clock+offset, 1))
				if t, err := time.ParseInLocation(layout, text, zone); err == nil {
					return t, true
				}
			}
		}
	}
	return time.Time{}, false
}

// parseZone returns the zone that a word names, or nil. An abbreviation such as CST means different zones in different
// countries, so it counts only if the zone of now uses it.
func parseZone(word string, now time.Time) *time.Location {
	upper := strings.ToUpper(word)
	if upper == "UTC" || upper == "GMT" {
		return time.UTC
	}
	for _, layout := range offsetLayouts {
		if t, err := time.ParseInLocation(layout, strings.TrimPrefix(upper, "UTC"), time.UTC); err == nil {
			return t.Location()
		}
	}
	for months := range 12 {
		if name, offset := now.AddDate(0, -months, 0).Zone(); name == upper {
			return time.FixedZone(name, offset)
		}
	}
	if !strings.Contains(word, "/") {
		return nil
	}
	zone, _ := time.LoadLocation(word) // nil if there is none
	return zone
}
