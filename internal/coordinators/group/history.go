package group

import (
	"slices"
	"strings"

	"tidemark/internal/coordinators/group/stored"
)

// History is the recent past of a group, for diagnosis. It outlives the group, and no answer to a client depends on it.
type History struct {
	Rebalances []Rebalance // oldest first
	Removals   []Removal   // at most one per topic
	// Departure says why a member last left. The log does not store it.
	Departure   string
	DepartureMs int64
}

// Rebalance is a generation or group epoch that had members.
type Rebalance struct {
	AtMs    int64
	Epoch   int32
	Members int
}

// Removal is an offset that a tombstone has removed.
type Removal struct {
	Committed
	AtMs    int64
	Expired bool // its retention had passed
}

const (
	historyEvents    = 8   // of each kind, per group
	historyGroups    = 128 // per generation of histories
	historyTextBytes = 256
)

// histories keeps the groups with the latest events. When young is full, it replaces old.
type histories struct {
	young, old map[string]*History
}

// of returns the history to which an event of the group is added.
func (h *histories) of(id string) *History {
	if found := h.young[id]; found != nil {
		return found
	}
	found := h.old[id]
	delete(h.old, id)
	if found == nil {
		found = new(History)
	}
	if len(id) > historyTextBytes {
		return found
	}
	if h.young == nil || len(h.young) == historyGroups {
		h.young, h.old = map[string]*History{}, h.young
	}
	h.young[strings.Clone(id)] = found
	return found
}

func appendEvent[E any](events []E, e E) []E {
	if len(events) == historyEvents {
		events = slices.Delete(events, 0, 1)
	}
	return append(events, e)
}

// timeOf returns when a record was written.
func (m *Machine) timeOf(r Replayed) int64 {
	if r.TimestampMs > 0 {
		return r.TimestampMs
	}
	return m.host.NowMs()
}

func (c *classic) noteReplayed(_ stored.Key, atMs int64) {
	c.m.noteRebalance(c.id, Rebalance{atMs, c.generation, len(c.members)})
}

func (c *consumer) noteReplayed(key stored.Key, atMs int64) {
	if key.Kind == stored.KindEpoch {
		c.m.noteRebalance(c.id, Rebalance{atMs, c.epoch, len(c.members)})
	}
	if one := c.members[key.Member]; one != nil && one.Epoch == staticLeaveEpoch && key.Kind == stored.KindCurrent {
		c.heardMs[one.ID] = atMs
	}
}

func (m *Machine) noteRebalance(id string, r Rebalance) {
	if r.Members == 0 {
		return
	}
	h := m.histories.of(id)
	if n := len(h.Rebalances); n == 0 || h.Rebalances[n-1].Epoch != r.Epoch {
		h.Rebalances = appendEvent(h.Rebalances, r)
	}
}

func (m *Machine) noteDeparture(id, clientID, why string) {
	text := clientID + ": " + why
	h := m.histories.of(id)
	h.Departure, h.DepartureMs = strings.Clone(text[:min(len(text), historyTextBytes)]), m.host.NowMs()
}

// noteRemoval adds the tombstone of an offset to the history, before it is applied.
func (m *Machine) noteRemoval(key stored.Key, atMs int64) {
	o, ok := m.offsets.get(key.Group, key.Topic, key.Partition)
	if !ok {
		return
	}
	h := m.histories.of(key.Group)
	h.Removals = slices.DeleteFunc(h.Removals, func(r Removal) bool { return r.Topic == key.Topic })
	h.Removals = appendEvent(h.Removals, Removal{Committed: o.committed(key.Topic, key.Partition), AtMs: atMs,
		Expired: o.expired(atMs, m.o.Config().RetentionMs, committedAt)})
}
