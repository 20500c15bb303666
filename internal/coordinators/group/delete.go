package group

import (
	"bytes"
	"maps"
	"slices"

	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// Delete removes groups with their offsets. It returns one error per group, which is nil on success.
//
// Errors per group: ErrNotFound, ErrNotEmpty.
func (m *StateMachine) Delete(ids []string) (each []error, w *Write) {
	var records []Record
	each = make([]error, len(ids))
	for i, id := range ids {
		g := m.groups[id]
		if g == nil {
			each[i] = notFound(id)
			continue
		}
		if each[i] = g.checkDelete(); each[i] == nil {
			records = append(records, m.groupTombstones(id, g)...)
		}
	}
	return each, m.erase(records)
}

// erase writes tombstones.
func (m *StateMachine) erase(records []Record) *Write {
	if len(records) == 0 {
		return nil
	}
	return &Write{Records: records, apply: func(base int64) {
		for i, r := range records {
			if err := m.Replay(ReplayedRecord{Offset: base + int64(i), ProducerID: noProducer, Key: r.Key}); err != nil {
				m.log.Error("newly written tombstone cannot be replayed", "error", err)
			}
		}
	}}
}

// groupTombstones returns the records that delete a group and all its offsets, including offsets in open transactions.
func (m *StateMachine) groupTombstones(id string, g group) []Record {
	var records []Record
	for _, topic := range slices.Sorted(maps.Keys(m.offsets[id])) {
		for _, partition := range slices.Sorted(maps.Keys(m.offsets[id][topic])) {
			records = append(records, Record{Key: stored.OffsetKey(id, topic, partition)})
		}
	}
	for _, topic := range slices.Sorted(maps.Keys(m.pending.open[id])) {
		for _, partition := range slices.Sorted(maps.Keys(m.pending.open[id][topic])) {
			if _, ok := m.offsets.get(id, topic, partition); !ok {
				records = append(records, Record{Key: stored.OffsetKey(id, topic, partition)})
			}
		}
	}
	return append(records, g.tombstones()...)
}

func (c *classicGroup) checkDelete() error {
	if c.state != Empty {
		return ErrNotEmpty
	}
	return nil
}

// DeleteOffsets removes offsets. There is one error for each partition, in the order of the request.
//
// Errors: ErrNotFound, ErrNotEmpty. Per partition: ErrSubscribed.
func (m *StateMachine) DeleteOffsets(id string, topics []TopicPartitions) (each []error, w *Write, err error) {
	g := m.groups[id]
	if g == nil {
		return nil, nil, notFound(id)
	}
	if err := g.checkOffsetDelete(); err != nil {
		return nil, nil, err
	}
	var records []Record
	for _, t := range topics {
		subscribed := g.subscribes(t.Topic)
		each = slices.Grow(each, len(t.Partitions))
		for _, p := range t.Partitions {
			if subscribed {
				each = append(each, ErrSubscribed)
				continue
			}
			each = append(each, nil)
			if _, ok := m.offsets.get(id, t.Topic, p); ok || m.pending.of(id, t.Topic).has(p) {
				records = append(records, Record{Key: stored.OffsetKey(id, t.Topic, p)})
			}
		}
	}
	m.o.Counters.OffsetDeletions.Add(int64(len(records)))
	return each, m.erase(records), nil
}

func (c *classicGroup) checkOffsetDelete() error {
	if c.state != Empty && c.protocolType != ConsumerProtocolType {
		return ErrNotEmpty
	}
	return nil
}

// DeletedTopic identifies a deleted topic.
type DeletedTopic struct {
	Name string
	ID   kafka.UUID
}

// TopicsDeleted removes the offsets of deleted topics, in writes of about batchBytes.
func (m *StateMachine) TopicsDeleted(topics []DeletedTopic, batchBytes int) []*Write {
	var b batches
	for _, id := range m.groupsWithOffsetsOf(topics) {
		for _, t := range topics {
			for _, partition := range m.partitionsOf(id, t) {
				b.add(Record{Key: stored.OffsetKey(id, t.Name, partition)}, batchBytes)
			}
		}
	}
	return m.eraseAll(b)
}

// EraseRecreated removes the offsets that belong to an earlier topic of the same name, in writes of about batchBytes. A
// coordinator that was down or loading has missed the deletion of that topic. current returns nil for the topics that
// need no check.
func (m *StateMachine) EraseRecreated(current func(name string) *metadata.Topic, batchBytes int) []*Write {
	var keys [][]byte
	note := func(table offsetTable) {
		for id, topics := range table {
			for name, partitions := range topics {
				t := current(name)
				if t == nil {
					continue
				}
				for partition, o := range partitions {
					if otherTopic(o.TopicID, t.ID) && !m.hasOffsetOf(id, t, partition) {
						keys = append(keys, stored.OffsetKey(id, name, partition))
					}
				}
			}
		}
	}
	m.eachOffsetTable(note)
	slices.SortFunc(keys, bytes.Compare)
	var b batches
	for _, key := range slices.CompactFunc(keys, bytes.Equal) {
		b.add(Record{Key: key}, batchBytes)
	}
	return m.eraseAll(b)
}

// hasOffsetOf reports whether a group has an offset with the id of a topic, in a transaction or not. A tombstone would
// remove it too, because keys have no topic id.
func (m *StateMachine) hasOffsetOf(id string, t *metadata.Topic, partition int32) (has bool) {
	m.eachOffsetTable(func(table offsetTable) {
		o, ok := table.get(id, t.Name, partition)
		has = has || ok && o.TopicID == t.ID
	})
	return has
}

// eachOffsetTable visits the committed offsets, and those of each open transaction.
func (m *StateMachine) eachOffsetTable(visit func(offsetTable)) {
	visit(m.offsets)
	for _, table := range m.pending.byProducer {
		visit(table)
	}
}

// groupsWithOffsetsOf returns the sorted ids of the groups with an offset for one of the topics, in a transaction or
// not.
func (m *StateMachine) groupsWithOffsetsOf(topics []DeletedTopic) (ids []string) {
	for id := range m.groups {
		committed := m.offsets[id]
		pending := m.pending.open[id]
		if slices.ContainsFunc(topics, func(t DeletedTopic) bool { return len(committed[t.Name])+len(pending[t.Name]) > 0 }) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// partitionsOf returns the partitions of a topic for which a group has an offset, in a transaction or not.
func (m *StateMachine) partitionsOf(id string, t DeletedTopic) []int32 {
	found := map[int32]bool{}
	note := func(table offsetTable) {
		for partition, o := range table[id][t.Name] {
			if !otherTopic(o.TopicID, t.ID) {
				found[partition] = true
			}
		}
	}
	note(m.offsets)
	if len(m.pending.open[id][t.Name]) > 0 {
		for _, table := range m.pending.byProducer {
			note(table)
		}
	}
	return slices.Sorted(maps.Keys(found))
}

// batches gathers records in batches of bounded size.
type batches struct {
	full  [][]Record
	last  []Record
	bytes int // size of the keys in the last batch
}

func (b *batches) add(r Record, batchBytes int) {
	if b.bytes > 0 && b.bytes+len(r.Key) > batchBytes {
		b.full = append(b.full, b.last)
		b.last = nil
		b.bytes = 0
	}
	b.last = append(b.last, r)
	b.bytes += len(r.Key)
}

func (m *StateMachine) eraseAll(b batches) []*Write {
	var writes []*Write
	for _, records := range append(b.full, b.last) {
		if w := m.erase(records); w != nil {
			writes = append(writes, w)
		}
	}
	return writes
}
