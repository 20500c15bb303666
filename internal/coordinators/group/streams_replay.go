package group

import (
	"slices"

	"tidemark/internal/coordinators/streams"
)

// replay needs no order among the kinds of records, because compaction keeps only the last record of each key.
func (g *streamsGroup) replay(key Key, value []byte) error {
	if value == nil {
		g.replayTombstone(key)
		return nil
	}
	r, f, err := valueReader(value)
	if err != nil {
		return err
	}
	var apply func()
	switch key.Kind {
	case kindStreamsTargetEpoch:
		return g.replayTargetEpoch(value)
	case kindStreamsEpoch:
		epoch, hash, validated, configs := f.streamsEpoch()
		apply = func() { g.epoch, g.metadataHash, g.validatedEpoch, g.assignorConfigs = epoch, hash, validated, configs }
	case kindTopology:
		t := f.topology()
		if err := t.Check(); err != nil {
			r.Fail(err)
		}
		apply = func() { g.topology, g.readers, g.plan = t, t.Readers(), nil }
	case kindStreamsTarget:
		target := f.assignment(0)
		apply = func() { g.targets[key.Member] = target }
	default:
		m := g.copyOf(key.Member)
		if key.Kind == kindStreamsMember {
			f.streamsMember(m)
		} else {
			m.Progress = f.progress()
		}
		apply = func() { g.put(m) }
	}
	if r.Err() == nil {
		apply()
	}
	return r.Err()
}

func (g *streamsGroup) replayTombstone(key Key) {
	switch key.Kind {
	case kindStreamsEpoch:
		g.stopTimers()
		delete(g.m.groups, g.id)
	case kindTopology:
		g.topology, g.readers, g.plan = nil, nil, nil
	case kindStreamsTargetEpoch:
		g.assignmentEpoch, g.assignmentMs = -1, 0
	case kindStreamsTarget:
		delete(g.targets, key.Member)
	case kindStreamsCurrent:
		if g.members[key.Member] != nil {
			m := g.copyOf(key.Member)
			m.Progress = streams.Progress{Epoch: leavingEpoch, PreviousEpoch: leavingEpoch, State: m.State}
			g.put(m)
		}
	case kindStreamsMember:
		g.release(key.Member)
		g.forgetMember(key.Member)
		delete(g.members, key.Member)
		if g.isEmpty() {
			g.shutdownBy = ""
		}
	}
}

// put stores a member and notes the tasks that it holds.
func (g *streamsGroup) put(m *StreamsMember) {
	g.release(m.ID)
	g.members[m.ID] = m
	for _, held := range []streams.Assignment{m.Assigned, m.Revoking} {
		for d := range held {
			g.holders[d.Task] = append(g.holders[d.Task], m)
		}
	}
}

func (g *streamsGroup) release(id string) {
	m := g.members[id]
	if m == nil {
		return
	}
	for _, held := range []streams.Assignment{m.Assigned, m.Revoking} {
		for d := range held {
			g.holders[d.Task] = slices.DeleteFunc(g.holders[d.Task], func(h *StreamsMember) bool { return h == m })
			if len(g.holders[d.Task]) == 0 {
				delete(g.holders, d.Task)
			}
		}
	}
}

// noteReplayed leaves out the epochs in which the group waits for its topics, because they move no tasks.
func (g *streamsGroup) noteReplayed(key Key, atMs int64) {
	if key.Kind == kindStreamsEpoch && g.validatedEpoch != notValidated {
		g.m.noteRebalance(g.id, Rebalance{atMs, g.epoch, len(g.members)})
	}
}
