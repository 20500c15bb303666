package broker

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"tidemark/internal/broker/ids"
	"tidemark/internal/cluster/controller"
	"tidemark/internal/config"
	"tidemark/internal/human"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
)

// maxGap is the largest partition count up to which gaps in the numbering are filled.
const maxGap = 100_000

// topicID returns the id from the topic's folders, or else from the metadata log, or else one derived from its name.
func (f *foundPartitions) topicID(topic string) kafka.UUID {
	if id, ok := f.ids[topic]; ok {
		return id
	}
	if stored := f.stored.Topic(topic); stored != nil {
		return stored.ID
	}
	return ids.Derived("topic " + topic)
}

// freeze builds the image of the loaded partitions. It never changes afterwards.
func (b *Broker) freeze(context.Context) error {
	if b.found.cluster == "" {
		b.found.cluster = ids.Derived("cluster " + strings.Join(b.found.dirs, "\n")).String()
	}
	d := metadata.NewDelta(metadata.NewImage())
	records := append(controller.BootstrapFeatures(), b.readOnlyRecords()...)
	for _, r := range append(records, b.storedConfigs()...) {
		if err := d.Replay(r); err != nil {
			return fmt.Errorf("serve read-only: %w", err)
		}
	}
	d.Advance(0, 1, b.started.UnixMilli())
	b.quorum = frozen{image: d.Image()}
	return nil
}

func (b *Broker) readOnlyRecords() []metadata.Record {
	c := b.config()
	registration := &metadata.RegisterBrokerRecord{BrokerID: c.NodeID, IncarnationID: ids.New(),
		Features: controller.SupportedFeatures(), EndPoints: b.listeners.Clients().Endpoints()}
	records := []metadata.Record{{Body: registration}}
	for _, topic := range b.readOnlyTopics() {
		id := b.found.topicID(topic.name)
		records = append(records, metadata.Record{Body: &metadata.TopicRecord{Name: topic.name, TopicID: id}})
		for partition := range topic.partitions() {
			body := b.partitionRecord(kafka.TopicPartition{Topic: topic.name, Partition: partition}, topic)
			body.TopicID = id
			records = append(records, metadata.Record{Body: body})
		}
	}
	return records
}

// readOnlyTopic is a topic that a read-only broker serves.
type readOnlyTopic struct {
	name  string
	found []int32 // ascending
	// A missing partition with a number below fill is created in memory.
	fill int32
	// count is the number of partitions in the metadata log. A partition that is neither found nor created has no
	// leader.
	count int32
}

func (b *Broker) readOnlyTopics() []readOnlyTopic {
	byName := map[string]*readOnlyTopic{}
	for tp := range b.found.places {
		if byName[tp.Topic] == nil {
			byName[tp.Topic] = &readOnlyTopic{name: tp.Topic, count: b.found.storedPartitions(tp.Topic)}
		}
		byName[tp.Topic].found = append(byName[tp.Topic].found, tp.Partition)
	}
	if byName[kafka.OffsetsTopic] == nil {
		byName[kafka.OffsetsTopic] = &readOnlyTopic{name: kafka.OffsetsTopic, fill: 1}
	}
	b.completeGroups(byName[kafka.OffsetsTopic], b.config().OffsetsTopic)
	b.completeGroups(byName[kafka.ShareStateTopic], b.config().ShareStateTopic)
	var topics []readOnlyTopic
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		slices.Sort(byName[name].found)
		topics = append(topics, *byName[name])
	}
	return topics
}

// completeGroups creates missing partitions of a coordinator's topic in memory, so that consumers can join groups. A
// group's partition depends on the partition count. If the partitions that were found have no gap, they are assumed to
// be the whole topic.
func (b *Broker) completeGroups(topic *readOnlyTopic, defaults config.InternalTopic) {
	if topic == nil || len(topic.found) == 0 {
		return
	}
	slices.Sort(topic.found)
	last := topic.found[len(topic.found)-1]
	if int(last) == len(topic.found)-1 && last+1 >= topic.count {
		return // the topic appears to be complete
	}
	topic.fill = max(topic.count, last+1)
	if topic.count == 0 {
		topic.fill = max(defaults.NumPartitions, last+1)
	}
	if missing := int(topic.fill) - len(topic.found); missing > 0 {
		b.log.Warn("some partitions of an internal topic are missing and start empty in memory; their groups have no "+
			"committed offsets", "topic", topic.name, "found", len(topic.found), "empty", missing)
	}
}

// partitions yields every partition number up to the largest, because clients expect no gaps.
func (t readOnlyTopic) partitions() func(yield func(int32) bool) {
	n := max(t.fill, t.count)
	if len(t.found) > 0 {
		n = max(n, t.found[len(t.found)-1]+1)
	}
	if n > maxGap || n < 0 {
		return slices.Values(t.found)
	}
	return func(yield func(int32) bool) {
		for i := range n {
			if !yield(i) {
				return
			}
		}
	}
}

// partitionRecord makes this broker the leader of a partition that is present. A missing partition gets no leader.
func (b *Broker) partitionRecord(tp kafka.TopicPartition, topic readOnlyTopic) *metadata.PartitionRecord {
	node := b.config().NodeID
	body := &metadata.PartitionRecord{PartitionID: tp.Partition, Replicas: []int32{node}, ISR: []int32{node}, Leader: node}
	log, err := b.dirs.Log(tp)
	if err == nil {
		epoch, _ := log.LatestEpoch()
		body.LeaderEpoch = max(epoch, 0)
		return body
	}
	if _, found := b.found.places[tp]; !found && tp.Partition < topic.fill {
		return body
	}
	other := node + 1
	body.Replicas, body.ISR, body.Leader = []int32{other}, []int32{other}, -1
	return body
}

// leadReadOnly gives the partitions their role. It logs each partition that is served past its stored high watermark.
func (b *Broker) leadReadOnly(context.Context) error {
	image := b.quorum.Image()
	if err := b.replicas.Apply(metadata.FullDelta(image)); err != nil {
		return err
	}
	above := 0
	for _, p := range b.replicas.Partitions() {
		stored, known := b.dirs.CheckpointedHighWatermark(p.Name())
		if !known || stored >= p.HighWatermark() {
			continue
		}
		if above++; above <= human.MaxListed {
			b.log.Info("records above the last known high watermark are served: they may not have been on all replicas",
				"partition", p.Name().String(), "high_watermark_checkpoint", stored, "served_to", p.HighWatermark())
		}
	}
	if above > human.MaxListed {
		b.log.Info("records above the last known high watermark are served in more partitions", "partitions",
			above-human.MaxListed)
	}
	return nil
}

// cluster provides the metadata and accepts changes to it.
type cluster interface {
	Submit(ctx context.Context, cmd controller.Command, principal auth.Principal) (any, error)
	Image() *metadata.Image
	Subscribe(f func(d *metadata.Delta, i *metadata.Image)) (cancel func())
	LeaderEpoch() int32
	EndOffset() int64
	VoterDirectory() kafka.UUID
	Close() error
}

// frozen is a cluster whose metadata never changes.
type frozen struct{ image *metadata.Image }

// Submit refuses every change. Normally the authorizer has already refused it.
func (frozen) Submit(context.Context, controller.Command, auth.Principal) (any, error) {
	return nil, &controller.Error{Reason: controller.ErrPolicyViolation, Message: "this broker serves read-only"}
}

func (f frozen) Image() *metadata.Image { return f.image }

func (f frozen) Subscribe(follow func(*metadata.Delta, *metadata.Image)) func() {
	follow(metadata.FullDelta(f.image), f.image)
	return func() {}
}

func (f frozen) LeaderEpoch() int32 { return f.image.Epoch() }

func (f frozen) EndOffset() int64 { return f.image.Offset() + 1 }

func (frozen) VoterDirectory() kafka.UUID { return kafka.ZeroUUID }

func (frozen) Close() error { return nil }
