package backuprun

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"tidemark/cmd/internal/clusterlog"
	"tidemark/internal/base/parallel"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/backup"
	"tidemark/internal/offline/backup/cut"
	"tidemark/internal/storage/tier"
)

// parallelCopies limits the open logs. Their fetches share requests and a fixed amount of memory.
const parallelCopies = 16

// pass is one attempt to add a restore point.
type pass struct {
	*run
	ctx      context.Context
	number   int
	clusters []*clusterlog.Cluster // a connection knows only the topics that existed when it was made
	admin    admin

	point        *backup.Point
	topics       map[string]*topic
	partitions   []*partition
	deleted      []*partition // removed from partitions, because their topic no longer exists
	coordinators []*coordinator
	sampler      sampler
	failures     failures // other than those of single partitions
}

// runPass copies as much as it can, even if it is clear that there will be no point.
func (r *run) runPass(ctx context.Context, number int) (*backup.Point, error) {
	ctx, cancel := context.WithCancel(ctx)
	p := &pass{run: r, ctx: ctx, number: number, topics: map[string]*topic{}, point: new(backup.Point)}
	defer func() {
		cancel()
		for _, c := range p.clusters {
			c.Close()
		}
	}()
	if err := p.open(); err != nil {
		return nil, err
	}
	p.failures.add(p.checkPatterns())
	p.failures.add(p.admin.checkVisible(p.isMissing))
	p.failures.add(p.describeCluster())
	if err := p.failures.err(); err != nil && !isTemporary(err) {
		return nil, err
	}
	p.failures.add(p.sample())
	p.copyPartitions()
	if err := cmp.Or(ctx.Err(), p.err()); err != nil {
		return nil, err
	}
	if err := p.completePoint(); err != nil {
		return nil, err
	}
	if err := p.writer.Add(p.point); err != nil {
		return nil, err
	}
	return p.point, nil
}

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

func (p *pass) connect() (*clusterlog.Cluster, error) {
	connect := clusterlog.ConnectQuietly
	if p.writer == nil {
		connect = clusterlog.Connect
	}
	ctx, giveUp := context.WithCancel(p.ctx)
	defer time.AfterFunc(p.Timeout, giveUp).Stop()
	c, err := connect(ctx, p.Env, maps.Clone(p.Client))
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", p.Client["bootstrap.servers"], err)
	}
	c.Timeout = min(c.Timeout, p.Timeout)
	p.clusters, p.admin = append(p.clusters, c), admin{p.ctx, c.Client(), c.Timeout}
	return c, nil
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
			t = &topic{Topic: backup.Topic{Name: tp.Topic, ID: source.Info().TopicID}}
			p.topics[tp.Topic], added = t, append(added, t)
		}
		if tp.Partition != t.opened || source.Info().TopicID != t.ID {
			return errTopicsChanged
		}
		t.opened++
		p.partitions = append(p.partitions, p.newPartition(t, newSourceLog(tp, source)))
	}
	return p.admin.describeTopics(added)
}

// checkPatterns fails only if nothing is selected. The deletion of one topic must not stop the backups of the others.
func (p *pass) checkPatterns() error {
	names := slices.Collect(maps.Keys(p.topics))
	unmatched := slices.DeleteFunc(slices.Clone(p.Patterns), func(pattern string) bool {
		return slices.ContainsFunc(names, func(name string) bool {
			matches, _ := path.Match(pattern, name)
			return matches
		})
	})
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

func (p *pass) omit(kind, what string) {
	p.point.Omitted = append(p.point.Omitted, backup.Omission{Kind: kind, What: what})
}

// sample records the history of the cluster, and then confirms that it came from the current leaders of all partitions.
func (p *pass) sample() error {
	if err := p.readOldDecisions(); err != nil {
		return err
	}
	stopFollowing := p.follow()
	err := p.sampler.run(p)
	stopFollowing()
	if err != nil {
		return err
	}
	state, err := p.checkLeaders()
	if err == nil && state.hasPartition(p.isMissing) {
		err = p.addNewPartitions(state)
	}
	if err != nil {
		return err
	}
	return p.readNewDecisions()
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
		if added.prepare(); added.next > 0 {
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

// checkLeaders detects samples from a deposed leader, whose high watermark may be stale.
func (p *pass) checkLeaders() (clusterState, error) {
	state, err := p.admin.clusterState()
	if err != nil {
		return nil, err
	}
	p.dropDeleted(state)
	var changed failures
	for _, c := range p.coordinators {
		changed.addPartition(c.name, state.checkLeader(c.sourceLog))
	}
	for _, part := range p.partitions {
		changed.addPartition(part.name, cmp.Or(part.sampleErr, state.checkLeader(part.sourceLog)))
		part.topic.Replicas = state.topicOf(part.sourceLog).replicas
	}
	return state, changed.err()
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

func (p *pass) copyPartitions() {
	var offsets int64
	_ = parallel.For(parallelCopies, len(p.partitions), func(i int) error {
		p.partitions[i].prepare()
		return p.ctx.Err()
	})
	for _, part := range p.partitions {
		offsets += max(part.highWatermark-part.next, 0)
	}
	progress, end := p.Progress(offsets)
	defer end()
	_ = parallel.For(parallelCopies, len(p.partitions), func(i int) error {
		part := p.partitions[i]
		part.copyUpTo(part.highWatermark, progress)
		part.close()
		return p.ctx.Err()
	})
	for name, t := range p.topics {
		if t.overtaken.Load() {
			p.overtaken[name]++
		}
	}
}

// err returns the reason why the pass cannot have a restore point, or nil.
func (p *pass) err() error {
	if slices.ContainsFunc(p.partitions, func(part *partition) bool { return part.err != nil }) {
		if state, err := p.admin.clusterState(); err == nil {
			p.dropDeleted(state)
		}
	}
	var failed failures
	for _, part := range p.partitions {
		failed.addPartition(part.name, part.err)
	}
	failed.add(p.failures.err())
	for name, t := range p.topics {
		if t.overtaken.Load() {
			failed.add(fmt.Errorf("topic %s: %w", name, errOvertaken))
		}
	}
	return failed.err()
}

func (p *pass) completePoint() error {
	slices.SortFunc(p.partitions, func(a, b *partition) int { return a.name.Compare(b.name) })
	history := cut.History{Samples: p.sampler.samples}
	for _, part := range p.partitions {
		history.Logs = append(history.Logs, &part.history)
	}
	found := history.Find()
	if found == nil {
		p.failedCuts++
		return errNoCut
	}
	for i, part := range p.partitions {
		at := found.Partitions[i]
		stored := &backup.Partition{Start: min(part.start, at.End), End: at.End, PlainEnd: at.End,
			LeaderEpoch: part.source.LeaderEpoch(), Commit: at.Commit}
		if kafka.IsInternalTopic(part.name.Topic) {
			stored.PlainEnd = max(at.Before, stored.Start)
		}
		if part.topic.Partitions = append(part.topic.Partitions, stored); part.name.Partition == 0 {
			p.point.Topics = append(p.point.Topics, &part.topic.Topic)
		}
	}
	p.point.TimeMs, p.point.ClusterID = p.sampler.times[found.Instant].UnixMilli(), p.clusterID
	p.point.TransactionOffsets = p.transactionOffsets
	return p.omitDeleted(found.Instant)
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
	if len(names) > 0 && p.number <= usualPasses {
		return errTopicsChanged
	}
	return nil
}
