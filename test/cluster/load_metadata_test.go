//go:build cluster

package cluster

import (
	"context"
	"errors"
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
	changedKey   = "retention.ms"
	changedValue = "123456789"
	keptTopics   = 8
)

// ChangeMetadata starts a client that creates topics, configures them, and deletes the older ones. It repeats each
// change at one broker after another until it is acknowledged. The judge then also checks the quorum.
func (w *Load) ChangeMetadata() {
	w.watchControllers()
	brokers, number := w.cluster.rotate(2*time.Second), 0
	var due, kept []change
	w.repeat("changer", 100*time.Millisecond, func() error {
		if len(due) == 0 {
			number++
			topic := fmt.Sprint(w.topic, "-changed-", number)
			due = []change{{kind: topicCreated, topic: topic}, {kind: topicConfigured, topic: topic}}
			if kept = append(kept, due[0]); len(kept) > keptTopics {
				due, kept = append(due, change{kind: topicDeleted, topic: kept[0].topic}), kept[1:]
			}
		}
		err := brokers.try(func(conn *peer.Conn, broker int32) error { return due[0].request(w.ctx, conn, broker) })
		if err == nil {
			w.locked(func() { w.changes = append(w.changes, due[0]) })
			due = due[1:]
		}
		return err
	}, brokers.close)
}

// request takes a refusal for an acknowledgement if it says that an earlier attempt has succeeded.
func (ch *change) request(ctx context.Context, conn kmsg.Requestor, broker int32) error {
	switch ch.kind {
	case topicCreated:
		req := kmsg.CreateTopicsRequest{TimeoutMillis: 1500, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: ch.topic,
			NumPartitions: -1, ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{broker}}}}}}
		resp, err := req.RequestWith(ctx, conn)
		if err != nil {
			return err
		}
		ch.id = resp.Topics[0].TopicID
		return errorExcept(resp.Topics[0].ErrorCode, kerr.TopicAlreadyExists)
	case topicConfigured:
		req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: ch.topic,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: changedKey, Value: new(changedValue)}}}}}
		resp, err := req.RequestWith(ctx, conn)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
	default:
		return requestDeletion(ctx, conn, ch.topic)
	}
}

func requestDeletion(ctx context.Context, conn kmsg.Requestor, topic string) error {
	req := kmsg.DeleteTopicsRequest{TimeoutMillis: 1500, TopicNames: []string{topic},
		Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &topic}}}
	resp, err := req.RequestWith(ctx, conn)
	if err != nil {
		return err
	}
	return errorExcept(resp.Topics[0].ErrorCode, kerr.UnknownTopicOrPartition)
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
func (ch chronicle) holdsInOrder(acknowledged []change) error {
	stored, err := ch.changes()
	if err != nil {
		return err
	}
	for _, a := range acknowledged {
		i := slices.IndexFunc(stored, func(s change) bool {
			return s.kind == a.kind && s.topic == a.topic && (s.id == a.id || a.id == kafka.UUID{})
		})
		if i < 0 {
			return fmt.Errorf("the metadata log has lost the acknowledged %s of %s", a.kind, a.topic)
		}
		stored = stored[i+1:]
	}
	return nil
}

// shows checks that a broker has the newest topics, and none of the deleted ones.
func (n *Node) shows(ctx context.Context, acknowledged []change) error {
	m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, n.Conn)
	if err != nil {
		return err
	}
	shown, created := map[string]bool{}, 0
	for _, topic := range m.Topics {
		shown[*topic.Topic] = true
	}
	for _, a := range slices.Backward(acknowledged) {
		if a.kind == topicCreated {
			created++
		}
		// The deletion of an older topic may have been carried out without an answer.
		missing := a.kind == topicCreated && created < keptTopics && !shown[a.topic]
		if missing || a.kind == topicDeleted && shown[a.topic] {
			err = errors.Join(err, fmt.Errorf("it ignores the %s of %s", a.kind, a.topic))
		}
	}
	return err
}
