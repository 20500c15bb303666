package topicrestore

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/cmd/internal/commands/copytopic"
	"tidemark/internal/base/parallel"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/rescue"
)

// The plan cannot count what a group processed between the restore point and the deletion.

// GroupEffect says what a restore means for the consumers of a group.
type GroupEffect struct {
	Type     string `json:"type"` // "group"
	What     string `json:"what"`
	Group    string `json:"group"`
	Restored bool   `json:"restored"` // whether the restore sets its offsets
	// The group has processed ReadAgain records that follow its new position, and has not processed Skipped before it.
	ReadAgain int64 `json:"readAgain"`
	Skipped   int64 `json:"skipped"`
	// In the partitions in which it has no valid offset, auto.offset.reset adds one of these.
	ReadAgainIfEarliest int64 `json:"readAgainIfEarliest,omitempty"`
	SkippedIfLatest     int64 `json:"skippedIfLatest,omitempty"`
}

// move counts the records between the first that the group has not processed and the one at which it continues.
func (e *GroupEffect) move(processed, next int64) {
	e.ReadAgain += max(processed-next, 0)
	e.Skipped += max(next-processed, 0)
}

func (e GroupEffect) forGroup(g *group) GroupEffect {
	e.Type = "group"
	e.Group = g.name
	e.What = fmt.Sprintf("group %q ", g.name)
	if !e.Restored {
		e.What += "is not restored, and "
	}
	e.What += fmt.Sprintf("will read %s again and skip %s", count(e.ReadAgain, "record"), count(e.Skipped, "record"))
	if e.ReadAgainIfEarliest > 0 || e.SkippedIfLatest > 0 {
		e.What += fmt.Sprintf(" where it has an offset; elsewhere, it will read %s again with auto.offset.reset=earliest, "+
			"or skip %s with latest", count(e.ReadAgainIfEarliest, "record"), count(e.SkippedIfLatest, "record"))
	}
	return e
}

// findPositions reads the offsets of the groups before the copy makes outdated ones look valid. A restore does not
// depend on the groups that it does not move.
func (r *topicRestore) findPositions() error {
	for _, g := range r.groups {
		if err := r.findPosition(g); err != nil {
			return err
		}
	}
	if r.state.Copied {
		r.unmoved = nil
	} else if err := r.describeUnmoved(); err != nil && r.ctx.Err() == nil {
		r.warn(unknownGroups(err))
	}
	return r.ctx.Err()
}

func unknownGroups(cause error) rescue.Warning {
	return warning("unknown-groups", "cannot tell what the groups that are not restored will read: %v", cause)
}

// describeUnmoved also reports the running consumers. The list lacks the groups that the user may not describe.
func (r *topicRestore) describeUnmoved() error {
	if len(r.unmoved) == 0 && r.target.Partitions() == 0 {
		return nil
	}
	listed, err := r.listGroups()
	if err != nil {
		return err
	}
	for _, g := range r.unmoved {
		if _, exists := listed[g.name]; !exists {
			continue
		}
		active, err := r.isActive(g, listed)
		if active {
			r.warn(incomplete("active-group", "group %q is active and is not restored, so its consumers will process "+
				"restored records again, or skip them", g.name))
		}
		if err = cmp.Or(err, r.findPosition(g)); err != nil && !errors.Is(err, kerr.GroupAuthorizationFailed) {
			return err
		}
	}
	return r.findNewGroups(listed)
}

func (r *topicRestore) findPosition(g *group) (err error) {
	if r.target.Partitions() == 0 {
		return nil
	}
	g.before, err = r.currentOffsets(g)
	maps.DeleteFunc(g.before, func(p kafka.TopicPartition, offset int64) bool {
		start, end := r.target.Offsets(p.Partition)
		return p.Topic != r.As || offset < start || offset > end
	})
	return err
}

// findNewGroups adds the groups that have offsets for the target, but are not known from the restore point.
func (r *topicRestore) findNewGroups(listed kadm.ListedGroups) error {
	if r.target.Partitions() == 0 {
		return nil
	}
	known := map[string]bool{}
	for _, g := range slices.Concat(r.groups, r.unmoved, r.restored) {
		known[g.name] = true
	}
	var candidates []*group
	for _, l := range listed.Sorted() {
		if !known[l.Group] && !copytopic.IsCheckpointGroup(l.Group) {
			candidates = append(candidates, &group{name: l.Group, share: l.ProtocolType == "share"})
		}
	}
	err := parallel.For(maxParallelLookups, len(candidates), func(i int) error {
		if err := r.findPosition(candidates[i]); !errors.Is(err, kerr.GroupAuthorizationFailed) {
			return err
		}
		return nil
	})
	for _, g := range candidates {
		if len(g.before) > 0 {
			r.coverAllPartitions(g)
			r.unmoved = append(r.unmoved, g)
		}
	}
	return err
}

const maxParallelLookups = 32

// effectOfRestore also counts what the group has processed in the target before its offsets are set.
func (r *topicRestore) effectOfRestore(g *group) GroupEffect {
	e := GroupEffect{Restored: true}
	for _, o := range g.offsets {
		own, others := r.target.RecordsBefore(o.Partition, o.Offset)
		ownSeen, othersSeen := r.target.RecordsBefore(o.Partition, g.before[o.partition()])
		e.move(max(o.consumed, ownSeen), own)
		e.ReadAgain += max(othersSeen-others, 0)
	}
	return e.forGroup(g)
}

// effectOfLeaving is for a group whose offsets the restore does not set.
func (r *topicRestore) effectOfLeaving(g *group) GroupEffect {
	var e GroupEffect
	for _, o := range g.offsets {
		if offset, valid := g.before[o.partition()]; valid {
			own, _ := r.target.RecordsBefore(o.Partition, offset)
			e.ReadAgain += max(o.consumed-own, 0) // it has read the records before a valid offset, so it skips none
		} else {
			e.ReadAgainIfEarliest += o.consumed
			e.SkippedIfLatest += r.sources[o.Partition].Records - o.consumed
		}
	}
	return e.forGroup(g)
}

// effectOfReset is for --offsets-only. It counts offsets, which include markers and compacted records.
func effectOfReset(g *group, current positions, topics map[string]*liveTopic) GroupEffect {
	e := GroupEffect{Restored: true}
	for _, o := range g.offsets {
		processed, known := current[o.partition()]
		if !known {
			processed = o.Saved
		}
		e.move(min(processed, topics[o.Topic].ends[o.Topic][o.Partition].Offset), o.Offset)
	}
	return e.forGroup(g)
}
