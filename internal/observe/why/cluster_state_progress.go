package why

import (
	"fmt"
	"slices"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/observe/survey"
)

// groupProgress describes a group's lag and consumption rate in the topics that it still subscribes to.
type groupProgress struct {
	survey.Lag
	unsubscribed      survey.Lag      // the lag in its other topics
	worst             group.Committed // the offset with the oldest unread record; zero unless Waiting
	commitMs, movedMs int64           // latest commit, and latest change of an offset; 0 if unknown
	// readRate and writeRate are offsets per second in the lagging partitions, measured over rateWindowMs; 0 if unknown.
	readRate, writeRate float64
	rateWindowMs        int64
	leftMs              int64 // time until retention may delete an unread record, or foreverMs
}

// progressOf sums up a group's lag and rates. The read rate of a partition comes from two samples of its committed
// offset, and counts only if the last commit is less than 10 minutes old.
func (cs *clusterState) progressOf(g *group.Status) groupProgress {
	progress := groupProgress{leftMs: foreverMs}
	for i, c := range g.Offsets {
		l := cs.lag(g, i)
		if unsubscribed(g, c.Topic) {
			progress.unsubscribed = progress.unsubscribed.Plus(l)
			continue
		}
		if l.Waiting && (!progress.Waiting || l.OldestMs < progress.OldestMs) {
			progress.worst = c
		}
		progress.Lag = progress.Plus(l)
		progress.commitMs = max(progress.commitMs, c.CommitMs)
		progress.movedMs = max(progress.movedMs, c.MovedMs)
		p := cs.offsets(c.Topic, c.Partition)
		if p == nil || l.OldestMs == 0 {
			continue
		}
		readRate, writeRate := 0.0, cs.arrivals(p, l)
		spanMs := c.CommitMs - c.Earlier.AtMs
		if c.Earlier.AtMs > 0 && cs.runningMs-c.CommitMs < 10*minuteMs && (len(g.Members) > 0 || !c.MayBeReset) {
			readRate = 1000 * float64(c.Offset-c.Earlier.Offset) / float64(spanMs)
			progress.readRate += readRate
			progress.writeRate += writeRate
			progress.rateWindowMs = max(progress.rateWindowMs, spanMs)
		}
		progress.leftMs = min(progress.leftMs, cs.timeLeft(p, l, readRate, writeRate))
	}
	return progress
}

// arrivals returns the offsets per second that are written to a partition. The survey underestimates the rate of a
// producer that has just started, so for a recent backlog the rate is derived from the backlog's size and age.
func (cs *clusterState) arrivals(p *survey.Partition, l survey.Lag) float64 {
	switch ageMs := l.AgeMs(cs.runningMs); {
	case cs.client != nil || cs.survey != nil && ageMs >= 5*minuteMs:
		return p.Rate
	case ageMs == 0 || cs.runningMs-p.NewestMs > ageMs/2:
		return 0
	default:
		return 1000 * float64(l.Records-l.Deleted) / float64(ageMs)
	}
}

// timeLeft returns the milliseconds until retention can delete unread records, or foreverMs if the consumer keeps up.
// The rates are in offsets per second. For example, if the consumer reads half as fast as records arrive, its lag in
// time grows by half a second per second, so a margin of one hour lasts for two.
func (cs *clusterState) timeLeft(p *survey.Partition, l survey.Lag, readRate, writeRate float64) int64 {
	leftMs := float64(foreverMs)
	if readRate > 0 && readRate >= writeRate {
		return foreverMs
	}
	if p.RetentionMs > 0 {
		leftMs = float64(p.RetentionMs - l.AgeMs(cs.runningMs))
		if readRate > 0 {
			leftMs /= 1 - readRate/writeRate
		}
	}
	if p.RetentionBytes > 0 && p.Bytes > 0 && writeRate > 0 {
		kept := float64(p.RetentionBytes) / float64(p.Bytes+p.RemoteBytes) * float64(p.End-p.Start)
		leftMs = min(leftMs, 1000*(kept-float64(l.Records))/(writeRate-readRate))
	}
	return int64(max(0, min(leftMs, foreverMs)))
}

func (cs *clusterState) describeLag(p groupProgress) string {
	text := numFmt.Count(p.Records, "record")
	if p.Partial {
		text = "at least " + text
	}
	if p.OldestMs > 0 {
		text += " and " + numFmt.Span(p.AgeMs(cs.nowMs))
	}
	if p.unsubscribed.Records > 0 {
		text += " in its subscribed topics"
	}
	return text
}

func (p groupProgress) describeRates() string {
	return fmt.Sprintf("reads %.1f records per second while %.1f arrive", p.readRate, p.writeRate)
}

// deadline returns a sentence that says when retention may delete unread records, or "".
func (p groupProgress) deadline() string {
	switch p.leftMs {
	case foreverMs:
		return ""
	case 0:
		return " Retention may delete unread records at any moment."
	}
	return " Retention may delete unread records in " + numFmt.Span(p.leftMs) + "."
}

// unsubscribed reports whether the members of a group no longer subscribe to a topic.
func unsubscribed(g *group.Status, topic string) bool {
	return len(g.Members) > 0 && len(g.Subscribed) > 0 && !slices.Contains(g.Subscribed, topic)
}

// activeMs returns when an empty group last had a member or committed an offset.
func activeMs(g *group.Status) int64 {
	last := g.SinceMs
	for _, c := range g.Offsets {
		last = max(last, c.CommitMs)
	}
	return last
}

// abandonedMs is long enough that a group which crashes on Friday evening is still reported on Monday.
const abandonedMs = 3 * dayMs

func (cs *clusterState) abandoned(g *group.Status) bool {
	return cs.client == nil && len(g.Members) == 0 && cs.runningMs-activeMs(g) > abandonedMs
}

// lastDeparture returns the group's most recent member departure, or the zero value.
func lastDeparture(g *group.Status) (d group.Departure) {
	if n := len(g.Departures); n > 0 {
		d = g.Departures[n-1]
	}
	return d
}

// describeExit says how a member left its group. The text follows the member's name in a sentence.
func describeExit(d group.Departure) string {
	limit := numFmt.Span(int64(d.LimitMs))
	switch {
	case d.Exit == group.Silent:
		return "sent no heartbeat within its session.timeout.ms of " + limit
	case d.Exit == group.Overdue:
		return "exceeded its max.poll.interval.ms of " + limit
	case d.Reason != "":
		return fmt.Sprintf("left with the reason %q", d.Reason)
	}
	return "left"
}
