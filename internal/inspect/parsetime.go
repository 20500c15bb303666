package inspect

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// A number outside these bounds is probably not in milliseconds: 10^11 ms is in 1973, 10^14 ms in 5138.
const (
	leastPlausibleMs    = 100_000_000_000
	greatestPlausibleMs = 100_000_000_000_000
)

// guessUnit returns the unit in which a number is a plausible time since 1970.
func guessUnit(n int64) time.Duration {
	switch size := abs(n); {
	case size < leastPlausibleMs:
		return time.Second
	case size <= greatestPlausibleMs:
		return time.Millisecond
	case size < greatestPlausibleMs*1000:
		return time.Microsecond
	}
	return time.Nanosecond
}

// InFuture reports whether a timestamp is more than an hour after nowMs, which is too much for ordinary clock skew.
func InFuture(ms, nowMs int64) bool { return ms > nowMs+time.Hour.Milliseconds() }

// Instant is a parsed time argument.
type Instant struct {
	Ms int64 // since 1970
	// Warning is set if the user probably meant something else, such as seconds instead of milliseconds.
	Warning string
}

// timeLayouts lists the accepted date formats without a zone, the most precise first.
var timeLayouts = []string{
	"2006-01-02T15:04:05.999999999", "2006-01-02 15:04:05.999999999",
	"2006-01-02T15:04", "2006-01-02 15:04", "2006-01-02",
}

// ParseTime parses a time argument: milliseconds since 1970, RFC 3339, "now", a span such as "2h ago" or "3 weeks ago",
// or a day in zone with an optional time of day. A day is a date, "today" or "yesterday".
func ParseTime(text string, zone *time.Location, now time.Time) (Instant, error) {
	text = strings.TrimSpace(text)
	if ms, err := strconv.ParseInt(text, 10, 64); err == nil {
		return Instant{Ms: ms, Warning: unitWarning(ms, zone)}, nil
	}
	if t, err := time.Parse(time.RFC3339Nano, strings.Replace(text, " ", "T", 1)); err == nil {
		return Instant{Ms: t.UnixMilli()}, nil
	}
	dated := replaceDayName(text, now.In(zone))
	for _, layout := range timeLayouts {
		if t, err := time.ParseInLocation(layout, dated, zone); err == nil {
			return Instant{Ms: t.UnixMilli()}, nil
		}
	}
	if t, ok := wordTime(strings.ToLower(text), now); ok {
		return Instant{Ms: t.UnixMilli()}, nil
	}
	return Instant{}, fmt.Errorf("%q is not a time: give milliseconds since 1970, RFC 3339 (2026-11-30T12:00:00+01:00), "+
		"a date (2026-11-30 or \"2026-11-30 12:00\", in --zone), \"2h ago\", now, today or \"yesterday 14:00\"", text)
}

// replaceDayName replaces a leading "today" or "yesterday" with the date.
func replaceDayName(text string, now time.Time) string {
	for daysBack, name := range []string{"today", "yesterday"} {
		if rest, ok := strings.CutPrefix(strings.ToLower(text), name); ok {
			return time.Date(now.Year(), now.Month(), now.Day()-daysBack, 0, 0, 0, 0, time.UTC).Format(time.DateOnly) + rest
		}
	}
	return text
}

func wordTime(text string, now time.Time) (time.Time, bool) {
	if text == "now" {
		return now, true
	}
	span, ago := strings.CutSuffix(text, "ago")
	if !ago {
		return now, false
	}
	d, ok := parseSpan(span)
	return now.Add(-d), ok
}

var spanUnits = map[string]time.Duration{
	"ms": time.Millisecond, "s": time.Second, "sec": time.Second, "second": time.Second,
	"m": time.Minute, "min": time.Minute, "minute": time.Minute, "h": time.Hour, "hour": time.Hour,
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
		if !known || n*float64(unit) > float64(1<<62) {
			return 0, false
		}
		total, ok, text = total+time.Duration(n*float64(unit)), true, text[letters:]
	}
	return total, ok
}

// unitWarning suggests what the user meant if n is implausible as milliseconds. Otherwise it returns "".
func unitWarning(n int64, zone *time.Location) string {
	if day, err := time.Parse("20060102", strconv.FormatInt(n, 10)); err == nil {
		return fmt.Sprintf("%d ms is %s; if a date is meant, give %s", n, FormatTime(n, zone), day.Format(time.DateOnly))
	}
	var divisor int64
	var unit string
	switch guess := guessUnit(n); {
	case n == -1:
		return `-1 is read as a timestamp, not as Kafka's "latest": "tidemark log ls" shows the end offset, and ` +
			`"tidemark log find --time max" the newest record`
	case n >= -10 && n <= 0 || guess == time.Millisecond:
		return ""
	case guess == time.Second:
		return fmt.Sprintf("%d ms is %s; if seconds are meant (%s), give %d", n, FormatTime(n, zone),
			FormatTime(n*1000, zone), n*1000)
	case guess == time.Microsecond:
		divisor, unit = 1000, "microseconds"
	default:
		divisor, unit = 1_000_000, "nanoseconds"
	}
	return fmt.Sprintf("%d ms is beyond the year 5000; if %s are meant (%s), give %d", n, unit,
		FormatTime(n/divisor, zone), n/divisor)
}
