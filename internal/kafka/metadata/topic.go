package metadata

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"tidemark/internal/base/ordered"
	"tidemark/internal/kafka"
)

// Topic is a topic with its partitions. It is read-only.
type Topic struct {
	Name string
	ID   kafka.UUID

	partitions ordered.Map[int32, *Partition]
}

func newTopic(name string, id kafka.UUID) *Topic {
	return &Topic{Name: name, ID: id, partitions: ordered.New[int32, *Partition](cmp.Compare[int32])}
}

// Partition returns a partition, or nil.
func (t *Topic) Partition(id int32) *Partition {
	p, _ := ordered.Get(t.partitions, id)
	return p
}

// Partitions yields all partitions, sorted by number.
func (t *Topic) Partitions() iter.Seq2[int32, *Partition] { return ordered.All(t.partitions) }

// PartitionsFrom is like Partitions, but skips the ids below first.
func (t *Topic) PartitionsFrom(first int32) iter.Seq2[int32, *Partition] {
	return ordered.From(t.partitions, first)
}

// NumPartitions returns the number of partitions.
func (t *Topic) NumPartitions() int { return ordered.Len(t.partitions) }

func (t *Topic) with(id int32, p *Partition) *Topic {
	next := *t
	next.partitions = ordered.Set(t.partitions, id, p)
	return &next
}

// Partition is the state of one partition. It is read-only.
type Partition struct {
	Replicas            []int32      // in order of preference
	Directories         []kafka.UUID // one for each replica, in the same order
	ISR                 []int32
	RemovingReplicas    []int32
	AddingReplicas      []int32
	ELR                 []int32 // eligible leader replicas (KIP-966)
	LastKnownELR        []int32
	Leader              int32 // NoLeader when there is none
	LeaderEpoch         int32 // increases whenever a leader is set, even the same one
	PartitionEpoch      int32 // increases with every change
	LeaderRecoveryState int8
	// UncleanEpoch is the last leader epoch that began, or may have begun, with an unclean election. No record stores it,
	// so loading a snapshot raises it to the current epoch.
	UncleanEpoch int32
}

// Directory returns the log directory of a replica, and false when broker has no
// replica of the partition.
func (p *Partition) Directory(broker int32) (kafka.UUID, bool) {
	i := slices.Index(p.Replicas, broker)
	if i < 0 || i >= len(p.Directories) {
		return kafka.ZeroUUID, false
	}
	return p.Directories[i], true
}

func newPartition(r *PartitionRecord) (*Partition, error) {
	if len(r.Directories) > 0 && len(r.Directories) != len(r.Replicas) {
		return nil, fmt.Errorf("%d directories for %d replicas", len(r.Directories), len(r.Replicas))
	}
	return &Partition{
		UncleanEpoch:        r.LeaderEpoch,
		Replicas:            r.Replicas,
		Directories:         directoriesOr(r.Directories, len(r.Replicas)),
		ISR:                 r.ISR,
		RemovingReplicas:    r.RemovingReplicas,
		AddingReplicas:      r.AddingReplicas,
		ELR:                 r.EligibleLeaderReplicas,
		LastKnownELR:        r.LastKnownELR,
		Leader:              r.Leader,
		LeaderEpoch:         r.LeaderEpoch,
		PartitionEpoch:      r.PartitionEpoch,
		LeaderRecoveryState: r.LeaderRecoveryState,
	}, nil
}

// directoriesOr returns dirs, or if that is empty, one [kafka.ZeroUUID] (Kafka's MIGRATING) for each replica.
func directoriesOr(dirs []kafka.UUID, replicas int) []kafka.UUID {
	if len(dirs) > 0 {
		return dirs
	}
	return make([]kafka.UUID, replicas)
}

// With returns the partition after a change. The partition epoch increases by one,
// and the leader epoch too when the record sets a leader, even the same one or
// none.
func (p *Partition) With(r *PartitionChangeRecord) (*Partition, error) {
	next := *p
	next.PartitionEpoch++
	next.ISR = valueOr(r.ISR, p.ISR)
	next.Replicas = valueOr(r.Replicas, p.Replicas)
	next.RemovingReplicas = valueOr(r.RemovingReplicas, p.RemovingReplicas)
	next.AddingReplicas = valueOr(r.AddingReplicas, p.AddingReplicas)
	next.ELR = valueOr(r.EligibleLeaderReplicas, p.ELR)
	next.LastKnownELR = valueOr(r.LastKnownELR, p.LastKnownELR)
	if r.Leader != NoLeaderChange {
		next.Leader = r.Leader
		next.LeaderEpoch++
	}
	if r.LeaderRecoveryState != NoRecoveryChange {
		next.LeaderRecoveryState = r.LeaderRecoveryState
	}
	if r.Leader >= 0 && next.LeaderRecoveryState == LeaderRecovering {
		next.UncleanEpoch = next.LeaderEpoch
	}
	dirs := p.Directories
	isAssigned := func(id kafka.UUID) bool { return id != kafka.ZeroUUID }
	if r.Replicas != nil && !slices.ContainsFunc(dirs, isAssigned) {
		dirs = nil // below metadata.version 17, a record changes the replicas without listing their directories
	}
	next.Directories = directoriesOr(valueOr(r.Directories, dirs), len(next.Replicas))
	if len(next.Directories) != len(next.Replicas) {
		return nil, fmt.Errorf("%d directories for %d replicas", len(next.Directories), len(next.Replicas))
	}
	return &next, nil
}

func valueOr[T any](v, otherwise []T) []T {
	if v == nil {
		return otherwise
	}
	return v
}

// clearELR returns the partition without eligible and last known leaders, or
// the same one when it has none.
func (p *Partition) clearELR() *Partition {
	if len(p.ELR) == 0 && len(p.LastKnownELR) == 0 {
		return p
	}
	next := *p
	next.ELR, next.LastKnownELR = nil, nil
	next.PartitionEpoch++
	return &next
}

// Record returns a record with the partition's current state, in the record version for the given metadata.version.
func (p *Partition) Record(topic kafka.UUID, id int32, level int16) Record {
	r := &PartitionRecord{
		PartitionID:         id,
		TopicID:             topic,
		Replicas:            p.Replicas,
		ISR:                 p.ISR,
		RemovingReplicas:    p.RemovingReplicas,
		AddingReplicas:      p.AddingReplicas,
		Leader:              p.Leader,
		LeaderRecoveryState: p.LeaderRecoveryState,
		LeaderEpoch:         p.LeaderEpoch,
		PartitionEpoch:      p.PartitionEpoch,
	}
	version := PartitionVersion(level)
	if version >= 1 {
		r.Directories = p.Directories
	}
	if version >= 2 {
		r.EligibleLeaderReplicas = nilIfEmpty(p.ELR)
		r.LastKnownELR = nilIfEmpty(p.LastKnownELR)
	}
	return Record{Version: version, Body: r}
}

func nilIfEmpty(v []int32) []int32 {
	if len(v) == 0 {
		return nil
	}
	return v
}
