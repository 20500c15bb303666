package topicrestore

import (
	"fmt"
	"slices"
	"strconv"

	"tidemark/internal/human"
)

// selectGroups finds the groups whose offsets this run translates. Each group is moved only once, so that repeating a
// restore does not undo its progress.
func (r *topicRestore) selectGroups() error {
	if r.WithoutGroups {
		return r.readUnmovedGroups()
	}
	all, err := r.readGroups()
	if err != nil {
		return err
	}
	var others, restored []string
	for _, g := range all {
		switch {
		case r.state.Groups.Bit(g.index) == 1:
			restored = append(restored, strconv.Quote(g.name))
			r.restored = append(r.restored, g)
		case slices.Contains(r.Groups, g.name) || len(r.Groups) == 0 && r.As == r.Topic:
			r.coverAllPartitions(g)
			r.warnOfOffsetsAhead(g)
			r.groups = append(r.groups, g)
		default:
			others = append(others, strconv.Quote(g.name))
			r.leave(g)
		}
	}
	if restored != nil {
		r.warn(warning("restored", "an earlier run has restored the offsets of these groups, so they are not moved: %s",
			human.List(restored)))
	}
	if others != nil {
		r.warn(warning("other-groups", "to restore the offsets of these groups too, repeat the command with --group: %s",
			human.List(others)))
	}
	if err := r.checkInactive(r.groups); err != nil {
		return fmt.Errorf("%w\nnothing was changed; --group and --without-groups restore the topic with fewer groups, "+
			"but a consumer that keeps running may skip restored records, or process them again", err)
	}
	return nil
}

// readUnmovedGroups is for --without-groups, which also works if the offsets in the restore point are unusable.
func (r *topicRestore) readUnmovedGroups() error {
	if r.As != r.Topic {
		return nil
	}
	all, err := r.readSavedGroups()
	if err != nil && r.ctx.Err() == nil {
		r.warn(unknownGroups(err))
	}
	for _, g := range all {
		if r.state.Groups.Bit(g.index) == 1 {
			r.restored = append(r.restored, g)
		} else {
			r.leave(g)
		}
	}
	return r.ctx.Err()
}

// leave notes a group whose offsets are not restored. With another name for the topic, that does not affect it.
func (r *topicRestore) leave(g *group) {
	if r.As == r.Topic {
		r.coverAllPartitions(g)
		r.unmoved = append(r.unmoved, g)
	}
}

func (r *topicRestore) warnOfOffsetsAhead(g *group) {
	for _, o := range g.offsets {
		if end := r.topic.Partitions[o.Partition].End; o.Saved > end {
			r.warn(offsetAhead(g, o, end))
		}
	}
}

// coverAllPartitions gives a group one offset per partition. Without one, auto.offset.reset could skip the records.
func (r *topicRestore) coverAllPartitions(g *group) {
	saved := g.offsets
	g.offsets = nil
	for i := range r.topic.Partitions {
		g.offsets = append(g.offsets, GroupOffset{Topic: r.As, Partition: int32(i), Saved: -1})
	}
	for _, o := range saved {
		if o.Partition < 0 || int(o.Partition) >= len(g.offsets) {
			continue
		}
		o.Topic = r.As
		g.offsets[o.Partition] = o
	}
}

func (r *topicRestore) restoreGroups() error {
	for _, g := range r.groups {
		for i, o := range g.offsets {
			g.offsets[i].Offset = r.target.OffsetAfter(o.Partition, o.consumed)
		}
		if err := r.checkOtherRun(); err != nil {
			return err
		}
		committed, err := r.commit(g)
		if committed {
			r.Report(r.effectOfRestore(g))
			r.state.Groups.SetBit(&r.state.Groups, g.index, 1)
			err = r.saveState()
		}
		if err != nil {
			return fmt.Errorf("%w\nthe records are restored: run the same command again before you start the consumers", err)
		}
	}
	for _, g := range r.unmoved {
		r.Report(r.effectOfLeaving(g))
	}
	return nil
}
