package group

import (
	"cmp"
	"slices"

	"tidemark/internal/base/memlimit"
	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// If a group's coordinator moves while it initializes new partitions, they are assigned 30 seconds later.

// ShareStart is the offset at which a share group begins to read a partition.
type ShareStart struct {
	kafka.TopicIDPartition
	Offset int64 // -1 to use share.auto.offset.reset
}

// Initialization lists the partitions whose state the share coordinator must initialize. The caller reports the outcome
// to [StateMachine.FinishInitialization].
type Initialization struct {
	Group      string
	StateEpoch int32
	Starts     []ShareStart
}

func (g *shareGroup) putStates(next *stored.ShareStates) *Write {
	return g.m.replayed([]Record{{Key: g.key(stored.KindShareStates, ""), Value: next.Encode()}})
}

// partitionsOf returns the partitions of the named topics that exist.
func partitionsOf(image *metadata.Image, topics []string) (all []kafka.TopicIDPartition) {
	for _, name := range topics {
		if t := image.Topic(name); t != nil {
			for p := range int32(t.NumPartitions()) {
				all = append(all, kafka.TopicIDPartition{TopicID: t.ID, Partition: p})
			}
		}
	}
	return all
}

// assignable returns the initialized partitions of topics.
func (g *shareGroup) assignable(image *metadata.Image, topics []string) []kafka.TopicIDPartition {
	return slices.DeleteFunc(partitionsOf(image, topics), func(p kafka.TopicIDPartition) bool {
		return g.states == nil || !g.states.Initialized.Has(p)
	})
}

// missingStates returns the partitions to initialize now, and reports whether others are still being initialized. A
// pending initialization is repeated after the retry interval, because the coordinator that started it may have failed.
// A new coordinator waits too, because a late request of the previous one would reset a partition that is in use.
func (g *shareGroup) missingStates(image *metadata.Image, topics []string) (missing []ShareStart, waits bool) {
	ageMs := g.m.host.NowMs() - g.statesMs
	recent := ageMs >= 0 && ageMs < g.m.o.Config().ShareRetryMs
	incomplete := slices.DeleteFunc(slices.Clone(topics), func(name string) bool {
		return g.isInitialized(image.Topic(name))
	})
	for _, p := range partitionsOf(image, incomplete) {
		switch {
		case g.states != nil && g.states.Initialized.Has(p):
		case g.states != nil && g.states.Initializing.Has(p) && recent:
			waits = true
		default:
			missing = append(missing, ShareStart{p, g.firstOffset(p, image)})
		}
	}
	return missing, waits
}

// isInitialized reports whether a topic exists and all its partitions have state.
func (g *shareGroup) isInitialized(t *metadata.Topic) bool {
	if t == nil || g.states == nil {
		return false
	}
	ready := g.states.Initialized[t.ID] // sorted and distinct
	n := t.NumPartitions()
	return n > 0 && len(ready) == n && ready[0] == 0 && int(ready[n-1]) == n-1
}

// firstOffset returns the [ShareStart] offset of a partition without state. A partition that is added to a topic of the
// group starts at 0, because "latest" would skip what is written until a member fetches it (KAFKA-20742). So does a
// topic that is created or recreated while a member subscribes to its name.
func (g *shareGroup) firstOffset(p kafka.TopicIDPartition, image *metadata.Image) int64 {
	s := cmp.Or(g.states, new(stored.ShareStates))
	topicHasState := len(s.Initialized[p.TopicID]) > 0
	initializing := len(s.Initializing[p.TopicID]) > 0
	addedWhileInitializing := initializing && !s.Initializing.Has(p)
	createdAfterSubscription := !initializing && g.topics[image.TopicByID(p.TopicID).Name] > 0
	if !g.failedStarts[p] && (topicHasState || addedWhileInitializing || createdAfterSubscription) {
		return 0
	}
	return -1
}

// initialize marks partitions as initializing.
func (g *shareGroup) initialize(changes *changeSet, epoch int32, starts []ShareStart) Initialization {
	if len(starts) == 0 {
		return Initialization{}
	}
	next := g.states.Edit()
	added := stored.Target{}
	for _, p := range starts {
		// Unknown topics need no entry, because the share coordinator rejects their partitions.
		if t := changes.image.TopicByID(p.TopicID); t != nil {
			added[t.ID] = append(added[t.ID], p.Partition)
			next.Names[t.ID] = t.Name
			delete(next.Deleting, t.ID)
		}
	}
	next.Initializing.Add(added)
	changes.put(stored.KindShareStates, "", next.Encode())
	return Initialization{g.id, epoch, starts}
}

// FinishInitialization completes an initialization, given one result per partition. The next heartbeat retries the
// partitions that failed. Partitions whose topic or group was deleted in the meantime are ignored.
func (m *StateMachine) FinishInitialization(task Initialization, each []error) *Write {
	g, _ := m.groups[task.Group].(*shareGroup)
	if g == nil || g.states == nil {
		return nil
	}
	ended := map[kafka.TopicIDPartition]bool{}
	ready := stored.Target{}
	for i, p := range task.Starts {
		if !g.states.Initializing.Has(p.TopicIDPartition) {
			continue
		}
		ended[p.TopicIDPartition] = true
		if each[i] == nil {
			ready[p.TopicID] = append(ready[p.TopicID], p.Partition)
			delete(g.failedStarts, p.TopicIDPartition)
		} else if p.Offset < 0 {
			g.failedStarts[p.TopicIDPartition] = true
		}
	}
	if len(ended) == 0 {
		return nil
	}
	next := g.states.Edit()
	next.Initialized.Add(ready)
	next.Initializing = stored.Target{}
	for id, partitions := range g.states.Initializing {
		for _, p := range partitions {
			if !ended[kafka.TopicIDPartition{TopicID: id, Partition: p}] {
				next.Initializing[id] = append(next.Initializing[id], p)
			}
		}
	}
	return g.putStates(next)
}

// SharedPartitions returns the initialized partitions of a share group, or nil if there is no such group.
func (m *StateMachine) SharedPartitions(id string) []DescribedPartitions {
	if g, _ := m.groups[id].(*shareGroup); g != nil && g.states != nil {
		return described(g.states.Initialized, m.o.Image())
	}
	return nil
}

// AlterShareOffsets moves the start offsets of an empty share group, which it creates if necessary. Once the write is
// stored, the caller carries out the initialization.
//
// Errors: ErrNotFound, ErrNotEmpty.
func (m *StateMachine) AlterShareOffsets(id string, starts []ShareStart) (Initialization, *Write, error) {
	if err := m.admit(id, memlimit.MoreState, "more share partitions"); err != nil {
		return Initialization{}, nil, err
	}
	g, err := m.emptyShare(id, true)
	if err != nil {
		return Initialization{}, nil, err
	}
	changes := g.begin(nil)
	task := g.initialize(&changes, g.epoch, starts)
	return task, changes.write(), nil
}

// emptyShare is like shareFor, but fails with ErrNotEmpty if the group has members.
func (m *StateMachine) emptyShare(id string, create bool) (*shareGroup, error) {
	g, err := m.shareFor(id, create)
	if err != nil {
		return nil, err
	}
	return g, g.checkDelete()
}
