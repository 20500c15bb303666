package human

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// ErrTimeSyntax means that a text matches no supported time format. The caller should add examples.
var ErrTimeSyntax = errors.New("is not a time")

// ParseTime parses a time argument and returns a Unix timestamp in milliseconds. The argument is a Unix timestamp, a
// relative time such as "2h ago", or a calendar time. zone is the default time zone for calendar times.
//
// It calls warn for each reason why the user may have meant another time. The caller must show those warnings.
func ParseTime(text string, zone *time.Location, now time.Time, warn func(string)) (int64, error) {
	p := timeParser{now: now.In(zone)}
	ms, err := p.parse(normalize(text))
	if err != nil {
		return 0, fmt.Errorf("%q %w", text, err)
	}
	for _, warning := range p.warnings {
		warn(warning)
	}
	return ms, nil
}

// TimeArgument returns a text that [ParseTime] reads as exactly these milliseconds, in any zone.
func TimeArgument(ms int64) string {
	text := strconv.FormatInt(ms, 10)
	if _, spelled := digitDate(ms, time.UTC); spelled == "" && (ms == 0 || ms >= secondsIn1970) {
		if parsed, err := inferUnit(ms, time.UTC); err == nil && parsed == ms {
			return text
		}
	}
	return "ms:" + text
}

type timeParser struct {
	now      time.Time // in the default zone
	warnings []string
}

func (p *timeParser) warnf(format string, args ...any) {
	p.warnings = append(p.warnings, fmt.Sprintf(format, args...))
}

var (
	// timeLabel matches the name of a field that was copied with its value, such as "CreateTime:".
	timeLabel = pattern(`^(?:[a-z_@]*time(?:stamp)?(?:_?ms)?|ts|date)"? ?[:=] ?"?`)
	// exactMs matches milliseconds whose unit is not inferred, as in the output of Kafka's tools.
	exactMs = pattern(`^(?:ms|createtime|logappendtime) ?: ?(-?\d+)$`)
	// timeWithMs matches a time as "log find" prints it.
	timeWithMs = pattern(`^(\S+) \((\d+)(?: ms)?\)$`)
	// The next two patterns require enough digits that they cannot match a time of day or a date. A spreadsheet rounds
	// a timestamp to 1.79639E+12, which has too few.
	decimalNumber = pattern(`^(?:\d{9,}[.,]\d+|\d\.\d{6,}e\+?(?:0?9|1[0-8]))$`)
	groupedMs     = pattern(`^\d(?:[,._' ]\d{3}){4}$`)
)

// parse returns the Unix milliseconds of a normalized text. It tries these forms in order: a time followed by its
// milliseconds in parentheses, a number, @SECONDS, a relative time, and a calendar time.
func (p *timeParser) parse(text string) (int64, error) {
	if m := exactMs().FindStringSubmatch(text); m != nil {
		if ms, err := strconv.ParseInt(m[1], 10, 64); err == nil {
			return ms, nil
		}
	}
	text = timeLabel().ReplaceAllString(text, "")
	if m := timeWithMs().FindStringSubmatch(text); m != nil {
		ms, err := p.parse(m[1])
		if err == nil && strconv.FormatInt(ms, 10) != m[2] {
			err = errors.New("specifies two different times: give one of them")
		}
		return ms, err
	}
	if n, ok := parseNumber(text); ok {
		ms, err := inferUnit(n, p.now.Location())
		if 0 < ms && ms < secondsIn1970 {
			p.warnf("%d is read as milliseconds since 1970, not as a year or an offset; to confirm that, give ms:%[1]d", n)
		}
		return ms, err
	}
	if seconds, ok := strings.CutPrefix(text, "@"); ok && strings.Trim(seconds, "0123456789.") == "" {
		d, err := time.ParseDuration(seconds + "s")
		if err != nil {
			return 0, errors.New("is not a time: @ takes seconds since 1970; give milliseconds without it")
		}
		return d.Milliseconds(), nil
	}
	if t, ok := p.parseAgo(text); ok {
		return t.UnixMilli(), nil
	}
	t, err := p.parseCalendar(text)
	return t.UnixMilli(), err
}

// parseNumber returns an integer as it is. It converts a fractional number to milliseconds, by its magnitude.
func parseNumber(text string) (ms int64, ok bool) {
	if decimalNumber().MatchString(text) {
		n, err := strconv.ParseFloat(strings.Replace(text, ",", ".", 1), 64)
		if err != nil || n >= 1<<63 {
			return 0, false
		}
		unit, _ := GuessUnit(int64(n))
		const roundingError = 0.0005 // float64 precision at this magnitude, in ms
		return int64(n*float64(unit)/float64(time.Millisecond) + roundingError), true
	}
	if groupedMs().MatchString(text) {
		text = strings.ReplaceAll(text, text[1:2], "")
	}
	ms, err := strconv.ParseInt(text, 10, 64)
	return ms, err == nil
}

// normalize cleans up typed or pasted text. It converts Unicode digits, punctuation and spaces to ASCII, and removes
// invisible characters and surrounding quotes.
func normalize(text string) string {
	text = strings.Map(func(r rune) rune {
		switch {
		case unicode.Is(unicode.Cf, r):
			return -1
		case unicode.Is(unicode.Dash, r):
			return '-'
		case unicode.In(r, unicode.Quotation_Mark) && r != '\'':
			return '"'
		case r == '\u2236': // the ratio sign, which desktop clocks use
			return ':'
		}
		for _, zero := range "\u0660\u06f0\u0966" { // Arabic, Persian and Devanagari
			if zero <= r && r <= zero+9 {
				return '0' + r - zero
			}
		}
		return r
	}, norm.NFKC.String(text))
	return strings.Trim(strings.Join(strings.Fields(text), " "), " []\"'`,;")
}

// pattern compiles a case-insensitive regular expression on first use.
func pattern(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile("(?i)" + expression) })
}

// atoi converts a few digits that a pattern has matched. An optional group that is absent counts as 0.
func atoi(digits string) int {
	n, _ := strconv.Atoi(digits)
	return n
}
