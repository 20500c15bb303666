package lifecycle

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"tidemark/internal/broker/settings"
	"tidemark/internal/cluster/metadata/controller"
	"tidemark/internal/human"
	"tidemark/internal/human/shell"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/logdir"
)

// The controller assumes that a log directory with an unchanged id has lost no data. If it elected a replica that has
// lost records (a "lost log"), the other replicas would truncate their logs to match. So a directory with such a
// replica gets a new id, and the replica is assigned to kafka.DirLost until it is back in sync. That assignment
// survives a restart, after which the recreated log would be indistinguishable from an intact one. Such a replica
// can still win an unclean recovery, which compares the logs.

// A log is lost if it is missing, has a hole, is shorter than the broker's checkpoints say, or was restored from a copy
// that is older than the broker's last run. After a crash, holes that log repair made do not count.

// ownReplica is a replica on this broker, as an image shows it.
type ownReplica struct {
	*metadata.Partition
	id        kafka.TopicIDPartition
	name      kafka.TopicPartition
	directory kafka.UUID
}

func replicaOn(node int32, topic *metadata.Topic, id int32, p *metadata.Partition) (r ownReplica, here bool) {
	r = ownReplica{Partition: p, id: kafka.TopicIDPartition{TopicID: topic.ID, Partition: id},
		name: kafka.TopicPartition{Topic: topic.Name, Partition: id}}
	r.directory, here = p.Directory(node)
	return r, here
}

func (m *Manager) ownReplicas(image *metadata.Image) iter.Seq[ownReplica] {
	node := m.config().NodeID
	return func(yield func(ownReplica) bool) {
		for topic := range image.Topics() {
			for id, p := range topic.Partitions() {
				if r, here := replicaOn(node, topic, id, p); here && !yield(r) {
					return
				}
			}
		}
	}
}

func (r ownReplica) assignedTo(directory kafka.UUID) controller.DirectoryAssignment {
	return controller.DirectoryAssignment{Directory: directory, TopicID: r.id.TopicID, Partition: r.id.Partition}
}

// findLostLogs checks every replica that the controller could elect, and gives the directory of each lost log a new id.
// A newly found loss also clears the previous broker epoch, so that the controller treats the shutdown as unclean. The
// returned function logs the results.
func (m *Manager) findLostLogs() (announce func(), err error) {
	image := m.observer.Image()
	if m.inventory, err = m.dirs.Inventory(); err != nil {
		return nil, err
	}
	m.previousEpoch = m.inventory.PreviousEpoch()
	var accepted []string
	var listed []ownReplica
	ineligible, fresh := m.ineligibleReplicas(image)
	m.inventory.DropStaleEntries(fresh)
	for r := range ineligible {
		if r.directory != kafka.DirLost {
			m.previousEpoch = checkpoint.UnknownBrokerEpoch
		}
		if err := m.dirs.RenewID(r.directory); err != nil {
			return nil, err
		}
		if m.o.AcceptLostLogs && !m.hasOtherReplica(image, r) {
			m.lost.accept(r.id)
			accepted = append(accepted, r.name.String())
			continue
		}
		m.lost.add(r.id)
		if m.lost.count() <= human.MaxListed {
			listed = append(listed, r)
		}
	}
	return func() { m.announceLost(listed, ineligible, accepted) }, nil
}

func (m *Manager) announceLost(listed []ownReplica, causes map[ownReplica]string, accepted []string) {
	for _, r := range listed {
		m.o.Log.Error("a log has lost records, so this broker leads it only if no other replica has a longer log",
			"partition", r.name.String(), "cause", causes[r], "next", adviceOnLost(r))
	}
	if more := m.lost.count() - human.MaxListed; more > 0 {
		m.o.Log.Error("more logs have lost records", "partitions", more)
	}
	if accepted != nil {
		m.o.Log.Warn("accepting the loss of records: these replicas may become leaders despite the loss",
			"partitions", human.List(accepted))
	}
}

// ineligibleReplicas returns the replicas that must not become leader, each with the reason. The second result lists
// new replicas, whose logs are missing only because they were never created.
func (m *Manager) ineligibleReplicas(image *metadata.Image) (lost map[ownReplica]string, fresh []kafka.TopicPartition) {
	node := m.config().NodeID
	lost = map[ownReplica]string{}
	last := image.Broker(node)
	online := m.o.Dirs.OnlineIDs()
	var replicas []ownReplica
	var expected []logdir.ExpectedLog
	for r := range m.ownReplicas(image) {
		if r.directory == kafka.DirLost {
			lost[r] = "it was found incomplete at an earlier startup"
			continue
		}
		// An unclean election may pick any replica, so an empty one on a new disk could win over a complete one.
		diskIsGone := !r.directory.Reserved() && !slices.Contains(online, r.directory)
		if !diskIsGone && !slices.Contains(slices.Concat(r.ISR, r.ELR, r.LastKnownELR), node) {
			continue
		}
		e := logdir.ExpectedLog{Partition: r.name, TopicID: r.id.TopicID, BrokerEpoch: checkpoint.UnknownBrokerEpoch,
			Sole: len(r.Replicas) == 1, Tiered: settings.MayHaveBeenTiered(image, r.name.Topic)}
		if !r.directory.Reserved() {
			e.Directory = r.directory
		}
		if !e.Sole && last != nil && last.HasLogDir(r.directory) { // a sole replica may come from a backup
			e.BrokerEpoch = last.Epoch
		}
		replicas = append(replicas, r)
		expected = append(expected, e)
	}
	for i, err := range m.inventory.CheckAll(expected) {
		switch r := replicas[i]; {
		case err == nil:
		case m.neverHadLog(r, last):
			fresh = append(fresh, r.name)
		default:
			lost[r] = err.Error()
		}
	}
	return lost, fresh
}

// neverHadLog reports whether the replica's log was never created on this broker. That can happen because the
// controller keeps placing new partitions on a crashed broker until its session expires. last is the broker's latest
// registration, or nil.
func (m *Manager) neverHadLog(r ownReplica, last *metadata.Broker) bool {
	if !m.leftByLastRun(last) {
		return false
	}
	if !r.directory.Reserved() && !slices.Equal(last.LogDirs, []kafka.UUID{r.directory}) {
		return false // with several directories, the broker made this assignment, so it had the log
	}
	var seenID kafka.UUID
	if seen := m.lastSeen.Topic(r.name.Topic); seen != nil {
		seenID = seen.ID
	}
	return !m.inventory.HadLog(r.name, r.id.TopicID, seenID)
}

// leftByLastRun reports whether the metadata log and the checkpoints of all log directories were written under the
// given registration. If not, the absence of a partition from them proves nothing.
func (m *Manager) leftByLastRun(last *metadata.Broker) bool {
	seen := m.lastSeen.Broker(m.config().NodeID)
	if last == nil || seen == nil || seen.Epoch != last.Epoch || len(last.LogDirs) == 0 {
		return false
	}
	return !slices.ContainsFunc(last.LogDirs, func(id kafka.UUID) bool {
		return !m.inventory.Covers(id, last.Epoch)
	})
}

// hasOtherReplica reports whether another broker, even a stopped one, has the partition in an online log directory.
func (m *Manager) hasOtherReplica(image *metadata.Image, r ownReplica) bool {
	return slices.ContainsFunc(r.Replicas, func(id int32) bool {
		other := image.Broker(id)
		directory, _ := r.Directory(id)
		return id != m.config().NodeID && other != nil && other.HasLogDir(directory)
	})
}

func adviceOnLost(r ownReplica) string {
	if len(r.Replicas) == 1 {
		return "there is no other replica: restore the partition directory if you can, and start once with --accept-lost-logs"
	}
	return fmt.Sprintf("the log is fetched again; if the partition stays without a leader although all its brokers run, "+
		"an unclean election gives it one, but may lose records: %s",
		shell.Tidemark("kafka-leader-election --bootstrap-server HOST:PORT --election-type unclean").
			Flag("--topic", r.name.Topic).Flag("--partition", r.name.Partition))
}

// reportLostLogs records the lost logs in the metadata. It must run before the logs are loaded, after which the loss
// can no longer be detected. It returns once the image includes the new registration.
func (m *Manager) reportLostLogs(ctx context.Context) error {
	err := m.sendAssignments(ctx, func() (all []controller.DirectoryAssignment) {
		for r := range m.ownReplicas(m.observer.Image()) {
			if m.lost.has(r.id) {
				all = append(all, r.assignedTo(kafka.DirLost))
			}
		}
		return all
	})
	if err != nil {
		return err
	}
	m.inventory.UpdateBrokerEpoch(m.epoch)
	m.inventory = nil
	m.lastSeen = nil
	return m.awaitImage(ctx, func(image *metadata.Image) bool {
		self := image.Broker(m.config().NodeID)
		return self != nil && self.Epoch >= m.epoch
	})
}

// stillLost returns the names of the lost logs that are not in sync again.
func (m *Manager) stillLost() (names []string) {
	if m.lost.count() == 0 {
		return nil
	}
	for r := range m.ownReplicas(m.observer.Image()) {
		if r.directory == kafka.DirLost {
			names = append(names, r.name.String())
		}
	}
	return names
}
