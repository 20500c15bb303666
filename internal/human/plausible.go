package human

import "time"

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
