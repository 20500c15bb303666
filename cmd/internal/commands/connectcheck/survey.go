package connectcheck

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"tidemark/internal/base/await"
	"tidemark/internal/coordinators/group"
	"tidemark/internal/kafka"
	"tidemark/internal/observe/survey"
)

var errFenced = errors.New("it is fenced")

// survey collects what the user's permissions reveal, in the form in which a node's survey has it.
func (c *checker) survey(ctx context.Context) {
	s, earlier := c.sampleWithRetries(ctx), new(survey.Cluster)
	if c.Watch > 0 && len(s.Groups) > 0 {
		c.Progress(fmt.Sprintf("watching the groups for %v", c.Watch))
		await.Sleep(ctx, c.Watch)
		c.refreshMetadata(ctx)
		earlier, s = s, c.sampleWithRetries(ctx)
		addProgress(s, earlier)
	}
	configs := c.readTopicConfigs(ctx)
	for tp, p := range s.Partitions {
		if config, known := configs[tp.Topic]; known {
			p.MinInSync, p.Retention = int(config.MinInsyncReplicas), survey.RetentionOf(config)
		}
	}
	backlogs := c.measureLags(s)
	ids := slices.Sorted(maps.Keys(c.brokers))
	undated := concurrently(ids, func(id int32) []string { return c.dateBacklogs(ctx, c.brokers[id], backlogs[id]) })
	if topics := slices.Concat(undated...); len(topics) > 0 {
		c.notChecked("the age of some unread records in %s; that needs Read on the topic, and covers only the largest "+
			"lags outside open transactions", listOf(topics))
	}
	for _, dated := range backlogs {
		forgetIdleOffsets(dated, earlier)
	}
	if len(ids) > 0 {
		c.cluster.absent = c.absentInternalTopics(ctx, ids[0])
	}
	c.checkVisibility(ctx, s)
	c.readReassignments(ctx) // late, because a timeout closes the connection
	var err error
	if s.Image, err = c.cluster.image(); err != nil {
		c.incomplete("the partitions were not examined, because the metadata is inconsistent: %v", err)
		return
	}
	c.addNodes(s)
	c.readLogDirs(ctx, s)
	c.findLostRecords(ctx, s)
	c.view.Cluster = s
}

// addNodes adds the brokers of the metadata to a survey, and notes those that could not be queried.
func (c *checker) addNodes(s *survey.Cluster) {
	var unreached []int32
	led := 0
	for b := range s.Image.Brokers() {
		n := survey.Node{ID: b.ID, Broker: b, State: survey.State{Setup: survey.Setup{InternalReplicas: c.cluster.absent}}}
		switch {
		case b.Fenced:
			n.Err = errFenced
		case c.brokers[b.ID] != nil:
		case c.cluster.listed[b.ID] && !c.dialed[b.ID]:
			c.incomplete("broker %d was not examined, because it joined the cluster during the check; run the check again",
				b.ID)
		default:
			unreached = append(unreached, b.ID)
			led += len(c.cluster.led[b.ID])
		}
		s.Nodes = append(s.Nodes, n)
	}
	if len(unreached) > 0 {
		c.notChecked("the offsets and groups on %s, which could not be reached; that affects %s",
			brokerList(unreached), numFmt.Count(int64(led), "partition"))
	}
	c.view.Unreached = len(unreached)
}

// sampleWithRetries repeats a sample with new metadata if a leader or a coordinator has changed. Only the gaps of the
// last attempt are reported.
func (c *checker) sampleWithRetries(ctx context.Context) *survey.Cluster {
	const maxAttempts = 5
	gaps := len(c.view.Gaps)
	for attempt := 1; ; attempt++ {
		c.stale.Store(false)
		s := c.sample(ctx)
		if !c.stale.Load() || attempt == maxAttempts || !await.Sleep(ctx, metadataDelay) {
			return s
		}
		c.view.Gaps = c.view.Gaps[:gaps]
		c.refreshMetadata(ctx)
	}
}

// sample reads the groups after the log start offsets and before the high watermarks. All three advance, so in any
// other order a valid committed offset could seem out of range.
func (c *checker) sample(ctx context.Context) *survey.Cluster {
	ids := slices.Sorted(maps.Keys(c.brokers))
	s := &survey.Cluster{Self: -1, Partitions: map[kafka.TopicPartition]*survey.Partition{}}
	starts := concurrently(ids, func(id int32) startOffsets { return c.readStartOffsets(ctx, id) })
	s.Groups = slices.Concat(concurrently(ids, func(id int32) []survey.Group { return c.readGroups(ctx, id) })...)
	slices.SortFunc(s.Groups, func(a, b survey.Group) int { return cmp.Compare(a.ID, b.ID) })
	s.Groups = slices.CompactFunc(s.Groups, func(a, b survey.Group) bool { return a.ID == b.ID })
	read := func(o startOffsets) []*survey.Partition { return c.readPartitions(ctx, o) }
	for _, led := range concurrently(starts, read) {
		for _, p := range led {
			s.Partitions[p.TopicPartition] = p
		}
	}
	s.AtMs = c.Now().UnixMilli()
	return s
}

// addProgress derives rates, commit times and the duration of states, which no response contains, from two samples.
func addProgress(s, earlier *survey.Cluster) {
	for tp, p := range s.Partitions {
		if before := earlier.Partitions[tp]; before != nil && p.End > before.End {
			p.Rate = 1000 * float64(p.End-before.End) / float64(max(s.AtMs-earlier.AtMs, 1))
		}
	}
	for j := range s.Groups {
		g := &s.Groups[j]
		before := cmp.Or(earlier.Group(g.ID), new(survey.Group))
		datePending(&g.Status, &before.Status, earlier.AtMs)
		if len(g.Members) > 0 && len(before.Members) > 0 && before.State != group.Stable.String() {
			g.SinceMs = earlier.AtMs
		}
		g.AssignedMs = s.AtMs
		if g.State == before.State {
			g.AssignedMs = earlier.AtMs
		}
		for i := range g.Offsets {
			at := &g.Offsets[i]
			old, known := before.Offset(at.Topic, at.Partition)
			if known && old.Offset == at.Offset {
				at.MovedMs = earlier.AtMs
				continue
			}
			at.MovedMs, at.CommitMs = s.AtMs, s.AtMs
			if known && old.Offset < at.Offset && s.AtMs > earlier.AtMs {
				at.Earlier = group.OffsetSample{Offset: old.Offset, AtMs: earlier.AtMs}
			}
		}
	}
}
