package lifecycle

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// With the membership "standby" or "chosen", a broker reports all its directories as cordoned, so that it gets no new
// partitions. Since 4.3.2, Kafka's controller also rejects manual assignments to such a broker, so both modes have a
// way to lift the cordon.

// The cordon takes effect a moment after the broker registers, so a topic that is created in that moment can still get
// a replica on it.

// cordonTimeout limits each wait of [Manager.AddReplicas] for the metadata.
const cordonTimeout = 5 * time.Second

// cordonsAll reports whether the membership mode currently cordons all directories.
func (m *Manager) cordonsAll() bool {
	return m.config().Member.Membership != config.FullMember && !m.uncordoned.Load() && !m.cordonLifted()
}

// cordonLifted reports whether an operator has lifted the cordon of a broker with the membership "chosen", by setting
// the dynamic config cordoned.log.dirs to an empty value.
func (m *Manager) cordonLifted() bool {
	c := m.config()
	if c.Member.Membership != config.Chosen {
		return false
	}
	own := metadata.ConfigResource{Type: metadata.ResourceBroker, Name: strconv.Itoa(int(c.NodeID))}
	dirs, set := m.observer.Image().Config(own).Get("cordoned.log.dirs")
	return set && config.Trim(dirs) == ""
}

// AddReplicas implements api.Standby. It lifts the cordon only after the controller has rejected the request because of
// the cordon, which proves that the client is authorized.
func (m *Manager) AddReplicas(ctx context.Context, request *kmsg.AlterPartitionAssignmentsRequest,
	forward func() (*kmsg.AlterPartitionAssignmentsResponse, error),
) (*kmsg.AlterPartitionAssignmentsResponse, error) {
	node := m.config().NodeID
	if !m.awaitBriefly(ctx, func(image *metadata.Image) bool { return onlyAppends(node, request, image) }) {
		return nil, kerr.ClusterAuthorizationFailed // a standby rejects all other changes with this error too
	}
	response, err := forward()
	if err != nil || !rejectsAssignment(response) {
		return response, err
	}
	m.uncordoning.Lock()
	defer m.uncordoning.Unlock()
	defer m.setUncordoned(context.WithoutCancel(ctx), false)
	m.setUncordoned(ctx, true)
	return forward()
}

// setUncordoned lifts or restores the cordon, and waits briefly for the change to appear in the metadata. The cordon is
// lifted if any of the broker's directories is not cordoned.
func (m *Manager) setUncordoned(ctx context.Context, lifted bool) {
	m.uncordoned.Store(lifted)
	m.heartbeatNow.Raise()
	m.awaitBriefly(ctx, func(image *metadata.Image) bool {
		self := image.Broker(m.config().NodeID)
		return self == nil || lifted == slices.ContainsFunc(self.LogDirs, func(id kafka.UUID) bool {
			return !slices.Contains(self.CordonedLogDirs, id)
		})
	})
}

func (m *Manager) awaitBriefly(ctx context.Context, met func(*metadata.Image) bool) bool {
	ctx, cancel := context.WithTimeout(ctx, cordonTimeout)
	defer cancel()
	return m.awaitImage(ctx, met) == nil
}

// onlyAppends reports whether a request only appends node to the current replica lists.
func onlyAppends(node int32, request *kmsg.AlterPartitionAssignmentsRequest, image *metadata.Image) bool {
	for _, t := range request.Topics {
		topic := image.Topic(t.Topic)
		for _, p := range t.Partitions {
			if topic == nil || topic.Partition(p.Partition) == nil ||
				!slices.Equal(p.Replicas, slices.Concat(topic.Partition(p.Partition).Replicas, []int32{node})) {
				return false
			}
		}
	}
	return true
}

func rejectsAssignment(response *kmsg.AlterPartitionAssignmentsResponse) bool {
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == kerr.InvalidReplicaAssignment.Code {
				return true
			}
		}
	}
	return false
}
