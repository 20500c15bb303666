package group

import (
	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/kafka"
)

// Offset is a committed offset, with some history that is kept only in memory.
type Offset struct {
	stored.Commit
	record  int64           // offset of the record in __consumer_offsets
	movedMs int64           // when this offset was first committed
	marks   [2]OffsetSample // two earlier commits, the older one first
	repeats uint8           // number of commits since the marks started over, up to minRepeats
}

// OffsetSample is a sample of a group's committed offset, used to estimate its consumption rate.
type OffsetSample struct {
	Offset int64 `json:"Offset"`
	AtMs   int64 `json:"AtMs"`
}

const (
	markEveryMs = 5 * 60_000
	// A longer gap between commits resets the marks, so that a paused job is not reported as slow.
	longestRunGapMs = 2 * markEveryMs
)

// inherit carries over the history of the previous commit. On entry, both marks hold the new commit. A commit becomes
// the newer mark once that is markEveryMs old, and the previous newer mark becomes the older one. The marks start over
// if the offset has moved backward, after a long gap, and if a consumer's offset is reset.
func (o *Offset) inherit(old Offset) {
	if old.Offset == o.Offset {
		o.movedMs = old.movedMs
	}
	switch {
	case o.Offset < old.Offset || o.CommitMs-old.CommitMs > longestRunGapMs:
		return
	case o.LeaderEpoch < 0 && old.LeaderEpoch >= 0 && o.Offset != old.Offset:
		return
	case o.CommitMs-old.marks[1].AtMs >= markEveryMs:
		o.marks[0] = old.marks[1]
	default:
		o.marks = old.marks
	}
	o.repeats = min(old.repeats+1, minRepeats)
}

// minRepeats is the number of further commits after which those without a leader epoch count as a consumer's.
const minRepeats = 5

// mayBeReset reports whether a tool may have set the offset. A tool has read no record, so it sends no leader epoch.
// Some consumers send none either, but they commit again and again.
func (o Offset) mayBeReset() bool { return o.LeaderEpoch < 0 && o.repeats < minRepeats }

// offsetRecord returns the record of an offset. Key and value share an array.
func offsetRecord(group, topic string, partition int32, o stored.Commit) Record {
	const fixed = 56 // an upper bound for the fields of fixed size
	b := make([]byte, 0, fixed+len(group)+len(topic)+len(o.Metadata))
	b = stored.Key{Kind: stored.KindOffset, Group: group, Topic: topic, Partition: partition}.AppendTo(b)
	n := len(b)
	b = o.AppendTo(b)
	return Record{Key: b[:n:n], Value: b[n:]}
}

// offsetTable holds offsets by group, topic and partition.
type offsetTable map[string]map[string]map[int32]Offset

func (t offsetTable) get(group, topic string, partition int32) (o Offset, ok bool) {
	o, ok = t[group][topic][partition]
	return o, ok
}

func (t offsetTable) count(group string) (n int) {
	for _, partitions := range t[group] {
		n += len(partitions)
	}
	return n
}

func (t offsetTable) put(group, topic string, partition int32, o Offset) {
	topics := t[group]
	if topics == nil {
		topics = map[string]map[int32]Offset{}
		t[group] = topics
	}
	partitions := topics[topic]
	if partitions == nil {
		partitions = map[int32]Offset{}
		topics[topic] = partitions
	}
	sample := OffsetSample{o.Offset, o.CommitMs}
	o.movedMs = o.CommitMs
	o.marks = [2]OffsetSample{sample, sample}
	if old, ok := partitions[partition]; ok {
		o.inherit(old)
	}
	partitions[partition] = o
}

func (t offsetTable) remove(group, topic string, partition int32) {
	topics := t[group]
	partitions := topics[topic]
	delete(partitions, partition)
	if partitions != nil && len(partitions) == 0 {
		delete(topics, topic)
		if len(topics) == 0 {
			delete(t, group)
		}
	}
}

// pendingOffsets are the offsets of open transactions.
type pendingOffsets struct {
	byProducer map[int64]offsetTable
	// open counts the transactions with a pending commit, by group, topic and partition.
	open map[string]map[string]map[int32]int
}

func newPendingOffsets() pendingOffsets {
	return pendingOffsets{byProducer: map[int64]offsetTable{}, open: map[string]map[string]map[int32]int{}}
}

// pendingCounts is the part of pendingOffsets.open for one group and topic.
type pendingCounts map[int32]int

func (c pendingCounts) has(partition int32) bool { return c[partition] > 0 }

func (p *pendingOffsets) of(group, topic string) pendingCounts { return p.open[group][topic] }

func (p *pendingOffsets) put(producer int64, group, topic string, partition int32, o Offset) {
	table := p.byProducer[producer]
	if table == nil {
		table = offsetTable{}
		p.byProducer[producer] = table
	}
	if _, alreadyPending := table.get(group, topic, partition); !alreadyPending {
		p.count(group, topic, partition, 1)
	}
	table.put(group, topic, partition, o)
}

// count adds n, which is 1 or -1, to the open transactions of a partition. It deletes the entries that become empty.
func (p *pendingOffsets) count(group, topic string, partition int32, n int) {
	topics := p.open[group]
	if topics == nil {
		topics = map[string]map[int32]int{}
		p.open[group] = topics
	}
	partitions := topics[topic]
	if partitions == nil {
		partitions = map[int32]int{}
		topics[topic] = partitions
	}
	if partitions[partition] += n; partitions[partition] > 0 {
		return
	}
	delete(partitions, partition)
	if len(partitions) == 0 {
		delete(topics, topic)
	}
	if len(topics) == 0 {
		delete(p.open, group)
	}
}

// remove forgets an offset in all transactions.
func (p *pendingOffsets) remove(group, topic string, partition int32) {
	if !p.of(group, topic).has(partition) {
		return
	}
	for _, table := range p.byProducer {
		if _, ok := table.get(group, topic, partition); ok {
			table.remove(group, topic, partition)
			p.count(group, topic, partition, -1)
		}
	}
}

// take ends a transaction and returns its offsets.
func (p *pendingOffsets) take(producer int64) offsetTable {
	table := p.byProducer[producer]
	delete(p.byProducer, producer)
	for group, topics := range table {
		for topic, partitions := range topics {
			for partition := range partitions {
				p.count(group, topic, partition, -1)
			}
		}
	}
	return table
}

func (m *StateMachine) replayOffset(key stored.Key, r ReplayedRecord) error {
	if r.Value == nil {
		m.noteRemoval(key, m.timeOf(r))
		m.forget(key.Group, key.Topic, key.Partition)
		return nil
	}
	commit, err := stored.DecodeCommit(r.Value)
	if err != nil {
		return err
	}
	o := Offset{Commit: commit, record: r.Offset}
	m.storeOffset(key.Group, key.Topic, key.Partition, o, r.ProducerID)
	return nil
}

// storeOffset stores an offset. A transactional offset stays pending until the transaction ends. If the group is
// unknown, it creates a simple group, which has offsets but no members.
func (m *StateMachine) storeOffset(group, topic string, partition int32, o Offset, producer int64) {
	if m.groups[group] == nil {
		m.groups[group] = newClassic(m, group)
	}
	if producer >= 0 {
		m.pending.put(producer, group, topic, partition, o)
		return
	}
	m.offsets.put(group, topic, partition, o)
}

// forget applies the tombstone of an offset.
func (m *StateMachine) forget(group, topic string, partition int32) {
	m.offsets.remove(group, topic, partition)
	m.pending.remove(group, topic, partition)
}

// ReplayMarker ends a producer's transaction. On commit its offsets take effect, unless a later record has replaced
// them.
func (m *StateMachine) ReplayMarker(producer int64, commit bool) {
	table := m.pending.take(producer)
	if !commit {
		return
	}
	for group, topics := range table {
		for topic, partitions := range topics {
			for partition, o := range partitions {
				if current, ok := m.offsets.get(group, topic, partition); !ok || o.record > current.record {
					m.offsets.put(group, topic, partition, o)
				}
			}
		}
	}
}

// TopicPartitions identifies partitions of a topic.
type TopicPartitions struct {
	Topic      string
	TopicID    kafka.UUID // zero if unknown
	Partitions []int32
}
