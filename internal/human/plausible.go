package human

import (
	"fmt"
	"strconv"
	"time"
)

// InFuture reports whether a timestamp is more than an hour after nowMs, which is too much for ordinary clock skew.
func InFuture(ms, nowMs int64) bool { return ms > nowMs+time.Hour.Milliseconds() }

// A number outside these bounds is probably not in milliseconds: 10^11 ms is in 1973, 10^14 ms in 5138.
const (
	leastPlausibleMs    = 100_000_000_000
	greatestPlausibleMs = 100_000_000_000_000
)

// GuessUnit returns the unit in which a number is a plausible time since 1970, and its name in the plural.
func GuessUnit(n int64) (time.Duration, string) {
	switch size := uint64(max(n, -n)); {
	case size < leastPlausibleMs:
		return time.Second, "seconds"
	case size <= greatestPlausibleMs:
		return time.Millisecond, "milliseconds"
	case size < greatestPlausibleMs*1000:
		return time.Microsecond, "microseconds"
	}
	return time.Nanosecond, "nanoseconds"
}

// digitDate parses a number such as 20261224 or 202612241400 as a date in this century. It also returns the date
// formatted with separators, or "" if n is not a date.
func digitDate(n int64, zone *time.Location) (t time.Time, spelled string) {
	text := strconv.FormatInt(n, 10)
	for digits, layout := range map[string]string{
		"20060102": time.DateOnly, "200601021504": "2006-01-02T15:04", "20060102150405": "2006-01-02T15:04:05",
	} {
		if t, err := time.ParseInLocation(digits, text, zone); err == nil && t.Year()/100 == 20 && len(text) == len(digits) {
			return t, t.Format(layout)
		}
	}
	return t, ""
}

// ResemblesTime reports whether a number that was given as something else, such as an offset, is a time from 2010 to
// 2099 in some unit, or the digits of a date.
func ResemblesTime(n int64, zone *time.Location) (ms int64, ok bool) {
	if t, spelled := digitDate(n, zone); spelled != "" {
		return t.UnixMilli(), true
	}
	ms = guessMs(n)
	year := time.UnixMilli(ms).UTC().Year()
	return ms, 2010 <= year && year <= 2099
}

func guessMs(n int64) int64 {
	unit, _ := GuessUnit(n)
	if unit == time.Second {
		return n * 1000
	}
	return n / int64(time.Millisecond/unit)
}

const secondsIn1970 = 365 * 24 * 60 * 60

// inferUnit returns the milliseconds of a number that is given as a time. A number that is a recent time in one unit
// has that unit. One that is a time in 1970 both as seconds and as milliseconds comes from test data, and stays as it
// is.
func inferUnit(n int64, zone *time.Location) (int64, error) {
	if ms, ok := ResemblesTime(n, zone); ok {
		return ms, nil
	}
	switch unit, name := GuessUnit(n); {
	case n < 0:
		return 0, fmt.Errorf("is negative: for the ends of a log, give earliest or latest; a relative time needs a unit, "+
			"as in -2h; for milliseconds, give ms:%d", n)
	case n < secondsIn1970 || unit == time.Millisecond:
		return n, nil
	default:
		return 0, fmt.Errorf("is ambiguous: as milliseconds it is %s, and as %s it is %s; give ms:%d or ms:%d",
			FormatTime(n, zone), name, FormatTime(guessMs(n), zone), n, guessMs(n))
	}
}

// CheckTimestamp calls warn with what the user may have meant if n is implausible as milliseconds since 1970. It serves
// Kafka's tools, whose options take only milliseconds.
func CheckTimestamp(n int64, zone *time.Location, warn func(string)) {
	day, spelled := digitDate(n, zone)
	switch guess, unit := GuessUnit(n); {
	case spelled != "":
		warn(fmt.Sprintf("%d ms is %s; if a date is meant (%s), give %d", n, FormatTime(n, zone), spelled, day.UnixMilli()))
	case n <= 0 || guess == time.Millisecond:
	case guess == time.Second:
		warn(fmt.Sprintf("%d ms is %s; if seconds are meant (%s), give %d", n, FormatTime(n, zone),
			FormatTime(guessMs(n), zone), guessMs(n)))
	default:
		warn(fmt.Sprintf("%d ms is beyond the year 5000; if %s are meant (%s), give %d", n, unit,
			FormatTime(guessMs(n), zone), guessMs(n)))
	}
}
