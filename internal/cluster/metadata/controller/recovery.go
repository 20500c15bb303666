package controller

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"tidemark/internal/base/lists"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

// Unclean recovery (KIP-966) finds a leader when no member of the ISR or the ELR can be elected. Its state is in the
// metadata and on the brokers' disks, so a new active controller only has to request the logs and wait again.

// BrokerLogs is a broker's description of its logs.
type BrokerLogs struct {
	BrokerEpoch int64
	Logs        map[kafka.TopicIDPartition]*ReplicaLog // nil for a log that was requested but not reported
	ActiveFor   time.Duration                          // how long the controller has seen the broker active
}

// RecoverPartitions elects the most complete log of each leaderless partition, where Kafka would elect a leader or no
// committed record can be lost. Its result is a []Recovery.
type RecoverPartitions struct {
	Brokers map[int32]BrokerLogs
	Waited  map[kafka.TopicPartition]time.Duration // how long each recovery has been Pending
}

// Recovery is the state of one partition's unclean recovery. It is part of the protocol between nodes.
type Recovery struct {
	kafka.TopicPartition
	Logs    []ReplicaLog `json:"Logs"`
	Missing []int32      `json:"Missing"` // replicas that cannot lead now, and may have records that Best lacks
	Best    int32        `json:"Best"`    // the replica that an election would choose now, or NoLeader
	Elected bool         `json:"Elected"`
	Reason  string       `json:"Reason"` // why Best was or was not elected
	Pending bool         `json:"-"`      // the election waits only for the timeout
	Clean   bool         `json:"-"`      // Best has every committed record, so its election is clean
}

// NeedsOperator reports whether a log could be elected, but only on request, because a missing replica may have more.
func (r Recovery) NeedsOperator() bool {
	return !r.Elected && !r.Pending && r.Best != metadata.NoLeader && len(r.Missing) > 0
}

// DescribeLogs lists the replicas' logs for operators.
func (r Recovery) DescribeLogs() string {
	var parts []string
	silent := r.Missing
	for _, l := range r.Logs {
		text := fmt.Sprintf("broker %d ends at offset %d", l.Broker, l.EndOffset)
		if l.LastEpoch() >= 0 {
			text += fmt.Sprintf(" in leader epoch %d", l.LastEpoch())
		}
		if l.Incomplete {
			text += " but has lost records"
		}
		parts = append(parts, text)
		silent = lists.Without(silent, []int32{l.Broker})
	}
	for _, id := range silent {
		parts = append(parts, fmt.Sprintf("broker %d has not reported its log", id))
	}
	return strings.Join(parts, ", ")
}

func (c RecoverPartitions) decide(d *decider) (any, error) {
	d.atomic = false
	var all []Recovery
	for t := range d.Image.Topics() {
		for id, p := range t.Partitions() {
			if !needsRecovery(d.Image, p) {
				continue
			}
			change := d.newElection(t, id, p)
			if d.NoUncleanRecovery { // the partition may have been waiting since before the setting changed
				if len(d.records) < maxElections {
					d.change(change)
				}
				continue
			}
			name := kafka.TopicPartition{Topic: t.Name, Partition: id}
			r := change.compareLogs(c.Brokers, c.Waited[name].Milliseconds() >= d.RecoveryTimeoutMs)
			r.TopicPartition = name
			if r.Elected && len(d.records) >= maxElections {
				r.Elected = false
				r.Pending = true
				r.Reason = "other partitions are elected first"
			}
			if r.Elected {
				change.recoverWith(r.Best)
				r.Best = d.change(change).Leader // a clean election takes precedence
			}
			all = append(all, r)
		}
	}
	return all, nil
}

// LogsToCompare returns, for each active broker, the partitions whose logs [RecoverPartitions] needs.
func LogsToCompare(image *metadata.Image) map[int32][]kafka.TopicIDPartition {
	wanted := map[int32][]kafka.TopicIDPartition{}
	for t := range image.Topics() {
		for id, p := range t.Partitions() {
			if !needsRecovery(image, p) {
				continue
			}
			for _, replica := range p.Replicas {
				if b := image.Broker(replica); b != nil && b.Active() {
					wanted[replica] = append(wanted[replica], kafka.TopicIDPartition{TopicID: t.ID, Partition: id})
				}
			}
		}
	}
	return wanted
}

// comparesLogs reports whether unclean recovery applies to a partition. Otherwise Kafka's rules do.
func (d *decider) comparesLogs(p *metadata.Partition) bool {
	return !d.NoUncleanRecovery && len(d.Voters) > 0 && len(awaitedReplicas(d.Image, p)) > 1 &&
		!hasKafkaReplica(d.Image, p)
}

// needsRecovery reports whether RecoverPartitions handles a partition. Unlike comparesLogs, it accepts a single awaited
// replica if another replica's broker was unregistered, because the partition may have been waiting for that broker.
func needsRecovery(image *metadata.Image, p *metadata.Partition) bool {
	unregistered := func(id int32) bool { return image.Broker(id) == nil }
	return leaderless(p) && !hasKafkaReplica(image, p) &&
		(len(awaitedReplicas(image, p)) > 1 || slices.ContainsFunc(p.Replicas, unregistered))
}

func hasKafkaReplica(image *metadata.Image, p *metadata.Partition) bool {
	return slices.ContainsFunc(p.Replicas, func(id int32) bool {
		b := image.Broker(id)
		return b != nil && !b.IsTidemark()
	})
}

// awaitedReplicas returns the replicas whose logs a recovery waits for. It omits unregistered brokers and replicas that
// are still being added, such as a standby, unless they were among the last in sync.
func awaitedReplicas(image *metadata.Image, p *metadata.Partition) []int32 {
	return slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool {
		return (image.Broker(id) == nil || slices.Contains(p.AddingReplicas, id)) && !slices.Contains(lastInSync(p), id)
	})
}

// lastInSync returns the replicas that received every committed record. The first is the last leader, if the partition
// has lost its leader and that one is known.
func lastInSync(p *metadata.Partition) []int32 { return slices.Concat(p.ISR, p.LastKnownELR, p.ELR) }

// compareLogs chooses a leader from the reported logs, and determines whether to elect it without an operator.
func (c *partitionChange) compareLogs(brokers map[int32]BrokerLogs, timedOut bool) Recovery {
	in := c.recoveryInput(brokers)
	in.timedOut = timedOut
	if eligible := c.cleanLeader(); c.defersToLastLeader(eligible) {
		return in.decideAgainst(c.lastLeader(), eligible)
	}
	return in.decide()
}

// recoveryInput collects what is known about the partition's replicas. It ignores a log that may have changed since it
// was reported, because its broker has restarted or the partition has had a leader.
func (c *partitionChange) recoveryInput(brokers map[int32]BrokerLogs) recoveryInput {
	d := c.d
	p := c.partition
	in := recoveryInput{awaited: awaitedReplicas(d.Image, p), lastInSync: lastInSync(p), elr: p.ELR,
		minISR: d.minISR(c.topic), uncleanAllowed: d.uncleanElectionEnabled(c.topic)}
	for _, id := range p.Replicas {
		if !d.isActive(id) {
			continue
		}
		if c.isAvailable(id) {
			in.electable = append(in.electable, id)
		} else {
			in.offline = append(in.offline, id)
		}
		b := brokers[id]
		reported := b.Logs[kafka.TopicIDPartition{TopicID: c.topic.ID, Partition: c.id}]
		if reported == nil || b.BrokerEpoch != d.Image.Broker(id).Epoch || reported.LeaderEpoch != p.LeaderEpoch {
			in.expectsMore = true
			continue
		}
		in.expectsMore = in.expectsMore || b.ActiveFor.Milliseconds() < d.RecoveryTimeoutMs
		log := *reported
		log.Broker = id
		log.Incomplete = log.Incomplete || !c.isAvailable(id)
		// No checksum covers the leader epoch of a batch, so ignore one that the partition has never had.
		log.Epochs = slices.DeleteFunc(slices.Clone(log.Epochs), func(e EpochStart) bool { return e.Epoch > p.LeaderEpoch })
		in.logs = append(in.logs, log)
	}
	return in
}

// recoverWith ends the wait for the logs in favor of a broker. If its log is marked as lost, the next change would
// depose it again, so its directory becomes unassigned until the broker reports the real one.
func (c *partitionChange) recoverWith(broker int32) {
	p := c.partition
	c.bestLog = &broker
	if _, unclean := c.chooseLeader(); unclean && !c.isAvailable(broker) {
		c.directories = slices.Clone(p.Directories)
		c.directories[slices.Index(p.Replicas, broker)] = kafka.DirUnassigned
	}
}
