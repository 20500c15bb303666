package metadata

import (
	"iter"
	"maps"
	"slices"

	"tidemark/internal/base/ordered"
	"tidemark/internal/kafka"
)

// Delta holds records replayed on top of an image. [Delta.Image] returns the result at any time. Replaying costs in
// proportion to the record, not to the image.
type Delta struct {
	base *Image
	next Image

	topics      map[kafka.UUID]struct{} // created, changed or deleted
	configs     map[ConfigResource]struct{}
	brokers     map[int32]struct{}
	features    bool
	acls        bool
	credentials bool // SCRAM credentials and delegation tokens
	quotas      bool

	removedScram []scramKey // includes the credentials that were created again
}

// NewDelta returns a Delta that changes nothing yet.
func NewDelta(base *Image) *Delta {
	return &Delta{
		base: base, next: *base,
		topics:  map[kafka.UUID]struct{}{},
		configs: map[ConfigResource]struct{}{},
		brokers: map[int32]struct{}{},
	}
}

// FullDelta returns the change from an empty image to image.
func FullDelta(image *Image) *Delta { return DeltaBetween(NewImage(), image) }

// DeltaBetween returns the change from one image to a later one that was read from a snapshot. Everything in either
// image counts as touched, so the delta includes the deletions.
func DeltaBetween(before, after *Image) *Delta {
	d := NewDelta(before)
	d.next = *after
	d.features, d.acls, d.credentials, d.quotas = true, true, true, true
	for _, image := range []*Image{before, after} {
		for t := range image.Topics() {
			d.topics[t.ID] = struct{}{}
		}
		for r := range image.ConfigResources() {
			d.configs[r] = struct{}{}
		}
		for b := range image.Brokers() {
			d.brokers[b.ID] = struct{}{}
		}
	}
	return d
}

// Image returns the image after the records replayed so far. Later calls of Replay do not change it.
func (d *Delta) Image() *Image {
	next := d.next
	return &next
}

// Advance sets the delta's position in the log: the last record's offset, and the leader epoch and append time of its
// batch.
func (d *Delta) Advance(offset int64, epoch int32, timestampMs int64) {
	d.next.offset, d.next.epoch, d.next.timestampMs = offset, epoch, timestampMs
}

// TopicChange holds a topic's old and new state. Before is nil for a new topic, and After is nil for a deleted one.
type TopicChange struct {
	Before, After *Topic
}

// Partitions yields the partitions that differ, sorted by number, without visiting the others. A value is nil where the
// partition does not exist.
func (c TopicChange) Partitions() iter.Seq[ordered.Change[int32, *Partition]] {
	var before, after ordered.Map[int32, *Partition]
	if c.Before != nil {
		before = c.Before.partitions
	}
	if c.After != nil {
		after = c.After.partitions
	}
	return ordered.Changes(before, after)
}

// Topics returns the topics that differ between base and image, sorted by name. A topic deleted and recreated with the
// same name is two changes, the deletion first.
func (d *Delta) Topics() []TopicChange {
	var list []TopicChange
	for id := range d.topics {
		c := TopicChange{d.base.TopicByID(id), d.next.TopicByID(id)}
		if c.Before != c.After {
			list = append(list, c)
		}
	}
	slices.SortFunc(list, compareTopicChanges)
	return list
}

func compareTopicChanges(a, b TopicChange) int {
	topicOf := func(c TopicChange) *Topic {
		if c.After != nil {
			return c.After
		}
		return c.Before
	}
	switch ta, tb := topicOf(a), topicOf(b); {
	case ta.Name < tb.Name:
		return -1
	case ta.Name > tb.Name:
		return 1
	case a.After == nil && b.After != nil:
		return -1
	case a.After != nil && b.After == nil:
		return 1
	default:
		return ta.ID.Compare(tb.ID)
	}
}

// Configs returns the resources whose configuration was touched, in order.
func (d *Delta) Configs() []ConfigResource {
	return slices.SortedFunc(maps.Keys(d.configs), ConfigResource.Compare)
}

// Brokers returns the brokers whose registration was touched, in order.
func (d *Delta) Brokers() []int32 { return slices.Sorted(maps.Keys(d.brokers)) }

// FeaturesChanged reports whether a finalized feature was touched.
func (d *Delta) FeaturesChanged() bool { return d.features }

// SecurityChanged reports whether an ACL, a SCRAM credential or a delegation
// token was touched.
func (d *Delta) SecurityChanged() bool { return d.acls || d.credentials }

// CredentialsChanged reports whether a SCRAM credential or a delegation token was touched.
func (d *Delta) CredentialsChanged() bool { return d.credentials }

// RemovedScramCredential reports whether a record has removed a credential, even if a later one has created it again.
// The delta of a snapshot has no records.
func (d *Delta) RemovedScramCredential(user string, mechanism int8) bool {
	return slices.Contains(d.removedScram, scramKey{mechanism, user})
}

// QuotasChanged reports whether a client quota was touched.
func (d *Delta) QuotasChanged() bool { return d.quotas }

// QuotasChangedFor reports whether the quotas of an entity with a part of this type have changed.
func (d *Delta) QuotasChangedFor(entityType string) bool {
	before, after := d.next.ClientQuotasSince(d.base)
	return slices.ContainsFunc(append(before, after...), func(q *ClientQuota) bool {
		return slices.ContainsFunc(q.Entity, func(e QuotaEntity) bool { return e.Type == entityType })
	})
}

// LocalPartition is one partition that a broker has, or had, a replica of.
type LocalPartition struct {
	Topic     *Topic
	ID        int32
	Partition *Partition
}

// LocalChanges describes how topic changes affect one broker.
type LocalChanges struct {
	Deleted   []LocalPartition // partitions that the broker no longer hosts, in their previous state
	Leaders   []LocalPartition // changed partitions that the broker leads
	Elected   []LocalPartition // the subset of Leaders that is new or has a new leader epoch
	Followers []LocalPartition // changed partitions that the broker hosts but does not lead
}

// LocalChanges returns the topic changes that affect broker.
func (d *Delta) LocalChanges(broker int32) LocalChanges {
	var out LocalChanges
	for _, c := range d.Topics() {
		for p := range c.Partitions() {
			switch {
			case p.Has && slices.Contains(p.After.Replicas, broker):
				out.addHosted(LocalPartition{c.After, p.Key, p.After}, p.Before, broker)
			case p.Had && slices.Contains(p.Before.Replicas, broker):
				out.Deleted = append(out.Deleted, LocalPartition{c.Before, p.Key, p.Before})
			}
		}
	}
	return out
}

func (l *LocalChanges) addHosted(local LocalPartition, before *Partition, broker int32) {
	if local.Partition.Leader != broker {
		l.Followers = append(l.Followers, local)
		return
	}
	l.Leaders = append(l.Leaders, local)
	if before == nil || before.LeaderEpoch != local.Partition.LeaderEpoch {
		l.Elected = append(l.Elected, local)
	}
}

// merge adds the changes of child, which must be based on d's image.
func (d *Delta) merge(child *Delta) {
	d.next = child.next
	maps.Copy(d.topics, child.topics)
	maps.Copy(d.configs, child.configs)
	maps.Copy(d.brokers, child.brokers)
	d.features = d.features || child.features
	d.acls = d.acls || child.acls
	d.credentials = d.credentials || child.credentials
	d.quotas = d.quotas || child.quotas
	d.removedScram = append(d.removedScram, child.removedScram...)
}
