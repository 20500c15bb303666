package metadata

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"tidemark/internal/base/ordered"
)

// ReplayError means that a record is inconsistent with the image: the log is corrupt, or was written by an incompatible
// program.
type ReplayError struct {
	Record Record
	Reason error
}

// Error returns the record's type and the reason.
func (e *ReplayError) Error() string {
	return fmt.Sprintf("replay %v: %v", e.Record.Body.Kind(), e.Reason)
}

// Unwrap returns the reason.
func (e *ReplayError) Unwrap() error { return e.Reason }

// errTransaction means that a Delta was given a transaction marker, which only a Loader can handle.
var errTransaction = errors.New("a metadata transaction cannot be replayed record by record")

// Replay adds a record. The error is a *[ReplayError] and leaves the delta as it
// was. Markers of metadata transactions are for a [Loader].
func (d *Delta) Replay(rec Record) error {
	if err := d.replay(rec.Body); err != nil {
		return &ReplayError{Record: rec, Reason: err}
	}
	return nil
}

func (d *Delta) replay(body Body) error {
	switch r := body.(type) {
	case *TopicRecord:
		return d.replayTopic(r)
	case *PartitionRecord:
		return d.replayPartition(r)
	case *PartitionChangeRecord:
		return d.replayPartitionChange(r)
	case *RemoveTopicRecord:
		return d.replayRemoveTopic(r)
	case *ClearELRRecord:
		return d.replayClearELR(r)
	case *ConfigRecord:
		d.replayConfig(r)
	case *RegisterBrokerRecord:
		d.setBroker(newBroker(r))
	case *UnregisterBrokerRecord:
		d.brokers[r.BrokerID] = struct{}{}
		d.next.brokers = ordered.Delete(d.next.brokers, r.BrokerID)
	case *BrokerRegistrationChangeRecord:
		return d.changeBroker(r)
	case *FenceBrokerRecord:
		return d.changeBroker(&BrokerRegistrationChangeRecord{BrokerID: r.ID, BrokerEpoch: r.Epoch, Fenced: Fence})
	case *UnfenceBrokerRecord:
		return d.changeBroker(&BrokerRegistrationChangeRecord{BrokerID: r.ID, BrokerEpoch: r.Epoch, Fenced: Unfence})
	case *RegisterControllerRecord:
		d.next.controllers = ordered.Set(d.next.controllers, r.ControllerID, newController(r))
	case *UnregisterControllerRecord:
		d.next.controllers = ordered.Delete(d.next.controllers, r.ControllerID)
	case *FeatureLevelRecord:
		return d.replayFeature(r)
	case *ProducerIDsRecord:
		d.next.nextProducerID = r.NextProducerID
	case *ZkMigrationStateRecord:
		d.next.migration = r.State
	case *NoOpRecord:
	case *BeginTransactionRecord, *EndTransactionRecord, *AbortTransactionRecord:
		return errTransaction
	default:
		return d.replaySecurity(body)
	}
	return nil
}

func (d *Delta) replaySecurity(body Body) error {
	switch r := body.(type) {
	case *ClientQuotaRecord:
		d.replayQuota(r)
	case *AccessControlEntryRecord:
		d.acls = true
		d.next.acls = d.next.acls.with(r)
	case *RemoveAccessControlEntryRecord:
		rest, found := d.next.acls.without(r.ID)
		if !found {
			return fmt.Errorf("there is no ACL %v", r.ID)
		}
		d.acls = true
		d.next.acls = rest
	case *UserScramCredentialRecord:
		d.credentials = true
		d.next.scram = ordered.Set(d.next.scram, scramKey{r.Mechanism, r.Name}, r)
	case *RemoveUserScramCredentialRecord:
		d.credentials = true
		d.removedScram = append(d.removedScram, scramKey{r.Mechanism, r.Name})
		d.next.scram = ordered.Delete(d.next.scram, scramKey{r.Mechanism, r.Name})
	case *DelegationTokenRecord:
		d.credentials = true
		d.next.tokens = ordered.Set(d.next.tokens, r.TokenID, r)
	case *RemoveDelegationTokenRecord:
		d.credentials = true
		d.next.tokens = ordered.Delete(d.next.tokens, r.TokenID)
	default:
		panic(fmt.Sprintf("metadata: no replay of %v", body.Kind()))
	}
	return nil
}

func (d *Delta) replayTopic(r *TopicRecord) error {
	if t := d.next.Topic(r.Name); t != nil && t.ID != r.TopicID {
		return fmt.Errorf("topic %q already exists, with id %v", r.Name, t.ID)
	}
	if t := d.next.TopicByID(r.TopicID); t != nil {
		return fmt.Errorf("topic id %v already exists, for %q", r.TopicID, t.Name)
	}
	d.setTopic(newTopic(r.Name, r.TopicID))
	return nil
}

// setTopic adds or replaces a topic, and updates the indexes and the partition count.
func (d *Delta) setTopic(t *Topic) {
	d.topics[t.ID] = struct{}{}
	if old := d.next.TopicByID(t.ID); old != nil {
		d.next.numPartitions -= old.NumPartitions()
	} else {
		d.next.topicIDs = ordered.Set(d.next.topicIDs, t.Name, t.ID)
		d.indexCollisions(t.Name, true)
	}
	d.next.numPartitions += t.NumPartitions()
	d.next.topics = ordered.Set(d.next.topics, t.ID, t)
}

// indexCollisions adds a topic to the index for [Image.CollidingTopic] if it exists, and removes it otherwise.
func (d *Delta) indexCollisions(topic string, exists bool) {
	if !strings.ContainsAny(topic, "._") {
		return
	}
	key := metricName(topic)
	old, _ := ordered.Get(d.next.collisions, key)
	names := slices.DeleteFunc(slices.Clone(old), func(name string) bool { return name == topic })
	if exists {
		names = append(names, topic)
	}
	if len(names) == 0 {
		d.next.collisions = ordered.Delete(d.next.collisions, key)
	} else {
		d.next.collisions = ordered.Set(d.next.collisions, key, names)
	}
}

func (d *Delta) replayPartition(r *PartitionRecord) error {
	t := d.next.TopicByID(r.TopicID)
	if t == nil {
		return fmt.Errorf("there is no topic %v for partition %d", r.TopicID, r.PartitionID)
	}
	p, err := newPartition(r)
	if err != nil {
		return fmt.Errorf("partition %s-%d: %w", t.Name, r.PartitionID, err)
	}
	d.setTopic(t.with(r.PartitionID, p))
	return nil
}

func (d *Delta) replayPartitionChange(r *PartitionChangeRecord) error {
	t := d.next.TopicByID(r.TopicID)
	if t == nil {
		return fmt.Errorf("there is no topic %v for partition %d", r.TopicID, r.PartitionID)
	}
	p := t.Partition(r.PartitionID)
	if p == nil {
		return fmt.Errorf("topic %q has no partition %d", t.Name, r.PartitionID)
	}
	p, err := p.With(r)
	if err != nil {
		return fmt.Errorf("partition %s-%d: %w", t.Name, r.PartitionID, err)
	}
	d.setTopic(t.with(r.PartitionID, p))
	return nil
}

func (d *Delta) replayRemoveTopic(r *RemoveTopicRecord) error {
	t := d.next.TopicByID(r.TopicID)
	if t == nil {
		return fmt.Errorf("there is no topic %v", r.TopicID)
	}
	d.topics[t.ID] = struct{}{}
	d.next.numPartitions -= t.NumPartitions()
	d.next.topics = ordered.Delete(d.next.topics, t.ID)
	d.next.topicIDs = ordered.Delete(d.next.topicIDs, t.Name)
	d.indexCollisions(t.Name, false)
	if res := TopicConfigs(t.Name); d.next.Config(res).Len() > 0 {
		d.configs[res] = struct{}{}
		d.next.configs = ordered.Delete(d.next.configs, res)
	}
	return nil
}

func (d *Delta) replayClearELR(r *ClearELRRecord) error {
	if r.TopicName == "" {
		for t := range d.Image().Topics() {
			d.clearELR(t)
		}
		return nil
	}
	t := d.next.Topic(r.TopicName)
	if t == nil {
		return fmt.Errorf("there is no topic %q", r.TopicName)
	}
	d.clearELR(t)
	return nil
}

func (d *Delta) clearELR(t *Topic) {
	next := t
	for id, p := range t.Partitions() {
		if cleared := p.clearELR(); cleared != p {
			next = next.with(id, cleared)
		}
	}
	if next != t {
		d.setTopic(next)
	}
}

func (d *Delta) replayConfig(r *ConfigRecord) {
	res := ConfigResource{r.ResourceType, r.ResourceName}
	d.configs[res] = struct{}{}
	c := d.next.Config(res).with(r.Name, r.Value)
	if c.Len() == 0 {
		d.next.configs = ordered.Delete(d.next.configs, res)
	} else {
		d.next.configs = ordered.Set(d.next.configs, res, c)
	}
}

func (d *Delta) setBroker(b *Broker) {
	d.brokers[b.ID] = struct{}{}
	d.next.brokers = ordered.Set(d.next.brokers, b.ID, b)
}

func (d *Delta) changeBroker(r *BrokerRegistrationChangeRecord) error {
	b := d.next.Broker(r.BrokerID)
	switch {
	case b == nil:
		return fmt.Errorf("broker %d is not registered", r.BrokerID)
	case b.Epoch != r.BrokerEpoch:
		return fmt.Errorf("broker %d has epoch %d, not %d", r.BrokerID, b.Epoch, r.BrokerEpoch)
	case r.Fenced < Unfence || r.Fenced > Fence:
		return fmt.Errorf("unknown fencing change %d", r.Fenced)
	case r.InControlledShutdown < 0 || r.InControlledShutdown > InControlledShutdown:
		return fmt.Errorf("unknown controlled shutdown change %d", r.InControlledShutdown)
	}
	d.setBroker(b.with(r))
	return nil
}

func (d *Delta) replayFeature(r *FeatureLevelRecord) error {
	level := r.FeatureLevel
	if r.Name == MetadataVersionFeature && level < OldestLevel {
		return fmt.Errorf("%s %d is outside of %d to %d: %s", r.Name, level, OldestLevel, NewestLevel, upgradeAdvice)
	}
	if r.Name == MetadataVersionFeature && level > NewestLevel {
		return fmt.Errorf("%s %d is outside of %d to %d", r.Name, level, OldestLevel, NewestLevel)
	}
	if r.Name == KRaftVersionFeature { // its level is stored in control records, not in the image
		return nil
	}
	d.features = true
	if level == 0 {
		d.next.features = ordered.Delete(d.next.features, r.Name)
	} else {
		d.next.features = ordered.Set(d.next.features, r.Name, level)
	}
	return nil
}

func (d *Delta) replayQuota(r *ClientQuotaRecord) {
	d.quotas = true
	key, entity := quotaKey(r.Entity)
	old, _ := ordered.Get(d.next.quotas, key)
	if q := old.with(r, entity); q == nil {
		d.next.quotas = ordered.Delete(d.next.quotas, key)
	} else {
		d.next.quotas = ordered.Set(d.next.quotas, key, q)
	}
}
