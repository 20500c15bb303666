//go:build oracle

package cluster_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/base/lists"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/test/harness/cluster"
	"tidemark/test/harness/oracle"
)

// dice makes up a request for a controller. Most requests fit its metadata, and some are slightly wrong.
type dice struct {
	*rand.Rand
	image *metadata.Image
}

const playedBrokers = 5

func (d dice) oneIn(n int) bool { return d.IntN(n) == 0 }

// skew is usually 0.
func (d dice) skew() int32 {
	if d.oneIn(15) {
		return d.Int32N(3) - 1
	}
	return 0
}

func (d dice) epochOf(broker int32) int64 {
	if b := d.image.Broker(broker); b != nil {
		return b.Epoch + int64(d.skew())
	}
	return -1
}

func (d dice) someBrokers(n int) (ids []int32) {
	for _, i := range d.Perm(playedBrokers)[:n] {
		ids = append(ids, int32(i+1))
	}
	return ids
}

// isAssignable reports whether both controllers accept a broker in a manual assignment. Only Tidemark accepts one whose
// directories are all cordoned.
func (d dice) isAssignable(broker int32) bool {
	b := d.image.Broker(broker)
	return b == nil || len(b.CordonedLogDirs) == 0 || len(lists.Without(b.LogDirs, b.CordonedLogDirs)) > 0
}

// replicas returns up to n brokers for a manual assignment.
func (d dice) replicas(n int) []int32 {
	if n == 0 {
		return nil // which cancels a reassignment
	}
	ids := slices.DeleteFunc(d.someBrokers(playedBrokers), func(id int32) bool { return !d.isAssignable(id) })
	return ids[:min(n, len(ids))]
}

func playedDirectory(broker int32, number int) [16]byte {
	return [16]byte{1, byte(broker), byte(number)}
}

// request is about one of four topics, from firstTopic on. It deletes none, because Kafka 4.3.1 can keep a deleted
// topic in its indexes, and then fails on later requests.
func (d dice) request(firstTopic int) kmsg.Request {
	broker, name, id := d.someBrokers(1)[0], fmt.Sprint("t", firstTopic+d.IntN(4)), d.Int32N(2)
	topic := d.image.Topic(name)
	if req := d.returnOfFormerLeader(); req != nil && !d.oneIn(4) { // the others may remove the reason for a rejection
		return req
	}
	switch roll := d.IntN(100); {
	case d.image.Broker(broker) == nil || roll < 6:
		return d.registration(broker)
	case roll < 8, roll < 25 && d.image.Broker(broker).InControlledShutdown && d.image.Broker(broker).Fenced:
		return &kmsg.UnregisterBrokerRequest{BrokerID: broker}
	case roll < 44:
		return d.heartbeat(broker)
	case roll < 45:
		return &kmsg.AllocateProducerIDsRequest{BrokerID: broker, BrokerEpoch: d.epochOf(broker)}
	case topic == nil:
		return d.creation(name)
	case roll < 51:
		return d.configChange(name, broker)
	case roll < 58:
		return &kmsg.ElectLeadersRequest{ElectionType: int8(d.IntN(2)), TimeoutMillis: 60_000,
			Topics: []kmsg.ElectLeadersRequestTopic{{Topic: name, Partitions: []int32{id}}}}
	case roll < 68:
		return cluster.ReassignmentRequest(name, id, d.replicas(d.IntN(5)), !d.oneIn(5))
	case roll < 75:
		return d.directoryChange(broker, topic, id)
	}
	return d.proposal(topic, id)
}

// returnOfFormerLeader moves a partition back to its last known leader if that is no longer a replica, or returns nil.
// Kafka 4.3.1 throws an exception when it considers such a broker in an election, and its controller resigns.
func (d dice) returnOfFormerLeader() kmsg.Request {
	for topic := range d.image.Topics() {
		for id, p := range topic.Partitions() {
			last := p.LastKnownELR
			if len(last) != 1 || slices.Contains(p.Replicas, last[0]) {
				continue
			}
			if d.image.Broker(last[0]) != nil && d.isAssignable(last[0]) {
				return cluster.ReassignmentRequest(topic.Name, id, last, true)
			}
		}
	}
	return nil
}

func (d dice) registration(broker int32) kmsg.Request {
	req := &kmsg.BrokerRegistrationRequest{BrokerID: broker, ClusterID: oracle.ClusterID,
		IncarnationID: [16]byte{1, byte(d.IntN(3))}, PreviousBrokerEpoch: d.epochOf(broker) - d.Int64N(2),
		LogDirs:   [][16]byte{playedDirectory(broker, 0), playedDirectory(broker, 1)}[:1+broker%2],
		Listeners: []kmsg.BrokerRegistrationRequestListener{{Name: "BROKER", Host: "played.invalid", Port: 1}}}
	req.PreviousBrokerEpoch = max(req.PreviousBrokerEpoch, -1)
	for _, f := range metadata.SupportedFeatures() {
		if !d.oneIn(50) {
			req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: f.Name,
				MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
		}
	}
	return req
}

func (d dice) heartbeat(broker int32) kmsg.Request {
	req := &kmsg.BrokerHeartbeatRequest{BrokerID: broker, BrokerEpoch: d.epochOf(broker),
		CurrentMetadataOffset: math.MaxInt32, WantFence: d.oneIn(6),
		WantShutdown: d.oneIn(15) || d.image.Broker(broker).InControlledShutdown}
	if d.oneIn(8) {
		req.CurrentMetadataOffset = 0
	}
	if d.oneIn(20) {
		req.OfflineLogDirs = [][16]byte{playedDirectory(broker, 1)}
	}
	if d.oneIn(10) {
		req.CordonedLogDirs = [][16]byte{playedDirectory(broker, 0)}[:d.IntN(2)]
	}
	return req
}

// creation names the replicas, or only validates, because both controllers place replicas by chance.
func (d dice) creation(name string) kmsg.Request {
	req, factor := &kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, ValidateOnly: d.oneIn(2)}, 1+d.IntN(playedBrokers)
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 2, ReplicationFactor: int16(factor),
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new(fmt.Sprint(1 + d.IntN(3)))}}}
	if !req.ValidateOnly {
		topic.NumPartitions, topic.ReplicationFactor = -1, -1
		topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{
			{Replicas: d.replicas(factor)}, {Partition: 1, Replicas: d.replicas(factor)}}
	}
	req.Topics = append(req.Topics, topic)
	return req
}

func (d dice) configChange(topic string, broker int32) kmsg.Request {
	r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}
	if d.oneIn(4) {
		r.ResourceType, r.ResourceName = kmsg.ConfigResourceTypeBroker, []string{"", fmt.Sprint(broker)}[d.IntN(2)]
	}
	key, value := "min.insync.replicas", fmt.Sprint(1+d.IntN(3))
	// Kafka clears the eligible replicas but not its index of them, and later writes some changes twice.
	if d.oneIn(2) || d.anyEligible() {
		key, value = "unclean.leader.election.enable", fmt.Sprint(d.oneIn(2))
	}
	r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{r}}
}

func (d dice) anyEligible() bool {
	for topic := range d.image.Topics() {
		if len(topic.Partition(0).ELR)+len(topic.Partition(1).ELR) > 0 {
			return true
		}
	}
	return false
}

func (d dice) directoryChange(broker int32, topic *metadata.Topic, id int32) kmsg.Request {
	to := [][16]byte{playedDirectory(broker, 0), playedDirectory(broker, int(broker%2)), kafka.DirLost}[d.IntN(3)]
	moved := kmsg.AssignReplicasToDirsRequestDirectoryTopic{TopicID: topic.ID,
		Partitions: []kmsg.AssignReplicasToDirsRequestDirectoryTopicPartition{{Partition: id + d.skew()}}}
	return &kmsg.AssignReplicasToDirsRequest{BrokerID: broker, BrokerEpoch: d.epochOf(broker),
		Directories: []kmsg.AssignReplicasToDirsRequestDirectory{
			{ID: to, Topics: []kmsg.AssignReplicasToDirsRequestDirectoryTopic{moved}}}}
}

func (d dice) proposal(topic *metadata.Topic, id int32) kmsg.Request {
	p := topic.Partition(id)
	change := kmsg.AlterPartitionRequestTopicPartition{Partition: id + d.skew(), LeaderEpoch: p.LeaderEpoch + d.skew(),
		PartitionEpoch: p.PartitionEpoch + d.skew(), LeaderRecoveryState: int8(d.IntN(10) / 9)}
	for _, replica := range d.someBrokers(playedBrokers) {
		b := d.image.Broker(replica)
		wanted := replica == p.Leader || slices.Contains(p.Replicas, replica) && b != nil && b.Active() && !d.oneIn(4)
		if wanted != d.oneIn(30) {
			change.NewEpochISR = append(change.NewEpochISR,
				kmsg.AlterPartitionRequestTopicPartitionNewEpochISR{BrokerID: replica, BrokerEpoch: d.epochOf(replica)})
		}
	}
	sender := p.Leader + d.skew()
	return &kmsg.AlterPartitionRequest{BrokerID: sender, BrokerEpoch: d.epochOf(sender),
		Topics: []kmsg.AlterPartitionRequestTopic{
			{TopicID: topic.ID, Partitions: []kmsg.AlterPartitionRequestTopicPartition{change}}}}
}
