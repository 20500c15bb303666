package controller

import (
	"slices"

	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// NewPartitions holds a topic's new partition count.
type NewPartitions struct {
	Topic       string
	Count       int32     // the new total
	Assignments [][]int32 // replicas of the new partitions; if nil, the controller places them
}

// CreatePartitions adds partitions to topics. Its result is a
// [CreatePartitionsResult].
type CreatePartitions struct {
	Topics       []NewPartitions
	ValidateOnly bool
	Quota        MutationQuota
}

// TopicOutcome is the outcome for one topic.
type TopicOutcome struct {
	Topic string
	Err   *Error
}

// CreatePartitionsResult lists duplicate topic names first, and then the other topics in the order of the command.
type CreatePartitionsResult struct {
	Topics []TopicOutcome
}

func (c CreatePartitions) decide(d *decider) (any, error) {
	var res CreatePartitionsResult
	count := map[string]int{}
	for _, t := range c.Topics {
		count[t.Topic]++
		if count[t.Topic] == 2 {
			res.Topics = append(res.Topics, TopicOutcome{t.Topic, reject(ErrInvalidRequest, "Duplicate topic name.")})
		}
	}
	topics := slices.DeleteFunc(slices.Clone(c.Topics), func(t NewPartitions) bool { return count[t.Topic] > 1 })
	if err := d.checkAddedPartitions(topics); err != nil {
		return nil, err
	}
	for _, t := range topics {
		err := d.createPartitions(t, c.Quota)
		res.Topics = append(res.Topics, TopicOutcome{t.Topic, asError(err, ErrUnknownServerError)})
	}
	d.dryRun = c.ValidateOnly
	return res, nil
}

func (d *decider) checkAddedPartitions(requests []NewPartitions) error {
	total := 0
	for _, request := range requests {
		if t := d.Image.Topic(request.Topic); t != nil {
			total += max(0, int(request.Count)-t.NumPartitions())
		}
	}
	if total > MaxNewPartitions {
		return reject(ErrPolicyViolation, "Excessively large number of additional partitions per request.")
	}
	return nil
}

func (d *decider) createPartitions(request NewPartitions, quota MutationQuota) error {
	t := d.Image.Topic(request.Topic)
	if t == nil {
		return &Error{Reason: ErrUnknownTopic}
	}
	current := int32(t.NumPartitions())
	switch {
	case request.Count == current:
		return reject(ErrInvalidPartitions, "Topic already has %d partition(s).", current)
	case request.Count < current:
		return reject(ErrInvalidPartitions, "The topic %s currently has %d partition(s); %d would not be an increase.",
			request.Topic, current, request.Count)
	case request.Assignments != nil && len(request.Assignments) != int(request.Count-current):
		return reject(ErrInvalidReplicaAssignment, "Attempted to add %d additional partition(s), but only %d "+
			"assignment(s) were specified.", request.Count-current, len(request.Assignments))
	}
	if err := quota.charge(int(request.Count - current)); err != nil {
		return err
	}
	factor := replicationFactor(t)
	if factor == 0 {
		return reject(ErrUnknownServerError, "Invalid state: topic %s appears to have no partitions.", request.Topic)
	}
	partitions, err := d.morePartitions(request, current, factor)
	if err != nil {
		return err
	}
	for i, p := range partitions {
		d.records = append(d.records, p.Record(t.ID, current+int32(i), d.level))
	}
	return nil
}

// replicationFactor returns the replica count of the topic's first partition, or 0 if it has no partitions.
func replicationFactor(t *metadata.Topic) int {
	for _, p := range t.Partitions() {
		return len(p.Replicas)
	}
	return 0
}

func (d *decider) morePartitions(request NewPartitions, first int32, factor int) ([]*metadata.Partition, error) {
	if request.Assignments == nil {
		partitions, err := d.place(int(request.Count-first), factor)
		if err != nil {
			return nil, reject(ErrInvalidReplicationFactor, "%s", err.Error())
		}
		return partitions, nil
	}
	partitions := make([]*metadata.Partition, 0, len(request.Assignments))
	for i, brokers := range request.Assignments {
		p, err := d.assigned(Assignment{first + int32(i), brokers}, factor)
		if err != nil {
			return nil, err
		}
		partitions = append(partitions, p)
	}
	return partitions, nil
}

// newPartitions returns the partitions of a new topic, at least one.
func (d *decider) newPartitions(t NewTopic) ([]*metadata.Partition, error) {
	switch {
	case len(t.Assignments) > 0:
		return d.assignedPartitions(t)
	case t.ReplicationFactor < -1 || t.ReplicationFactor == 0:
		return nil, reject(ErrInvalidReplicationFactor,
			"Replication factor must be larger than 0, or -1 to use the default value.")
	case t.Partitions < -1 || t.Partitions == 0:
		return nil, reject(ErrInvalidPartitions, "Number of partitions was set to an invalid non-positive value.")
	}
	partitions := t.Partitions
	factor := t.ReplicationFactor
	if partitions == -1 {
		partitions = d.DefaultPartitions
	}
	if factor == -1 {
		factor = d.defaultReplicationFactor()
	}
	placed, err := d.place(int(partitions), int(factor))
	if err == nil {
		return placed, nil
	}
	reason := err.Error()
	if t.ReplicationFactor == -1 && d.FollowsOffsetsTopic && factor > 1 {
		reason += " Start more brokers, request a lower replication factor, or set " + config.ReplicationFactorKey +
			" on the controllers."
	}
	return nil, reject(ErrInvalidReplicationFactor, "Unable to replicate the partition %d time(s): %s", factor, reason)
}

// defaultReplicationFactor prefers the actual replicas of the offsets topic to the config for them, which a dedicated
// controller may not share with the brokers.
func (d *decider) defaultReplicationFactor() int16 {
	offsets := d.Image.Topic(kafka.OffsetsTopic)
	if !d.FollowsOffsetsTopic || offsets == nil {
		return d.DefaultReplicationFactor
	}
	factor, _ := config.ReplicationDefaults(replicationFactor(offsets))
	return factor
}

// assignedPartitions builds a topic's partitions from a manual replica assignment.
func (d *decider) assignedPartitions(t NewTopic) ([]*metadata.Partition, error) {
	switch {
	case t.ReplicationFactor != -1:
		return nil, reject(ErrInvalidRequest,
			"A manual partition assignment was specified, but replication factor was not set to -1.")
	case t.Partitions != -1:
		return nil, reject(ErrInvalidRequest,
			"A manual partition assignment was specified, but numPartitions was not set to -1.")
	}
	byID := map[int32]*metadata.Partition{}
	factor := 0 // the first partition may have any number of replicas, and the others must match it
	for _, a := range t.Assignments {
		if byID[a.Partition] != nil {
			return nil, reject(ErrInvalidReplicaAssignment,
				"Found multiple manual partition assignments for partition %d", a.Partition)
		}
		p, err := d.assigned(a, factor)
		if err != nil {
			return nil, err
		}
		byID[a.Partition] = p
		factor = len(a.Brokers)
	}
	partitions := make([]*metadata.Partition, len(byID))
	for i := range partitions {
		if partitions[i] = byID[int32(i)]; partitions[i] == nil {
			return nil, reject(ErrInvalidReplicaAssignment, "partitions should be a consecutive 0-based integer sequence")
		}
	}
	return partitions, nil
}

// assigned validates a manual assignment and builds its partition. factor is the required replication factor, or 0 for
// any.
func (d *decider) assigned(a Assignment, factor int) (*metadata.Partition, error) {
	if err := d.checkReplicas(a.Brokers, factor); err != nil {
		return nil, err
	}
	p := d.newPartition(a.Brokers)
	if len(p.ISR) == 0 {
		return nil, reject(ErrInvalidReplicaAssignment, "All brokers specified in the manual partition assignment for "+
			"partition %d are fenced or in controlled shutdown.", a.Partition)
	}
	return p, nil
}

// checkReplicas checks a partition's new replicas. factor is the required count, or 0 for any.
//
// Unlike in Kafka 4.3.2, a broker whose directories are all cordoned is accepted. The memberships "standby" and
// "chosen" get their replicas that way, and a reassignment must be able to keep a replica that is already there.
func (d *decider) checkReplicas(brokers []int32, factor int) error {
	if len(brokers) == 0 {
		return reject(ErrInvalidReplicaAssignment, "The manual partition assignment includes an empty replica list.")
	}
	sorted := slices.Sorted(slices.Values(brokers))
	for i, b := range sorted {
		if d.Image.Broker(b) == nil {
			return reject(ErrInvalidReplicaAssignment,
				"The manual partition assignment includes broker %d, but no such broker is registered.", b)
		}
		if i > 0 && sorted[i-1] == b {
			return reject(ErrInvalidReplicaAssignment,
				"The manual partition assignment includes the broker %d more than once.", b)
		}
	}
	if factor > 0 && len(sorted) != factor {
		return reject(ErrInvalidReplicaAssignment, "The manual partition assignment includes a partition with %d "+
			"replica(s), but this is not consistent with previous partitions, which have %d replica(s).",
			len(sorted), factor)
	}
	return nil
}

// newPartition returns a partition whose ISR holds its active replicas. The ISR may be empty.
func (d *decider) newPartition(replicas []int32) *metadata.Partition {
	p := &metadata.Partition{Replicas: replicas, Leader: metadata.NoLeader}
	for _, b := range replicas {
		p.Directories = append(p.Directories, d.defaultDirectory(b))
		if d.isActive(b) {
			p.ISR = append(p.ISR, b)
		}
	}
	if len(p.ISR) > 0 {
		p.Leader = p.ISR[0]
	}
	return p
}

// defaultDirectory returns the log directory for a new replica. If the broker has several, the choice is left to the
// broker.
func (d *decider) defaultDirectory(broker int32) kafka.UUID {
	b := d.Image.Broker(broker)
	switch {
	case b == nil:
		return kafka.DirUnassigned
	case len(b.LogDirs) == 0:
		return kafka.ZeroUUID
	case len(b.LogDirs) == 1:
		return b.LogDirs[0]
	default:
		return kafka.DirUnassigned
	}
}
