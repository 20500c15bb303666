package group

import (
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// ShareDeletion is a topic whose state the share coordinator must delete, unless Err is set.
type ShareDeletion struct {
	DescribedPartitions
	Err error
}

// doomed returns the partitions of a topic that may have state. The record of an unfinished deletion does not list
// them, so they are all that the topic has.
func (s *shareStates) doomed(t *metadata.Topic) ShareDeletion {
	d := ShareDeletion{DescribedPartitions: DescribedPartitions{Topic: t.Name, TopicID: t.ID}}
	_, again := s.deleting[t.ID]
	for p := range int32(t.NumPartitions()) {
		one := kafka.TopicIDPartition{TopicID: t.ID, Partition: p}
		if again || s.initialized.has(one) || s.initializing.has(one) {
			d.Partitions = append(d.Partitions, p)
		}
	}
	return d
}

// DeleteShareOffsets begins to delete the state of topics in an empty share group. Once the write is stored, the
// caller deletes the state and calls [Machine.ShareOffsetsDeleted]. A group that never had state returns no topics.
//
// Errors: ErrNotFound, ErrNotEmpty. Per topic: ErrUnknownTopic.
func (m *Machine) DeleteShareOffsets(id string, topics []string) ([]ShareDeletion, *Write, error) {
	g, err := m.emptyShare(id, false)
	if err != nil || g.states == nil {
		return nil, nil, err
	}
	var all []ShareDeletion
	next, image, named := g.states.edit(), m.o.Image(), map[string]bool{}
	for _, name := range topics {
		one := ShareDeletion{DescribedPartitions{Topic: name}, ErrUnknownTopic}
		if t := image.Topic(name); t != nil {
			_, deleting := g.states.deleting[t.ID]
			switch {
			case named[name]:
				continue
			case deleting || g.states.initialized[t.ID] != nil:
				one, named[name], next.deleting[t.ID] = g.states.doomed(t), true, nil
				delete(next.initialized, t.ID)
				delete(next.initializing, t.ID)
			default:
				one.Err = refuse(ErrUnknownTopic, "There is no offset information to delete.")
			}
		}
		all = append(all, one)
	}
	return all, g.putStates(next), nil
}

// ShareOffsetsDeleted ends the deletion of the topics that have no error. The others stay listed for another attempt.
func (m *Machine) ShareOffsetsDeleted(id string, topics []ShareDeletion) *Write {
	g, _ := m.groups[id].(*shareGroup)
	if g == nil || g.states == nil || !slices.ContainsFunc(topics, func(t ShareDeletion) bool { return t.Err == nil }) {
		return nil
	}
	next := g.states.edit()
	for _, t := range topics {
		if t.Err == nil {
			delete(next.deleting, t.TopicID)
		}
	}
	return g.putStates(next)
}

// DeleteShareStates begins to delete an empty share group. Once the write is stored, the caller deletes the state of
// the topics and calls [Machine.Delete]. The write is nil if the group needs no such step.
func (m *Machine) DeleteShareStates(id string) ([]ShareDeletion, *Write) {
	g, _ := m.groups[id].(*shareGroup)
	if g == nil || g.states == nil || !g.isEmpty() {
		return nil, nil
	}
	var all []ShareDeletion
	next, image := &shareStates{deleting: target{}, names: g.states.names}, m.o.Image()
	for _, topicID := range sortedIDs(g.states.names) {
		// The share coordinator removes the state of deleted topics by itself.
		if t := image.TopicByID(topicID); t != nil {
			all, next.deleting[t.ID] = append(all, g.states.doomed(t)), nil
		}
	}
	return all, g.putStates(next)
}

// ShareTopicsDeleted takes deleted topics off the list of a share group.
func (m *Machine) ShareTopicsDeleted(id string, topics []DeletedTopic) *Write {
	g, _ := m.groups[id].(*shareGroup)
	if g == nil || !g.lists(topics) {
		return nil
	}
	next := g.states.edit()
	for _, t := range topics {
		for _, list := range []target{next.initializing, next.initialized, next.deleting} {
			delete(list, t.ID)
		}
	}
	return g.putStates(next)
}

// SharesOf returns the share groups that list one of the topics.
func (m *Machine) SharesOf(topics []DeletedTopic) (ids []string) {
	for id, g := range m.groups {
		if s, ok := g.(*shareGroup); ok && s.lists(topics) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

func (g *shareGroup) lists(topics []DeletedTopic) bool {
	return g.states != nil && slices.ContainsFunc(topics, func(t DeletedTopic) bool {
		_, ok := g.states.names[t.ID]
		return ok
	})
}
