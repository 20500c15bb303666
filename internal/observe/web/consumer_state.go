package web

import (
	"cmp"
	"context"
	"slices"

	"tidemark/internal/observe/survey"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/search/logsearch"
)

// groupPositions holds the committed offsets in the selected partitions.
type groupPositions struct {
	all  []measuredPosition
	atMs int64 // when the lags were measured
	err  error // why groups may be missing

	missingNodes missingNodes // those that the survey could not query
}

type measuredPosition struct {
	Position
	lag survey.Lag
}

// surveyPositions takes the lags from a survey, like the other views of the cluster.
func (s *Site) surveyPositions(ctx context.Context, v *view) groupPositions {
	if err := s.visits.Acquire(ctx, 1); err != nil {
		return groupPositions{err: err}
	}
	defer s.visits.Release(1)
	c := &console{v, s.o.Cluster.Survey(ctx, survey.Scope{Topic: v.topic}), s}
	positions := groupPositions{atMs: c.AtMs, err: c.GroupsErr(), missingNodes: c.missingNodes()}
	for _, g := range c.groupSummaries(v.topic) {
		for i, at := range g.Offsets {
			if at.Topic == v.topic && v.selects(at.Partition) {
				positions.all = append(positions.all, measuredPosition{Position{g.ID, at.Partition, at.Offset}, g.Lags[i]})
			}
		}
	}
	return positions
}

// measureLag measures a lag in a log that no broker serves.
func measureLag(ctx context.Context, log *commitlog.Reader, offset, highWatermark int64) survey.Lag {
	lag := survey.NewLag(offset, log.StartOffset(), highWatermark)
	lag.NoTransactions = lag.Deleted == 1 && logsearch.LacksTransactions(ctx, log, nil)
	lag = lag.WithTransactions()
	r, err := logsearch.NextUnread(ctx, log, offset+lag.Deleted, highWatermark, nil)
	lag.Undated = err != nil
	if r.Found {
		return lag.WithOldest(r.Timestamp)
	}
	return lag
}

// consumerState holds the positions of the consumer groups, and the open transactions that block them.
type consumerState struct {
	groups    []*groupProgress // those that have missed records first, and then the largest lag
	stable    []stableOffset   // the oldest first
	groupsErr error            // why groups may be missing
}

// groupProgress is a group's progress across the selected partitions.
type groupProgress struct {
	survey.Lag
	group     string
	ageMs     int64
	oldest    Position // of the oldest unread record, if OldestMs is set
	beyondEnd bool     // some committed offset is beyond the log end offset
}

// stableOffset is the last stable offset of a partition, with the open transaction that keeps it from advancing.
type stableOffset struct {
	Transaction
	Partition int32
	Since     int64 // unset if unknown
}

func (v *view) consumerState(positions groupPositions) consumerState {
	r, ends := consumerState{groupsErr: positions.err}, map[int32]int64{}
	for _, p := range v.shown {
		ends[p.ID] = p.End
		if p.Stable != nil {
			r.stable = append(r.stable, *p.Stable)
		}
	}
	groups := map[string]*groupProgress{}
	for _, at := range positions.all {
		g := groups[at.Group]
		if g == nil {
			g = &groupProgress{group: at.Group}
			groups[at.Group], r.groups = g, append(r.groups, g)
		}
		sum := g.Plus(at.lag)
		if sum.OldestMs != g.OldestMs {
			g.oldest = Position{at.Group, at.Partition, at.Offset + at.lag.Deleted}
		}
		end, known := ends[at.Partition]
		g.Lag = sum
		g.ageMs = sum.AgeMs(positions.atMs)
		g.beyondEnd = g.beyondEnd || known && at.Offset > end
	}
	slices.SortFunc(r.groups, func(a, b *groupProgress) int {
		return cmp.Or(compareLags(b.Lag, a.Lag, positions.atMs), cmp.Compare(a.group, b.group))
	})
	// As an unsigned number, unset sorts last.
	slices.SortStableFunc(r.stable, by(func(s stableOffset) uint64 { return uint64(s.Since) }))
	return r
}

// stableOffset returns nil if a partition has no open transaction. If that begins in a remote segment whose indexes
// were not downloaded, it uses the segment's largest timestamp.
func (v *view) stableOffset(ctx context.Context, p *loadedPartition) *stableOffset {
	t := v.source.Transaction(ctx, p.Partition)
	if t == nil {
		return nil
	}
	offset := max(t.FirstOffset, p.Log.StartOffset())
	if s := p.timeline.SegmentAt(offset); s != nil && s.MetadataOnly() && !v.inReport() {
		return &stableOffset{*t, p.ID, s.To}
	}
	r, _ := logsearch.NextUnread(ctx, p.timeline.Reader, offset, p.HighWatermark, v.memory) // an error leaves no time
	return &stableOffset{*t, p.ID, max(r.Timestamp, unset)}
}
