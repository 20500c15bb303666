package inspect

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/schemas"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/vfs"
)

// GroupPosition is a group's committed offset in one partition.
type GroupPosition struct {
	Type            string `json:"type"` // "position"
	Group           string `json:"group"`
	State           string `json:"state"`
	Members         int    `json:"members"`
	Topic           string `json:"topic"`
	Partition       int32  `json:"partition"`
	Offset          int64  `json:"offset"`
	CommitTimestamp int64  `json:"commitTimestamp"`

	// Status is "caught-up", "lagging", "deleted", "damaged", "beyond-end", "recreated", "unknown" without the log, or
	// "remote" if the next record is in remote storage that is not accessible.
	Status          string `json:"status"`
	EndOffset       int64  `json:"endOffset"`
	Lag             int64  `json:"lag"` // in offsets, including markers
	UnreadTimestamp int64  `json:"unreadTimestamp"`

	topicID kafka.UUID
}

// NewGroupPosition returns a position of which only the offset is known.
func NewGroupPosition(group, topic string, partition int32, offset int64) *GroupPosition {
	return &GroupPosition{Type: "position", Group: group, Topic: topic, Partition: partition, Offset: offset,
		CommitTimestamp: -1, Status: "unknown", EndOffset: -1, Lag: -1, UnreadTimestamp: -1}
}

// In reports whether the position belongs to partition t.
func (p *GroupPosition) In(t target.Target) bool {
	return p.Topic == t.Topic && p.Partition == t.Partition
}

// Positions returns the committed offsets. [MeasureLag] fills in the fields that require the partition's log.
func (s *StoredGroups) Positions() (all []*GroupPosition) {
	for _, g := range s.Groups {
		for _, c := range g.Offsets {
			p := NewGroupPosition(g.ID, c.Topic, c.Partition, c.Offset)
			p.State = g.State
			p.Members = len(g.Members)
			p.CommitTimestamp = c.CommitMs
			p.topicID = c.TopicID
			all = append(all, p)
		}
	}
	return all
}

// MeasureLag fills in the lag and status of the positions in partition t. Errors come from the disk or from ctx.
func MeasureLag(ctx context.Context, fsys vfs.FS, t target.Target, settings *target.Settings,
	positions []*GroupPosition) error {
	if !slices.ContainsFunc(positions, func(p *GroupPosition) bool { return p.In(t) }) {
		return nil
	}
	cfg, _ := settings.Topic(t)
	log, err := target.OpenLog(fsys, t, cfg)
	if err != nil {
		return err
	}
	defer log.Close()
	id, idKnown := settings.TopicID(t)
	for _, p := range positions {
		if !p.In(t) {
			continue
		}
		b, err := backlogOf(ctx, log, []int64{p.Offset}, nil)
		if err != nil {
			return err
		}
		next, unread := b.Next[p.Offset]
		p.EndOffset = b.End
		p.Lag = b.End - p.Offset
		switch {
		case idKnown && p.topicID != kafka.ZeroUUID && p.topicID != id:
			p.Status = "recreated"
			p.Lag = -1
		case p.Offset > b.End:
			p.Status = "beyond-end"
			p.Lag = -1
		case p.Offset < b.Start && cfg.RemoteStorageEnable && t.Remote == nil && p.Offset >= target.StartOffset(fsys, t):
			p.Status = "remote"
		case p.Offset < b.Start:
			p.Status = "deleted"
		case next.Corrupt:
			p.Status = "damaged"
		case unread:
			r, _, err := recordAt(log, next.Offset) // next.Timestamp may be that of the batch
			if err != nil {
				return err
			}
			p.Status = "lagging"
			p.UnreadTimestamp = r.Timestamp
		default:
			p.Status = "caught-up"
		}
	}
	return nil
}

// MeasureLagInCluster is [MeasureLag] for the positions in one partition of a running cluster.
func MeasureLagInCluster(t target.Target, positions []*GroupPosition) error {
	info := t.Source.Info()
	unread := map[int64]*Line{} // by committed offset; nil if no record follows
	for _, p := range positions {
		if _, known := unread[p.Offset]; !known && p.Offset >= info.Start {
			unread[p.Offset] = nil
			next := CatOptions{Range: Range{FromOffset: &p.Offset, ToOffset: &info.Stable}, Committed: true, Limit: 1}
			err := Extract(nil, t, commitlog.Config{}, next, nil, nil, func(l Line) error {
				unread[p.Offset] = &l
				return nil
			})
			if err != nil {
				return fmt.Errorf("%s: %w", t.Name(), err)
			}
		}
		p.EndOffset = max(info.End, p.Offset) // the offsets were fetched after the end of the log
		p.Lag = p.EndOffset - p.Offset
		switch next := unread[p.Offset]; {
		case p.Offset < info.Start:
			p.Status = "deleted"
		case next != nil:
			p.Status = "lagging"
			p.UnreadTimestamp = next.Timestamp
		default:
			p.Status = "caught-up"
		}
	}
	return nil
}

// CountRead returns the number of selected records in a partition, and reports how many are below each position. The
// offset of a position in an earlier topic of the same name says nothing about them.
func CountRead(fsys vfs.FS, t target.Target, cfg commitlog.Config, o CatOptions, registry *schemas.Registry,
	positions []*GroupPosition, report func(p *GroupPosition, read int64)) (total int64, _ error) {
	ahead := slices.DeleteFunc(slices.Clone(positions), func(p *GroupPosition) bool { return p.Status == "recreated" })
	slices.SortFunc(ahead, func(a, b *GroupPosition) int { return cmp.Compare(a.Offset, b.Offset) })
	reach := func(offset int64) {
		for ; len(ahead) > 0 && ahead[0].Offset <= offset; ahead = ahead[1:] {
			report(ahead[0], total)
		}
	}
	err := Extract(fsys, t, cfg, o, registry, nil, func(l Line) error {
		reach(l.Offset)
		total++
		return nil
	})
	reach(math.MaxInt64)
	return total, err
}
