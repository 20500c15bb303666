package why

import (
	"slices"
	"strings"
	"testing"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/survey"
)

// These cases take hours on a real broker, so they are told as surveys.
func TestGroupsThatLagByTwoHours(t *testing.T) {
	const now = 20_000 * dayMs
	gone := func(exit group.DepartureReason, absentMs, pauseMs int64) func(*group.Status) {
		return func(g *group.Status) {
			g.State, g.Members, g.SinceMs, g.PauseMs = "Empty", nil, now-absentMs, pauseMs
			g.Offsets[0].CommitMs, g.Departures = g.SinceMs, []group.Departure{{AtMs: g.SinceMs, Exit: exit}}
		}
	}
	reading := func(perSecond int64) func(*group.Status) {
		return func(g *group.Status) {
			g.Offsets[0].Earlier = group.OffsetSample{Offset: 1e6 - 300*perSecond, AtMs: now - 3e5}
		}
	}
	withoutMembers := func(mayBeReset bool) func(*group.Status) {
		return func(g *group.Status) {
			reading(80)(g)
			g.State, g.Members, g.SinceMs, g.Offsets[0].MayBeReset = "Empty", nil, 0, mayBeReset
		}
	}
	assigning := func(forMs, delayMs int64) func(*group.Status) {
		return func(g *group.Status) {
			g.State = group.Assigning
			g.SinceMs = now - forMs
			g.AssignmentDelayMs = delayMs
		}
	}
	for name, c := range map[string]struct {
		change func(*group.Status)
		want   string
	}{
		"assigning":            {assigning(20_000, 6000), ""},
		"assigning slowly":     {assigning(2*minuteMs, 3*minuteMs), ""},
		"stuck assigning":      {assigning(2*minuteMs, 6000), "error stuck-rebalance"},
		"crashed":              {gone(group.Silent, 2*hourMs, 0), "warning no-members"},
		"closed":               {gone(group.Left, 2*hourMs, 0), "note no-members"},
		"killed every night":   {gone(group.Silent, 2*hourMs, 23*hourMs), "note no-members"},
		"crashed two days ago": {gone(group.Silent, 2*dayMs, 0), "note no-members"},
		"abandoned":            {gone(group.Silent, 5*dayMs, 0), ""},
		"assigns itself":       {withoutMembers(false), ""},
		"reset twice":          {withoutMembers(true), "note no-members"},
		"too slow":             {reading(20), "warning slow-consumer"},
		"catching up":          {reading(80), ""},
		"waiting for a member": {func(g *group.Status) { g.Members[0].Awaited = true }, "error stuck-rebalance"},
		"evicted": {func(g *group.Status) { g.Departures = []group.Departure{{AtMs: now, Exit: group.Overdue}} },
			"note evicted-member"},
	} {
		g := group.Status{Listed: group.Listed{ID: "g", State: "Stable"}, SinceMs: now - 4*minuteMs,
			Members: make([]group.MemberStatus, 1),
			Offsets: []group.Committed{{Position: group.Position{Topic: "t", Offset: 1e6}, CommitMs: now, MovedMs: now}}}
		c.change(&g)
		tp := kafka.TopicPartition{Topic: "t"}
		r := DiagnoseSurvey(&survey.Cluster{AtMs: now, Image: metadata.NewImage(),
			Partitions: map[kafka.TopicPartition]*survey.Partition{tp: {TopicPartition: tp, NewestMs: now, Rate: 50}},
			Groups: []survey.Group{{Status: g,
				Lags: []survey.Lag{{Records: 360_000, OldestMs: now - 2*hourMs, Waiting: true}}}}}, Question{})
		var got []string
		for _, f := range r.Findings {
			if f.Group != "" {
				got = append(got, f.Severity+" "+f.Cause)
			}
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: want %q, got %+v", name, c.want, r.Findings)
		}
	}
}

func TestOneShortNeedsEveryPartition(t *testing.T) {
	const now = 20_000 * dayMs
	last := survey.Lag{Records: 1, OldestMs: now - 2*hourMs, Waiting: true}
	late := survey.Lag{Records: 1, OldestMs: now - minuteMs, Waiting: true}
	for name, c := range map[string]struct {
		lags []survey.Lag
		want bool
	}{
		"everywhere":               {[]survey.Lag{last, last}, true},
		"in the only partition":    {[]survey.Lag{last}, false},
		"caught up in another one": {[]survey.Lag{last, last, {}}, false},
		"written after the commit": {[]survey.Lag{late, late}, false},
	} {
		g := group.Status{Listed: group.Listed{ID: "g", State: "Stable"}, Members: make([]group.MemberStatus, 1)}
		for i := range c.lags {
			g.Offsets = append(g.Offsets, group.Committed{CommitMs: now - hourMs, MovedMs: now - hourMs,
				Position: group.Position{Topic: "t", Partition: int32(i), Offset: 49}})
		}
		r := DiagnoseSurvey(&survey.Cluster{AtMs: now, Image: metadata.NewImage(),
			Groups: []survey.Group{{Status: g, Lags: c.lags}}}, Question{})
		if slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Cause == "commit-one-short" }) != c.want {
			t.Errorf("%s: got %+v", name, r.Findings)
		}
	}
}
