package groups

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/human"
	"tidemark/internal/java/javaduration"
)

// timestamp returns the time given by --to-datetime or --by-duration, in milliseconds.
func (c *groupsCommand) timestamp() (int64, error) {
	if c.toDatetime.Has() {
		if len(c.toDatetime.Values()) > 1 {
			c.env.Advise("--to-datetime takes one value, so only the first one is used")
		}
		ms, err := c.datetime(c.toDatetime.Values()[0])
		return ms, runtimeFailure(err)
	}
	text, err := c.byDuration.Value()
	if err != nil {
		return 0, err
	}
	return c.timeAgo(text)
}

// datetime reads the value of --to-datetime. It explains the format if the text is malformed, and the result if the
// user may have meant another time.
func (c *client) datetime(text string) (int64, error) {
	ms, err := parseDatetime(text)
	if err != nil {
		c.env.Advise("--to-datetime takes a time like 2026-12-24T14:00:00.000, with milliseconds. " +
			"Without a zone at its end (Z, +01 or +01:00) it is in UTC.")
		if meant, ok := c.intendedTime(text); ok {
			c.env.Advise("for %q, give --to-datetime %s", text, formatUTC(meant))
		}
		return 0, err
	}
	if reasons := datetimePitfalls(text, time.UnixMilli(ms).In(c.env.Now().Location())); reasons != nil {
		if meant, ok := c.intendedTime(text); ok && meant != ms {
			reasons = append(reasons, "you may mean --to-datetime "+formatUTC(meant))
		}
		c.env.Advise("--to-datetime %s is read as %s: %s", text, formatUTC(ms), strings.Join(reasons, "; "))
	}
	return ms, nil
}

// intendedTime parses text as "tidemark log" does. It fails on any warning, so that no doubtful time is suggested.
func (c *client) intendedTime(text string) (ms int64, ok bool) {
	now := c.env.Now()
	warned := false
	ms, err := human.ParseTime(text, now.Location(), now, func(string) { warned = true })
	return ms, err == nil && !warned
}

// datetimePitfalls lists the surprising ways in which Kafka parses a valid datetime. t is the result in local time.
func datetimePitfalls(text string, t time.Time) (reasons []string) {
	// The appended Z is part of the match only if the text has no zone. So a match that is longer than the text means
	// that the zone is missing, and a shorter one means that the end of the text is ignored.
	parts := datetime().FindStringSubmatch(text + "Z")
	if len(parts[0]) < len(text) {
		reasons = append(reasons, fmt.Sprintf("%q at its end is ignored", text[len(parts[0]):]))
	}
	if _, offset := t.Zone(); len(parts[0]) > len(text) && offset != 0 {
		reasons = append(reasons, "a time without a zone is in UTC, not in local time")
	}
	if fraction := parts[7]; len(fraction) != 3 && t.Nanosecond() != 0 {
		reasons = append(reasons, fmt.Sprintf(".%s counts as %s ms", fraction, strings.TrimLeft(fraction, "0")))
	}
	if t.UnixMilli() < 0 {
		reasons = append(reasons, "that is before 1970")
	}
	return reasons
}

// explainFallback clarifies Kafka's message, which calls a partition empty if all its records predate the timestamp.
func (c *client) explainFallback(partitions []cli.Partition, timestamp int64) {
	if len(partitions) == 0 {
		return
	}
	names := make([]string, len(partitions))
	when := formatUTC(timestamp)
	for i, p := range partitions {
		names[i] = cli.PartitionName(p)
	}
	if ahead := timestamp - c.env.Now().UnixMilli(); ahead > 0 {
		when += ", which is " + human.FormatDuration(ahead) + " in the future"
	}
	c.env.Advise("no record of %s is at or after %s, so the new offset is the end of the log", human.List(names), when)
}

func formatUTC(ms int64) string { return human.FormatTime(ms, time.UTC) }

// timeAgo reads the value of --by-duration.
func (c *client) timeAgo(text string) (int64, error) {
	d, ok := javaduration.Parse(text)
	if !ok {
		return 0, cli.Fail("java.time.format.DateTimeParseException", "Text cannot be parsed to a Duration")
	}
	return c.env.Now().Add(-d).UnixMilli(), nil
}

// datetime matches Kafka's format: numbers of any length, and a zone as Z, +hh or +hh:mm.
var datetime = cli.LazyRegexp(`^(\d+)-(\d+)-(\d+)T(\d+):(\d+):(\d+)\.(\d+)(Z|[+-]\d\d(?::\d\d)?)`)

// parseDatetime reads a time of --to-datetime; without a zone it is in UTC. Fractions are whole milliseconds: .5 is
// 5 ms.
//
// Kafka's equivalent is Utils.getDateTime, whose SimpleDateFormat ignores trailing text.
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
	var n [7]int // year, month, day, hour, minute, second, millisecond
	for i := range n {
		value, err := strconv.Atoi(parts[i+1])
		if err != nil {
			return 0, unparseable
		}
		n[i] = value
	}
	t := time.Date(n[0], time.Month(n[1]), n[2], n[3], n[4], n[5], 0, time.UTC)
	// time.Date normalizes a value such as February 30, so a field that has changed was out of range.
	inRange := t.Year() == n[0] && int(t.Month()) == n[1] && t.Day() == n[2] && t.Hour() == n[3] && t.Minute() == n[4] &&
		t.Second() == n[5] && n[6] < 1000
	zone, ok := zoneOffset(parts[8])
	if !inRange || !ok {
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
