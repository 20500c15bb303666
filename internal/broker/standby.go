package broker

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"tidemark/internal/broker/ids"
	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
	"tidemark/internal/storage/logdir"
	"tidemark/vfs"
)

// standbyView is the cluster as the clients of a standby see it: one read-only broker that leads the partitions it has
// copies of. Groups live in memory, in an offsets topic of its own.
type standbyView struct {
	cluster
	image   atomic.Pointer[metadata.Image]
	offsets *logdir.Set
}

func (v *standbyView) Image() *metadata.Image { return v.image.Load() }

func (*standbyView) Submit(ctx context.Context, cmd controller.Command, who auth.Principal) (any, error) {
	return frozen{}.Submit(ctx, cmd, who)
}

// shown returns the cluster that clients see.
func (b *Broker) shown() cluster {
	if b.standby() {
		return b.member.view
	}
	return b.quorum
}

func (b *Broker) makeStandbyView(context.Context) error {
	if b.standby() {
		b.member.view = &standbyView{cluster: b.quorum}
		b.member.view.image.Store(metadata.NewImage())
	}
	return nil
}

// openStandby keeps the view up to date and starts the group coordinator.
func (b *Broker) openStandby(context.Context) (err error) {
	if !b.standby() {
		return nil
	}
	v, node := b.member.view, b.config().NodeID
	b.quorum.Subscribe(func(d *metadata.Delta, image *metadata.Image) {
		if len(d.Topics())+len(d.Configs()) == 0 && !d.FeaturesChanged() && !d.SecurityChanged() && !d.QuotasChanged() {
			return
		}
		next, err := replayAll(image, standbyRecords(image, node))
		if err != nil {
			b.member.fail(err)
			return
		}
		b.notifyGroups(metadata.Between(v.image.Swap(next.Image()), next.Image()), next.Image())
	})
	v.offsets, err = logdir.Open(logdir.Options{FS: vfs.NewMem(), Dirs: []string{"/groups"}, Settings: dirSettings(b),
		Clock: time.Now, Rand: rand.Uint64, NewID: ids.New, Scheduler: b.scheduler})
	if err != nil {
		return err
	}
	topic, err := replayAll(metadata.NewImage(), ownOffsetsTopic(node))
	if err != nil {
		return err
	}
	return replica.NewManager(replica.Options{NodeID: node, Dirs: v.offsets, TopicConfig: b.topicConfig,
		Timer: replica.RealTimer, Leadership: b.groups.Leadership}).Apply(topic)
}

func (v *standbyView) closeGroups() error {
	if v == nil || v.offsets == nil {
		return nil
	}
	return v.offsets.Close(-1)
}

func replayAll(base *metadata.Image, bodies []metadata.Body) (d *metadata.Delta, err error) {
	d = metadata.NewDelta(base)
	for _, body := range bodies {
		err = errors.Join(err, d.Replay(metadata.Record{Body: body}))
	}
	return d, err
}

// standbyRecords returns the records that turn the cluster's image into the view of a standby. The leader epochs stay,
// so that consumers notice a truncation.
func standbyRecords(image *metadata.Image, node int32) (records []metadata.Body) {
	for broker := range image.Brokers() {
		if broker.ID == node {
			records = append(records, &metadata.UnfenceBrokerRecord{ID: node, Epoch: broker.Epoch})
		} else {
			records = append(records, &metadata.UnregisterBrokerRecord{BrokerID: broker.ID})
		}
	}
	self := []int32{node}
	for topic := range image.Topics() {
		before := len(records)
		for id, p := range topic.Partitions() {
			if slices.Contains(p.Replicas, node) && topic.Name != kafka.OffsetsTopic {
				records = append(records, &metadata.PartitionRecord{TopicID: topic.ID, PartitionID: id, Replicas: self,
					ISR: self, Leader: node, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch})
			}
		}
		if len(records) == before {
			records = append(records, &metadata.RemoveTopicRecord{TopicID: topic.ID})
		}
	}
	return append(records, ownOffsetsTopic(node)...)
}

func ownOffsetsTopic(node int32) []metadata.Body {
	id, self := ids.Derived("topic "+kafka.OffsetsTopic), []int32{node}
	return []metadata.Body{&metadata.TopicRecord{Name: kafka.OffsetsTopic, TopicID: id},
		&metadata.PartitionRecord{TopicID: id, Replicas: self, ISR: self, Leader: node}}
}
