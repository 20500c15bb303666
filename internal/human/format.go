package human

import (
	"fmt"
	"slices"
	"strconv"
	"time"
)

// FormatBytes formats a size with a binary unit, such as "1.5 MiB".
func FormatBytes(n int64) string {
	const unit = 1024
	if n < unit {
		return fmt.Sprintf("%d B", n)
	}
	size, letter := float64(n)/unit, 0
	for size >= unit && letter < 4 {
		size /= unit
		letter++
	}
	return fmt.Sprintf("%.1f %ciB", size, "KMGTP"[letter])
}

// FormatTime formats a timestamp in zone. It returns "none" for -1, and the plain number outside the years 0 to 9999.
func FormatTime(ms int64, zone *time.Location) string {
	return string(AppendTime(make([]byte, 0, 32), ms, zone))
}

// AppendTime appends the result of [FormatTime].
func AppendTime(out []byte, ms int64, zone *time.Location) []byte {
	t := time.UnixMilli(ms).In(zone)
	switch year := t.Year(); {
	case ms == -1:
		return append(out, "none"...)
	case year < 0 || year > 9999:
		return append(strconv.AppendInt(out, ms, 10), " ms"...)
	}
	// Package time is several times faster with this layout than with one that has milliseconds.
	afterSeconds, millis := len(out)+len(time.DateTime), t.Nanosecond()/1e6
	return slices.Insert(t.AppendFormat(out, time.RFC3339), afterSeconds,
		'.', byte('0'+millis/100), byte('0'+millis/10%10), byte('0'+millis%10))
}

// FormatDuration formats a non-negative duration in a suitable unit.
func FormatDuration(ms int64) string {
	const day = 24 * 60 * 60 * 1000
	switch {
	case ms >= 3*365*day:
		return fmt.Sprintf("%d years", ms/(365*day))
	case ms >= 3*day:
		return fmt.Sprintf("%d days", ms/day)
	case ms >= time.Minute.Milliseconds():
		ms -= ms % 1000
	}
	return (time.Duration(ms) * time.Millisecond).String()
}
