package inspect

import (
	"strconv"
	"strings"
)

// Style is the way in which one kind of text writes numbers. Its value stands between groups of three digits.
type Style string

// The styles of the commands' output, of HTML pages, and of the sentences of "tidemark why".
const (
	TerminalStyle Style = " "
	PageStyle     Style = "\u202f"
	SentenceStyle Style = ""
)

// Number formats a number.
func (s Style) Number(n int64) string {
	text := strconv.FormatInt(n, 10)
	for i := len(text) - 3; i > 0 && text[i-1] != '-'; i -= 3 {
		text = text[:i] + string(s) + text[i:]
	}
	return text
}

// Count formats a number with a noun. The plural adds an s, unless many gives another form.
func (s Style) Count(n int64, one string, many ...string) string {
	word := one + "s"
	if n == 1 {
		word = one
	} else if len(many) > 0 {
		word = many[0]
	}
	return s.Number(n) + " " + word
}

// Span is [FormatSpan] with at most two units, as in "1h5m". A page rounds more and writes "1 h 5 min".
func (s Style) Span(ms int64) string {
	const second, minute, hour, day = 1000, 60_000, 3_600_000, 86_400_000
	page := s == PageStyle
	switch {
	case page && (ms >= 2*day || ms == day):
		return s.Count(ms/day, "day")
	case page && ms < second:
		return strconv.FormatInt(ms, 10) + " ms"
	case ms >= hour, page && ms >= minute:
		ms -= ms % minute
	case ms >= second:
		ms -= ms % second
	}
	text := strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(FormatSpan(max(ms, 0)))
	if page {
		return strings.TrimSpace(strings.NewReplacer("h", " h ", "m", " min", "s", " s").Replace(text))
	}
	return text
}
