package backuprun

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/backup"
	"tidemark/internal/storage/tier"
)

// This file decides which partitions a pass has, while topics are created and deleted.

// If a topic is omitted from a point, its committed offsets and its part of each transaction are omitted too. No point
// is added while a partition of __transaction_state is offline, or while a running broker is unreachable.

// wants excludes the metadata of tiered storage, because remote records are copied like local ones.
func (r *run) wants(topic string) bool {
	return topic != tier.MetadataTopic && topic != kafka.MetadataTopic && (kafka.IsInternalTopic(topic) || r.Wanted(topic))
}

// isMissing reports whether a partition belongs in the backup, but is not open.
func (p *pass) isMissing(tp kafka.TopicPartition) bool {
	if tp.Topic == kafka.TransactionsTopic {
		return int(tp.Partition) >= len(p.coordinators)
	}
	t := p.topics[tp.Topic]
	return p.wants(tp.Topic) && (t == nil || tp.Partition >= t.opened)
}

// open adds the partitions that are not open yet.
func (p *pass) open() error {
	c, err := p.connect()
	if err != nil {
		return err
	}
	if err := p.openBackup(c.ID()); err != nil {
		return err
	}
	var added []*topic
	names := slices.DeleteFunc(c.Partitions(), func(tp kafka.TopicPartition) bool { return !p.isMissing(tp) })
	for i, source := range c.Open(names) {
		tp := names[i]
		if tp.Topic == kafka.TransactionsTopic {
			p.coordinators = append(p.coordinators, &coordinator{sourceLog: newSourceLog(tp, source)})
			continue
		}
		t := p.topics[tp.Topic]
		if t == nil {
			t = &topic{Topic: backup.Topic{Name: tp.Topic, ID: source.Info().TopicID, HistoryChecked: true}}
			p.topics[tp.Topic] = t
			added = append(added, t)
		}
		if tp.Partition != t.opened || source.Info().TopicID != t.ID {
			return errTopicsChanged
		}
		t.opened++
		p.partitions = append(p.partitions, p.newPartition(t, newSourceLog(tp, source)))
	}
	return p.admin.describeTopics(added)
}

func (p *pass) unmatched(patterns []string) []string {
	names := slices.Collect(maps.Keys(p.topics))
	return slices.DeleteFunc(slices.Clone(patterns), func(pattern string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return kafka.MatchesTopic(name, pattern) })
	})
}

// checkPatterns accepts --topic if it selects anything. The deletion of one topic must not stop the other backups.
func (p *pass) checkPatterns() error {
	if unmatched := p.unmatched(p.CopyAgain); len(unmatched) > 0 {
		return errors.New("no selected topic matches --copy-again " + strings.Join(unmatched, ","))
	}
	unmatched := p.unmatched(p.Patterns)
	what := "no topic that this user may read matches --topic " + strings.Join(unmatched, ",")
	switch len(unmatched) {
	case 0:
	case len(p.Patterns):
		return errors.New(what)
	default:
		p.omit("topic", what)
	}
	return nil
}

// addNewPartitions adds those that were created during the sampling. Any that are created from now on are newer than
// the cut, so a cluster that keeps creating topics still gets a restore point.
func (p *pass) addNewPartitions(state clusterState) error {
	old, coordinators := len(p.partitions), len(p.coordinators)
	if err := p.open(); err != nil {
		return err
	}
	if len(p.coordinators) > coordinators || state.hasPartition(p.isMissing) {
		return errTopicsChanged
	}
	for _, added := range p.partitions[old:] {
		added.prepare()
		if added.next > 0 {
			return errTopicsChanged // its start offset or its markers at the time of the cut are unknown
		}
		added.history.Observations[0].Offset, added.firstEnd = 0, 0
	}
	if err := p.sampler.observe(p, p.partitions[old:]); err != nil {
		return err
	}
	_, err := p.checkLeaders()
	return err
}

func (p *pass) dropDeleted(state clusterState) {
	p.partitions = slices.DeleteFunc(p.partitions, func(part *partition) bool {
		if state.topicOf(part.sourceLog) != nil {
			return false
		}
		p.deleted = append(p.deleted, part)
		delete(p.topics, part.name.Topic)
		return true
	})
}

// omitDeleted names the topics that may have had records at the instant. Another pass is better, but may never succeed
// in a cluster that keeps deleting topics.
func (p *pass) omitDeleted(instant int) error {
	var names []string
	for _, part := range p.deleted {
		if (part.sampleErr == nil || part.failedAfter >= instant) && !slices.Contains(names, part.name.Topic) {
			names = append(names, part.name.Topic)
			p.omit("topic", "topic "+part.name.Topic+" was deleted during the backup")
		}
	}
	if len(names) > 0 && p.number <= usualPasses && !p.isLast() {
		return errTopicsChanged
	}
	return nil
}
