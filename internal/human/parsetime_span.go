package human

import (
	"math"
	"strconv"
	"strings"
	"time"
)

var (
	spanUnits = map[string]time.Duration{
		"ms": time.Millisecond, "millisecond": time.Millisecond, "s": time.Second, "sec": time.Second,
		"second": time.Second, "m": time.Minute, "min": time.Minute, "minute": time.Minute,
		"h": time.Hour, "hr": time.Hour, "hour": time.Hour,
		"d": 24 * time.Hour, "day": 24 * time.Hour, "w": 7 * 24 * time.Hour, "week": 7 * 24 * time.Hour,
	}
	monthUnits = map[string]float64{"mo": 1, "month": 1, "y": 12, "yr": 12, "year": 12}

	agoPhrase   = pattern(`^(?:(?:now ?)?- ?)?(.*?) ?(?:ago)?$`)
	spanPart    = pattern(`^(?:([\d.]+) ?|an? )([a-z]+)(?:, | and | )?`)
	isoDuration = pattern(`^P((?:\d+[YMWD])*)(?:T((?:[\d.]+[HMS])+))?$`)
)

// parseAgo parses a time relative to now: "now", "now-2h", "-2h", "2h", "2h ago" or "PT2H". It returns false for any
// other text.
func (p *timeParser) parseAgo(text string) (time.Time, bool) {
	if strings.EqualFold(text, "now") {
		return p.now, true
	}
	span := agoPhrase().FindStringSubmatch(text)[1]
	if m := isoDuration().FindStringSubmatch(strings.ToLower(span)); m != nil {
		span = strings.ReplaceAll(m[1], "m", "mo") + m[2] // before the T, M means months
	}
	months, rest, ok := parseSpan(span)
	if !ok {
		return time.Time{}, false
	}
	t := p.now
	if months > 0 {
		if t = t.AddDate(0, -months, 0); t.Day() != p.now.Day() { // clamp to the last day of a shorter month
			t = t.AddDate(0, 0, -t.Day())
		}
	}
	first := spanPart().FindStringSubmatch(span)
	if first[2] == "M" || months > 0 && strings.Contains(span+" ", "M ") {
		p.warnf(`M in %q is read as minutes; if months are meant, write "mo"`, text)
	}
	n, _ := strconv.ParseInt(first[1], 10, 64)
	// 1790214600s is a time, because nobody means 56 years ago. 1790214600ms, or 20 days, remains a duration.
	if ms, ok := ResemblesTime(n, p.now.Location()); ok && first[0] == text && rest > 40*365*24*time.Hour {
		return time.UnixMilli(ms), true
	}
	return t.Add(-rest), true
}

// parseSpan parses numbers with units, such as "1d12h" or "3 weeks". Months differ in length, so they are kept apart.
func parseSpan(text string) (months int, rest time.Duration, ok bool) {
	const maxMonths = 12 * 1000
	for ok = text != ""; text != ""; {
		m := spanPart().FindStringSubmatch(text)
		if m == nil {
			return 0, 0, false
		}
		text = text[len(m[0]):]
		n, err := strconv.ParseFloat(m[1], 64)
		if m[1] == "" { // "an hour"
			n, err = 1, nil
		}
		word := strings.ToLower(m[2])
		if spanUnits[word] == 0 {
			word = strings.TrimSuffix(word, "s")
		}
		switch length, inMonths := n*float64(spanUnits[word]), n*monthUnits[word]; {
		case err == nil && spanUnits[word] != 0 && float64(rest)+length <= 1<<62:
			rest += time.Duration(length)
		case err == nil && monthUnits[word] != 0 && inMonths == math.Trunc(inMonths) && inMonths <= maxMonths:
			months += int(inMonths)
		default:
			return 0, 0, false
		}
	}
	return months, rest, ok
}
