package human

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// Instant is a parsed time argument.
type Instant struct {
	Ms int64 // since 1970
	// Warning is set if the user probably meant something else, such as seconds instead of milliseconds.
	Warning string
}

// ParseTime parses a time argument: milliseconds since 1970, @ with seconds, "now", a span back from now such as
// "2h ago" or "-2h", or a calendar time (see parseCalendar), which is in zone unless it names its own.
func ParseTime(text string, zone *time.Location, now time.Time) (Instant, error) {
	text = strings.Trim(text, " \t\r\n[]\"'") // as copied from a log or from JSON
	if ms, err := strconv.ParseInt(text, 10, 64); err == nil {
		return Instant{Ms: ms, Warning: unitWarning(ms, zone)}, nil
	}
	if seconds, ok := strings.CutPrefix(text, "@"); ok && strings.Trim(seconds, "0123456789.") == "" {
		if d, err := time.ParseDuration(seconds + "s"); err == nil {
			return Instant{Ms: d.Milliseconds()}, nil
		}
	}
	if t, ok := parseCalendar(text, now.In(zone)); ok {
		return Instant{Ms: t.UnixMilli(), Warning: repeatedHourWarning(t, text)}, nil
	}
	if back, ok := parseAgo(strings.ToLower(text)); ok {
		return Instant{Ms: now.Add(-back).UnixMilli()}, nil
	}
	return Instant{}, fmt.Errorf(`%q is not a time: give a date with the year first ("2026-11-30 12:00", in --zone or `+
		`followed by UTC, +01:00 or Europe/Berlin), "yesterday 14:00", "2h ago", now, or milliseconds since 1970`, text)
}

// repeatedHourWarning names both readings of a time that occurs twice because the clocks go back.
func repeatedHourWarning(t time.Time, text string) string {
	if strings.Contains(text, t.Format("-07:00")) || strings.Contains(text, t.Format("-0700")) {
		return ""
	}
	for _, other := range []time.Time{t.Add(-time.Hour), t.Add(time.Hour)} {
		if other.Format(time.DateTime) == t.Format(time.DateTime) {
			return fmt.Sprintf("this time occurs twice, and %s is used; for the other one, give %s",
				t.Format(time.RFC3339), other.Format(time.RFC3339))
		}
	}
	return ""
}

// parseAgo returns how far back "now", "now-2h", "-2h", "2h" or "2h ago" lies.
func parseAgo(text string) (time.Duration, bool) {
	if rest, ok := strings.CutPrefix(text, "now"); ok {
		if text = strings.TrimSpace(rest); !strings.HasPrefix(text, "-") {
			return 0, text == ""
		}
	}
	if article, rest, _ := strings.Cut(text, " "); article == "a" || article == "an" {
		text = "1 " + rest
	}
	return parseSpan(strings.TrimSuffix(strings.TrimPrefix(text, "-"), "ago"))
}

var spanUnits = map[string]time.Duration{
	"ms": time.Millisecond, "s": time.Second, "sec": time.Second, "second": time.Second,
	"m": time.Minute, "min": time.Minute, "minute": time.Minute, "h": time.Hour, "hr": time.Hour, "hour": time.Hour,
	"d": 24 * time.Hour, "day": 24 * time.Hour, "w": 7 * 24 * time.Hour, "week": 7 * 24 * time.Hour,
}

// parseSpan parses numbers with units, such as "1d12h" or "3 weeks".
func parseSpan(text string) (total time.Duration, ok bool) {
	for text = strings.TrimSpace(text); text != ""; text = strings.TrimSpace(text) {
		digits := strings.IndexFunc(text, func(r rune) bool { return !unicode.IsDigit(r) && r != '.' })
		if digits <= 0 {
			return 0, false
		}
		n, err := strconv.ParseFloat(text[:digits], 64)
		if err != nil {
			return 0, false
		}
		text = strings.TrimLeft(text[digits:], " ")
		letters := strings.IndexFunc(text, func(r rune) bool { return !unicode.IsLetter(r) })
		if letters < 0 {
			letters = len(text)
		}
		word := text[:letters]
		unit, known := spanUnits[word]
		if !known {
			unit, known = spanUnits[strings.TrimSuffix(word, "s")]
		}
		if !known || float64(total)+n*float64(unit) > float64(1<<62) {
			return 0, false
		}
		total, ok, text = total+time.Duration(n*float64(unit)), true, text[letters:]
	}
	return total, ok
}

// digitDates maps the layouts of dates that look like numbers to layouts that do not.
var digitDates = map[string]string{
	"20060102": time.DateOnly, "200601021504": "2006-01-02T15:04", "20060102150405": "2006-01-02T15:04:05",
}

// unitWarning suggests what the user meant if n is implausible as milliseconds. Otherwise it returns "".
func unitWarning(n int64, zone *time.Location) string {
	for digits, spelled := range digitDates {
		if t, err := time.Parse(digits, strconv.FormatInt(n, 10)); err == nil && t.Year()/100 == 20 &&
			len(strconv.FormatInt(n, 10)) == len(digits) {
			return fmt.Sprintf("%d ms is %s; if a date is meant, give %s", n, FormatTime(n, zone), t.Format(spelled))
		}
	}
	guess, unit := GuessUnit(n)
	switch {
	case n == -1:
		return `-1 is read as a timestamp, not as Kafka's "latest": for the end of the log, give latest`
	case n >= -10 && n <= 0 || guess == time.Millisecond:
		return ""
	case guess == time.Second:
		return fmt.Sprintf("%d ms is %s; if seconds are meant (%s), give %d", n, FormatTime(n, zone),
			FormatTime(n*1000, zone), n*1000)
	}
	divisor := int64(time.Millisecond / guess)
	return fmt.Sprintf("%d ms is beyond the year 5000; if %s are meant (%s), give %d", n, unit,
		FormatTime(n/divisor, zone), n/divisor)
}
