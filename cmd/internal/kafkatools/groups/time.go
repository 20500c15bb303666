package groups

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"tidemark/cmd/internal/cli"
)

// timestamp is the time that --to-datetime or --by-duration say, in ms.
func (c *groupsCommand) timestamp() (int64, error) {
	if c.toDatetime.Has() {
		ms, err := c.datetime(c.toDatetime.Values()[0])
		return ms, runtimeFailure(err)
	}
	text, err := c.byDuration.Value()
	if err != nil {
		return 0, err
	}
	return c.timeAgo(text)
}

// datetime reads the value of --to-datetime, and explains the format if it is malformed.
func (c *client) datetime(text string) (int64, error) {
	ms, err := parseDatetime(text)
	if err != nil {
		fmt.Fprintln(c.env.Stderr, "tidemark: --to-datetime takes a time like 2026-12-24T14:00:00.000, with milliseconds. "+
			"Without a zone at its end (Z, +01 or +01:00) it is in UTC.")
	}
	return ms, err
}

// timeAgo reads the value of --by-duration.
func (c *client) timeAgo(text string) (int64, error) {
	d, err := cli.ParseJavaDuration(text)
	if err != nil {
		return 0, err
	}
	return c.env.Now().Add(-d).UnixMilli(), nil
}

// datetime matches Kafka's format: numbers of any length, and a zone as Z, +hh or +hh:mm.
var datetime = cli.Pattern(`^(\d+)-(\d+)-(\d+)T(\d+):(\d+):(\d+)\.(\d+)(Z|[+-]\d\d(?::\d\d)?)`)

// parseDatetime reads a time of --to-datetime; without a zone it is in UTC. Fractions are whole milliseconds: .5 is
// 5 ms.
//
// Kafka: Utils.getDateTime, java.text.SimpleDateFormat, which ignores what follows a time.
func parseDatetime(text string) (int64, error) {
	const parseException = "java.text.ParseException"
	_, clock, ok := strings.Cut(text, "T")
	if !ok || clock == "" {
		return 0, cli.Fail(parseException,
			"Error parsing timestamp. It does not contain a 'T' according to ISO8601 format")
	}
	if clock, _, _ = strings.Cut(clock, "T"); !strings.ContainsAny(clock, "+-Z") {
		text += "Z"
	}
	unparseable := cli.Fail(parseException, "Unparseable date: \"%s\"", text)
	parts := datetime().FindStringSubmatch(text)
	if parts == nil {
		return 0, unparseable
	}
	var n [7]int
	for i := range n {
		value, err := strconv.Atoi(parts[i+1])
		if err != nil {
			return 0, unparseable
		}
		n[i] = value
	}
	t := time.Date(n[0], time.Month(n[1]), n[2], n[3], n[4], n[5], 0, time.UTC)
	same := t.Year() == n[0] && int(t.Month()) == n[1] && t.Day() == n[2] && t.Hour() == n[3] && t.Minute() == n[4] &&
		t.Second() == n[5] && n[6] < 1000
	zone, ok := zoneOffset(parts[8])
	if !same || !ok {
		return 0, unparseable
	}
	return t.Add(-zone).UnixMilli() + int64(n[6]), nil
}

func zoneOffset(zone string) (time.Duration, bool) {
	if zone == "Z" {
		return 0, true
	}
	hours, minutes, _ := strings.Cut(zone[1:], ":")
	h, _ := strconv.Atoi(hours)
	m, _ := strconv.Atoi(minutes)
	offset := time.Duration(h)*time.Hour + time.Duration(m)*time.Minute
	if zone[0] == '-' {
		offset = -offset
	}
	return offset, h < 24 && m < 60
}
