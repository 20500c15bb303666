package commitlog

import "time"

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

// unitOf names the unit of a timestamp that is not in milliseconds, if that unit makes it a recent time.
func unitOf(ts, nowMs int64) string {
	const year = 365 * 24 * float64(time.Hour/time.Millisecond)
	unit, name := GuessUnit(ts)
	age := float64(nowMs) - float64(ts)*float64(unit)/float64(time.Millisecond)
	if unit == time.Millisecond || age >= 20*year || age <= -year {
		return ""
	}
	return name
}
