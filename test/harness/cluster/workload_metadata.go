//go:build oracle

package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/cluster/peer"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// change is a change of metadata that the cluster has acknowledged.
type change struct {
	kind  changeKind
	topic string
	id    kafka.UUID // zero if the answer to the creation was lost
}

type changeKind string

const (
	topicCreated    changeKind = "creation"
	topicConfigured changeKind = "configuration"
	topicDeleted    changeKind = "deletion"
)

const (
	changer      = "changer"
	changedKey   = "retention.ms"
	changedValue = "123456789"
	keptTopics   = 8
)

// ChangeMetadata starts a client that creates topics, configures them, and deletes the older ones. It repeats each
// change at one broker after another until it is acknowledged. The judge then also checks the quorum.
func (w *Load) ChangeMetadata() {
	w.watchControllers()
	brokers, number := w.cluster.rotate(2*time.Second), 0
	replicas := w.cluster.firstBrokers()
	var due, kept []change
	w.repeat(changer, 100*time.Millisecond, func() error {
		if len(due) == 0 {
			number++
			topic := fmt.Sprint(w.topic, "-changed-", number)
			due = []change{{kind: topicCreated, topic: topic}, {kind: topicConfigured, topic: topic}}
			if kept = append(kept, due[0]); len(kept) > keptTopics {
				due, kept = append(due, change{kind: topicDeleted, topic: kept[0].topic}), kept[1:]
			}
		}
		err := brokers.try(func(conn *peer.Conn, _ int32) error { return due[0].request(w.ctx, conn, replicas) })
		if err == nil {
			w.locked(func() { w.changes = append(w.changes, due[0]) })
			due = due[1:]
		}
		return err
	}, brokers.close)
}

// firstBrokers returns the ids of up to three brokers.
func (c *Cluster) firstBrokers() []int32 { return loadReplicas[0][:min(3, len(c.Brokers))] }

// request takes a refusal for an acknowledgement if it says that an earlier attempt has succeeded.
func (ch *change) request(ctx context.Context, conn kmsg.Requestor, replicas []int32) error {
	switch ch.kind {
	case topicCreated:
		req := kmsg.CreateTopicsRequest{TimeoutMillis: 1500, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: ch.topic,
			NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}}}}
		resp, err := req.RequestWith(ctx, conn)
		if err != nil {
			return err
		}
		ch.id = resp.Topics[0].TopicID
		return errorExcept(resp.Topics[0].ErrorCode, kerr.TopicAlreadyExists)
	case topicConfigured:
		return requestConfig(ctx, conn, ch.topic, changedKey, changedValue)
	default:
		return requestDeletion(ctx, conn, ch.topic)
	}
}

func requestConfig(ctx context.Context, conn kmsg.Requestor, topic, key, value string) error {
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}}}}}
	resp, err := req.RequestWith(ctx, conn)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}

func requestDeletion(ctx context.Context, conn kmsg.Requestor, topic string) error {
	req := kmsg.DeleteTopicsRequest{TimeoutMillis: 1500, TopicNames: []string{topic},
		Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &topic}}}
	resp, err := req.RequestWith(ctx, conn)
	if err != nil {
		return err
	}
	if resp.Topics[0].ErrorCode == kerr.UnknownTopicOrPartition.Code {
		return confirmAbsence(ctx, conn, topic)
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

// confirmAbsence asks whether a topic could be created, which only the active controller answers. A deletion is no such
// proof: Kafka looks its name up on any controller, even on one that has not replayed its log yet.
func confirmAbsence(ctx context.Context, conn kmsg.Requestor, topic string) error {
	req := kmsg.CreateTopicsRequest{TimeoutMillis: 1500, ValidateOnly: true,
		Topics: []kmsg.CreateTopicsRequestTopic{{Topic: topic, NumPartitions: 1, ReplicationFactor: 1}}}
	resp, err := req.RequestWith(ctx, conn)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Topics[0].ErrorCode)
}

func errorExcept(code int16, harmless *kerr.Error) error {
	if code == harmless.Code {
		return nil
	}
	return kerr.ErrorForCode(code)
}

// changes returns what the records have done to topics.
func (ch chronicle) changes() (all []change, err error) {
	names := map[kafka.UUID]string{}
	for _, stored := range ch {
		if stored.Attrs.IsControl() {
			continue
		}
		r, err := metadata.DecodeRecord(stored.Value)
		if err != nil {
			return nil, err
		}
		switch r := r.Body.(type) {
		case *metadata.TopicRecord:
			names[r.TopicID] = r.Name
			all = append(all, change{topicCreated, r.Name, r.TopicID})
		case *metadata.ConfigRecord:
			if r.Name == changedKey {
				all = append(all, change{kind: topicConfigured, topic: r.ResourceName})
			}
		case *metadata.RemoveTopicRecord:
			all = append(all, change{kind: topicDeleted, topic: names[r.TopicID]})
		}
	}
	return all, nil
}

// holdsInOrder checks that the acknowledged changes are committed, in the order of their acknowledgements.
func holdsInOrder(committed, acknowledged []change) error {
	for _, a := range acknowledged {
		i := slices.IndexFunc(committed, func(c change) bool {
			return c.kind == a.kind && c.topic == a.topic && (c.id == a.id || a.id == kafka.UUID{})
		})
		if i < 0 {
			return fmt.Errorf("the metadata log has lost the acknowledged %s of %s", a.kind, a.topic)
		}
		committed = committed[i+1:]
	}
	return nil
}

// shows checks that a broker has the topics that the changes leave.
func (n *Node) shows(ctx context.Context, committed []change) error {
	m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, n.Conn)
	if err != nil {
		return err
	}
	shown, last := map[string]bool{}, map[string]changeKind{}
	for _, topic := range m.Topics {
		shown[*topic.Topic] = true
	}
	for _, c := range committed {
		last[c.topic] = c.kind
	}
	for topic, kind := range last {
		if shown[topic] == (kind == topicDeleted) {
			return fmt.Errorf("it ignores the %s of %s", kind, topic)
		}
	}
	return nil
}
