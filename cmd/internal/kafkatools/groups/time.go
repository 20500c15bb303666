package groups

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/human"
	"tidemark/internal/java/javaduration"
)

const (
	classParse   = "java.text.ParseException"
	classRuntime = "java.lang.RuntimeException"

	// maxClockSkew is how far the time of a reset may be ahead of this machine's clock.
	maxClockSkew = time.Minute
)

// timestamp returns the time given by --to-datetime or --by-duration, in milliseconds.
func (c *client) timestamp(datetime, duration *cli.Option) (int64, error) {
	var r cli.OptionReader
	datetimeText, durationText := r.Text(datetime), r.Text(duration)
	switch {
	case r.Err != nil:
		return 0, r.Err
	case duration.Has():
		return c.timeAgo(durationText)
	}
	return c.datetime(datetimeText)
}

// datetime reads the value of --to-datetime as "tidemark log" does, but rejects a time about which the parser warns. As
// in Kafka, the default zone is UTC.
func (c *client) datetime(text string) (int64, error) {
	now := c.env.Now()
	var doubt error
	ms, err := human.ParseTime(text, time.UTC, now, func(warning string) { doubt = errors.New(warning) })
	if err == nil && ms < 0 { // ListOffsets has special meanings for negative timestamps
		err = errors.New("the time is before 1970")
	}
	if err := cmp.Or(err, doubt); err != nil {
		return 0, cli.Fail(classParse, "%v; --to-datetime takes a time like 2026-12-24T14:00:00Z", err)
	}
	if local, err := human.ParseTime(text, now.Location(), now, func(string) {}); err == nil && local != ms {
		c.env.Advise("--to-datetime %s is read as UTC; for local time, give %s", text, formatUTC(local))
	}
	return ms, nil
}

// timeAgo reads the value of --by-duration.
func (c *client) timeAgo(text string) (int64, error) {
	d, ok := javaduration.Parse(text)
	if !ok {
		return 0, cli.Fail("java.time.format.DateTimeParseException", "Text cannot be parsed to a Duration")
	}
	return max(0, c.env.Now().Add(-d).UnixMilli()), nil
}

// atTime returns the first offset at or after timestamp in each partition. If there is none, it calls atEnd and uses
// the end of the log. It gets the ends first and never goes past them, so that no record that arrives meanwhile is
// skipped.
func (c *client) atTime(ctx context.Context, withLeaders []cli.Partition, timestamp int64, atEnd func(cli.Partition),
) (offsetMap, error) {
	ends, err := c.logOffsets(ctx, withLeaders, latestOffset)
	if err != nil {
		return nil, err
	}
	offsets, err := c.logOffsets(ctx, withLeaders, timestamp)
	if err != nil {
		return nil, err
	}
	unmatched := slices.DeleteFunc(slices.Clone(withLeaders),
		func(p cli.Partition) bool { return offsets[partitionKey(p)] >= 0 })
	if ahead := timestamp - c.env.Now().UnixMilli(); ahead > maxClockSkew.Milliseconds() && len(unmatched) > 0 {
		return nil, cli.Fail(classRuntime, "%s is %s in the future, so the group would skip all unread records. A time "+
			"without a zone is in UTC; for local time, add the offset, such as +08:00. To skip the records, use --to-latest.",
			formatUTC(timestamp), human.FormatDuration(ahead))
	}
	cli.HashOrderBy(unmatched, 0, cli.Partition.Hash)
	for _, p := range unmatched {
		atEnd(p)
	}
	c.explainFallback(unmatched, timestamp)
	c.explainDeletedStart(ctx, withLeaders, offsets, timestamp)
	c.explainMarkers(ctx, withLeaders, offsets, timestamp)
	for p, end := range ends {
		if offsets[p] < 0 || offsets[p] > end {
			offsets[p] = end
		}
	}
	return offsets, nil
}

// explainFallback clarifies Kafka's message, which calls a partition empty if all its records predate the timestamp.
func (c *client) explainFallback(partitions []cli.Partition, timestamp int64) {
	if len(partitions) == 0 {
		return
	}
	names := make([]string, len(partitions))
	for i, p := range partitions {
		names[i] = cli.PartitionName(p)
	}
	c.env.Advise("no record of %s is at or after %s, so the new offset is the end of the log", human.List(names),
		formatUTC(timestamp))
}

// checkNotTimestamp rejects an offset that is beyond the end of the log and looks like a time. Clamping it would make
// the group skip all unread records.
func checkNotTimestamp(p cli.Partition, offset, end int64) error {
	if ms, resembles := human.ResemblesTime(offset, time.UTC); resembles && offset > 2*end {
		return cli.Fail(classRuntime, "The offset %d is far beyond the end of %s, which is %d, and looks like the time %s. "+
			"Use --to-datetime for a time, or --to-latest to skip all unread records.", offset, cli.PartitionName(p), end,
			formatUTC(ms))
	}
	return nil
}

func formatUTC(ms int64) string { return human.FormatTime(ms, time.UTC) }
