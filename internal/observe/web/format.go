package web

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"tidemark/internal/human"
	"tidemark/internal/observe/timeline"
)

const numFmt = human.PageStyle

func itoa(n int64) string { return strconv.FormatInt(n, 10) }
func size(n int64) string { return human.FormatBytes(n) }

// percent is a position or a length on the page, and prints as CSS.
type percent float64

func (p percent) String() string { return strconv.FormatFloat(float64(p), 'f', 2, 64) + "%" }

// atMost returns the first n elements of a slice, or all of them if there are fewer.
func atMost[T any](all []T, n int) []T { return all[:min(len(all), n)] }

// axisNumber formats a number for an axis.
func axisNumber(n int64) string {
	value, unit := float64(n), 0
	for ; value >= 1000; unit++ {
		value /= 1000
	}
	return strings.TrimSpace(fmt.Sprintf("%.3g %c", value, " kMGTPE"[unit]))
}

// Time layouts.
const (
	toMinute   = "2006-01-02 15:04"
	toMilli    = "2006-01-02 15:04:05.000"
	toFraction = "2006-01-02 15:04:05.999" // without trailing zeros
)

// layoutOf returns a layout that distinguishes times step milliseconds apart.
func layoutOf(step int64) string {
	switch {
	case step >= timeline.Day:
		return time.DateOnly
	case step >= timeline.Minute:
		return toMinute
	case step >= timeline.Second:
		return time.DateTime
	}
	return toMilli
}

func (v *view) format(ms int64, layout string) string {
	if ms < 0 {
		return "none"
	}
	if ms == math.MaxInt64 {
		return "the end of the log"
	}
	return time.UnixMilli(ms).In(v.now.Location()).Format(layout)
}

// formatTime formats a time for a sentence. A static report may be read days later, so it gets dates instead of words
// like "today".
func (v *view) formatTime(ms int64) string {
	day := v.format(ms, time.DateOnly)
	for i, name := range []string{"yesterday", "today", "tomorrow"} {
		if !v.inReport() && day == v.now.AddDate(0, 0, i-1).Format(time.DateOnly) {
			day = name
		}
	}
	return day + " at " + v.format(ms, "15:04")
}

// formatEstimate formats an estimate with the larger of its two possible errors.
func formatEstimate(a timeline.Estimate, format func(int64) string) string {
	if a.Least == a.Most {
		return format(a.About)
	}
	if a.About == 0 {
		return "up to " + format(a.Most)
	}
	return format(a.About) + " ± " + format(max(a.About-a.Least, a.Most-a.About))
}
