package group

// replay applies a record. Compaction leaves the records of a group in any order, so each may be the first.
func (g *shareGroup) replay(key Key, value []byte) error {
	g.checked = nil
	if value == nil {
		return g.replayTombstone(key)
	}
	switch key.Kind {
	case kindShareEpoch:
		return g.replayEpoch(value)
	case kindShareTargetEpoch:
		return g.replayTargetEpoch(value)
	case kindShareTarget:
		t, err := decodeTarget(value)
		if err == nil {
			g.targets[key.Member] = t
		}
		return err
	case kindShareStates:
		states, err := decodeShareStates(value)
		if err == nil {
			g.states, g.statesMs = states, g.m.host.NowMs()
		}
		return err
	}
	next := g.copyOf(key.Member)
	decode := next.decodeWishes
	if key.Kind == kindShareCurrent {
		decode = next.decodeCurrent
	}
	err := decode(value)
	if err == nil {
		g.members[next.id] = next
	}
	return err
}

func (g *shareGroup) replayTombstone(key Key) error {
	switch key.Kind {
	case kindShareEpoch:
		g.stopTimers()
		delete(g.m.groups, g.id)
	case kindShareTargetEpoch:
		return g.replayTargetEpoch(nil)
	case kindShareTarget:
		delete(g.targets, key.Member)
	case kindShareStates:
		g.states = nil
	case kindShareMember:
		g.m.host.StopTimer(timerKey(sessionTimer, g.id, key.Member))
		delete(g.members, key.Member)
	case kindShareCurrent:
		if g.members[key.Member] != nil {
			next := g.copyOf(key.Member)
			next.epoch, next.previousEpoch, next.assigned = leavingEpoch, leavingEpoch, nil
			g.members[next.id] = next
		}
	}
	return nil
}

// copyOf returns a copy of a member for changing, or a new member if the id is unknown.
func (g *shareGroup) copyOf(id string) *shareMember {
	next := shareMember{id: id, previousEpoch: -1}
	if known := g.members[id]; known != nil {
		next = *known
	}
	return &next
}
