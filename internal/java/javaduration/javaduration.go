// Package javaduration parses the ISO-8601 durations of java.time.Duration, such as P1DT2H3M4.5S.
package javaduration

import (
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"time"
)

// The submatches are: 1 the sign, 2 days, 3 everything from T on, 4 hours, 5 minutes, 6 seconds, 7 their fraction.
var syntax = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(?i)^([-+]?)P(?:([-+]?[0-9]+)D)?` +
		`(T(?:([-+]?[0-9]+)H)?(?:([-+]?[0-9]+)M)?(?:([-+]?[0-9]+)(?:[.,]([0-9]{0,9}))?S)?)?$`)
})

// maxSeconds is 200 years, which reach back before 1970 without overflowing a [time.Duration].
const maxSeconds = 200 * 365 * 86400

// Parse reports false if the text is malformed or overflows Java's seconds. It caps a duration at about 200 years.
func Parse(text string) (time.Duration, bool) {
	m := syntax().FindStringSubmatch(text)
	if m == nil || strings.EqualFold(m[3], "T") || m[2] == "" && m[3] == "" {
		return 0, false
	}
	seconds := new(big.Int)
	for group, unitSeconds := range map[int]int64{2: 86400, 4: 3600, 5: 60, 6: 1} {
		if n, given := new(big.Int).SetString(m[group], 10); given {
			seconds.Add(seconds, n.Mul(n, big.NewInt(unitSeconds)))
		}
	}
	if !seconds.IsInt64() {
		return 0, false
	}
	nanos, _ := strconv.Atoi((m[7] + "000000000")[:9])
	if strings.HasPrefix(m[6], "-") {
		nanos = -nanos
	}
	d := time.Duration(min(max(seconds.Int64(), -maxSeconds), maxSeconds))*time.Second + time.Duration(nanos)
	if m[1] == "-" {
		d = -d
	}
	return d, true
}
