package why

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/observe/survey"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
	"tidemark/internal/serve/incident"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/selfheal"
	"tidemark/internal/storage/logdir"
	"tidemark/record"
	"tidemark/vfs"
)

// minSampleBytes is the minimum read from each partition, even if the read budget is spent. It must exceed
// longScanBytes.
const minSampleBytes = 2 * longScanBytes

// gatherer collects facts, using the steps common to running brokers and directories. Groups are gathered before
// partitions, so that a committed offset is never newer than the log end offset it is compared with.
type gatherer struct {
	clusterState
	// q decides which logs are read and what the summary covers. The rules cannot see it.
	q              Question
	selectedGroups []group.Status
	groupTopics    map[string]bool // topics that the selected group reads

	fs      vfs.FS
	memory  record.Memory
	summary Summary

	nearestGroup string                        // a hint if the group in the question is unknown
	storedTopics []string                      // of all local partitions, whether or not the question selects them
	cleaned      map[string]checkpoint.Offsets // by log directory
	inUse        map[string]bool               // by log directory
}

// unreadPartition is a partition that has not been read yet.
type unreadPartition struct {
	target.Target
	known partition      // facts available without reading the log
	log   *commitlog.Log // set only on a running broker
	bytes int64
	// findMissing is set only without a running broker.
	findMissing func(target.Target) []selfheal.OffsetSpan
}

func newGatherer(fsys vfs.FS, q Question, now time.Time) *gatherer {
	return &gatherer{q: q, fs: fsys, cleaned: map[string]checkpoint.Offsets{}, inUse: map[string]bool{},
		clusterState: clusterState{
			nowMs: now.UnixMilli(), minDurationMs: cmp.Or(q.MinDuration, DefaultMinDuration).Milliseconds(),
			image: metadata.NewImage(), byName: map[kafka.TopicPartition]*partition{}, topics: map[string][]*partition{},
			txns: map[int64]transaction{},
		}}
}

// noteUnexamined records something that should have been examined but could not be.
func (g *gatherer) noteUnexamined(format string, args ...any) {
	g.summary.Gaps = append(g.summary.Gaps, printableLine(format, args...))
}

func (g *gatherer) addLimitation(text string) { g.summary.Limits = append(g.summary.Limits, text) }

func topicsOf(s *group.Status) map[string]bool {
	topics := map[string]bool{}
	for _, topic := range s.Subscribed {
		topics[topic] = true
	}
	for _, c := range s.Offsets {
		topics[c.Topic] = true
	}
	for _, p := range s.Pending {
		topics[p.Topic] = true
	}
	for _, r := range s.Removals {
		topics[r.Topic] = true
	}
	for _, m := range s.Members {
		for _, t := range m.Assigned {
			topics[t.Topic] = true
		}
	}
	return topics
}

// selectGroups sorts the groups, and finds those that the summary covers.
func (g *gatherer) selectGroups() {
	if g.q.Group != "" {
		var ids []string
		for i := range g.groups {
			ids = append(ids, g.groups[i].ID)
		}
		g.nearestGroup = didYouMean(g.q.Group, ids)
	}
	slices.SortFunc(g.groups, func(a, b group.Status) int { return cmp.Compare(a.ID, b.ID) })
	g.selectedGroups = slices.DeleteFunc(slices.Clone(g.groups), func(s group.Status) bool {
		reads := len(g.q.Topics) == 0
		for topic := range topicsOf(&s) {
			reads = reads || g.q.Matches(topic)
		}
		selected := s.ID == g.q.Group || g.q.Group == "" && reads
		return !selected
	})
	if g.q.Group != "" && len(g.selectedGroups) > 0 {
		g.groupTopics = topicsOf(&g.selectedGroups[0])
		if g.selectedGroups[0].Kind == group.ShareType && g.survey == nil {
			g.addLimitation("Not checked: the progress of a share group. kafka-share-groups --describe shows it.")
		}
	}
}

func (g *gatherer) selectsTopic(topic string) bool {
	return g.q.Matches(topic) && (g.q.Group == "" || len(g.q.Topics) > 0 || g.groupTopics[topic])
}

// needsLog reports whether the selection includes a partition, or may depend on it as a coordinator's state.
func (g *gatherer) needsLog(topic string, partition int32) bool {
	if topic == kafka.OffsetsTopic && g.q.Group != "" && !g.selectsTopic(topic) {
		own := survey.OffsetsPartition(g.image, g.q.Group)
		return own < 0 || own == partition
	}
	return g.selectsTopic(topic) || kafka.IsInternalTopic(topic)
}

func (g *gatherer) noteOffline(topic string, partition int32, reason, advice string) {
	g.offline = append(g.offline, unavailablePartition{topic, partition, reason, advice})
}

// positions returns the current offsets of the selected groups. A member without a committed offset is at 0.
func (g *gatherer) positions() map[kafka.TopicPartition][]int64 {
	all := map[kafka.TopicPartition][]int64{}
	add := func(topic string, partition int32, offset int64) {
		tp := kafka.TopicPartition{Topic: topic, Partition: partition}
		all[tp] = append(all[tp], offset)
	}
	for _, s := range g.selectedGroups {
		for _, c := range s.Offsets {
			add(c.Topic, c.Partition, c.Offset)
		}
		for _, m := range s.Members {
			for _, t := range m.Assigned {
				for _, partition := range t.Partitions {
					if _, ok := s.Offset(t.Topic, partition); !ok {
						add(t.Topic, partition, 0)
					}
				}
			}
		}
	}
	for _, in := range g.incidents {
		if in.Kind == incident.Oversized || in.Kind == incident.Truncated {
			add(in.Resource.Name, in.Partition, in.Offset)
		}
	}
	return all
}

func (g *gatherer) sizeOf(c *unreadPartition) int64 {
	if c.log == nil {
		return target.SizeBytes(g.fs, []target.Target{c.Target})
	}
	bytes, _ := c.log.SizeBytes() // reading the partition reports the error
	return bytes
}

// readPartitions divides a budget of bytes among the partitions. Small partitions are read first, so that large ones
// get the unused budget. The done callback receives the size of each partition.
func (g *gatherer) readPartitions(ctx context.Context, all []unreadPartition,
	positions map[kafka.TopicPartition][]int64, budget int64, done func(int64),
) {
	for _, c := range all {
		g.storedTopics = append(g.storedTopics, c.Topic)
	}
	all = slices.DeleteFunc(all, func(c unreadPartition) bool { return !g.needsLog(c.Topic, c.Partition) })
	var selectedLeft int64 // the selected partitions that are still to be read
	for i := range all {
		all[i].bytes = g.sizeOf(&all[i])
		if g.selectsTopic(all[i].Topic) {
			selectedLeft++
		}
	}
	slices.SortFunc(all, func(a, b unreadPartition) int { return cmp.Compare(a.bytes, b.bytes) })
	for i, c := range all {
		tp := kafka.TopicPartition{Topic: c.Topic, Partition: c.Partition}
		sampleBytes := int64(minSampleBytes)
		if g.selectsTopic(c.Topic) {
			sampleBytes = max(sampleBytes, (budget-g.summary.BytesRead)/selectedLeft)
			selectedLeft--
		}
		var missing []selfheal.OffsetSpan
		if c.findMissing != nil {
			missing = c.findMissing(c.Target)
		}
		profile, err := inspect.ReadProfile(ctx, g.fs, c.Target, inspect.ProfileOptions{
			Config: c.known.config, Log: c.log, Memory: g.memory, InUse: g.inUse[c.LogDir], NowMs: g.nowMs,
			WrittenMs: g.runningMs, Offsets: positions[tp], Missing: missing,
			SampleBytes: sampleBytes})
		switch {
		case ctx.Err() != nil:
			g.noteUnexamined("timed out with %s left; narrow the check with --topic or --group",
				numFmt.Count(int64(len(all)-i), "partition"))
			return
		case errors.Is(err, commitlog.ErrClosed): // the partition was deleted concurrently
		case err != nil:
			g.noteUnexamined("%s cannot be read: %v", c.Name(), err)
		default:
			p := &c.known
			p.TopicPartition, p.Profile, p.dir = tp, profile, c.Dir
			p.replicated = g.isReplicated(tp)
			if c.OnlyInBucket() {
				p.OpenTxn = nil // its marker may not have been uploaded yet
			}
			if topic := g.image.Topic(c.Topic); topic != nil && g.inUse[c.LogDir] {
				p.state = topic.Partition(c.Partition)
			}
			p.cleanedTo = -1
			if g.cleaned[c.LogDir] != nil {
				p.cleanedTo = g.cleaned[c.LogDir][tp]
			}
			sampled := p.Keys.Bytes
			for _, s := range p.Samples {
				sampled += s.Bytes
			}
			if g.selectsTopic(c.Topic) {
				g.summary.BytesRead += min(sampled, p.SizeBytes) // the samples of a small log overlap
				g.summary.Bytes += p.SizeBytes
			}
			g.addPartition(p)
			done(p.SizeBytes)
		}
	}
}

func (g *gatherer) isReplicated(tp kafka.TopicPartition) bool {
	state := g.stateOf(tp)
	return state != nil && len(state.Replicas) > 1
}

func (g *gatherer) addPartition(p *partition) {
	tp := p.TopicPartition
	p.tiered = survey.IsTiered(g.image, p.Topic)
	g.partitions = append(g.partitions, p)
	g.topics[p.Topic] = append(g.topics[p.Topic], p)
	g.byName[tp] = p
	if g.selectsTopic(p.Topic) {
		g.bytes += p.SizeBytes
	}
}

// readLogDir reads the cleaner's checkpoint and measures the leftover directories.
func (g *gatherer) readLogDir(dir string, inUse bool) {
	g.inUse[dir] = inUse
	g.logDirs = append(g.logDirs, dir)
	cleaned, err := checkpoint.ReadOffsets(g.fs, filepath.Join(dir, checkpoint.CleanerOffsetFile))
	if err != nil {
		g.noteUnexamined("the progress of compaction is unknown: %v", err)
	} else if !g.readOnly {
		g.cleaned[dir] = checkpoint.Offsets{}
		maps.Copy(g.cleaned[dir], cleaned)
	}
	entries, err := g.fs.ReadDir(dir)
	if err != nil {
		g.noteUnexamined("%v", err)
	}
	for _, e := range entries {
		folder, ok := layout.ParsePartitionDir(e.Name())
		if !ok || folder.State != layout.Deleted && folder.State != layout.Stray || !g.selectsTopic(folder.Topic) {
			continue
		}
		path := filepath.Join(dir, e.Name())
		if info, err := g.fs.Stat(path); err == nil {
			id, _ := checkpoint.ReadPartitionMetadata(g.fs, filepath.Join(path, layout.PartitionMetadataFile))
			g.leftovers = append(g.leftovers, leftoverDir{layout.Location{PartitionDir: folder, Path: path},
				inspect.TreeBytes(g.fs, path), logdir.RenamedAt(path, info).UnixMilli(), inUse, id, 0})
		}
	}
}

func (g *gatherer) openProducers() (ids []int64) {
	for _, p := range g.partitions {
		if p.OpenTxn != nil {
			ids = append(ids, p.OpenTxn.ProducerID)
		}
	}
	for i := range g.groups {
		for _, p := range g.groups[i].Pending {
			ids = append(ids, p.ProducerID)
		}
	}
	slices.Sort(ids) // txn.Filter requires it
	return slices.Compact(ids)
}

func (g *gatherer) buildReport() *Report {
	slices.SortFunc(g.partitions, func(a, b *partition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	r := &Report{Summary: g.summary}
	for _, p := range g.partitions {
		if g.selectsTopic(p.Topic) {
			r.Partitions++
		}
	}
	r.Type = "summary"
	if g.survey != nil && r.Partitions == 0 {
		for tp := range g.survey.Partitions {
			if g.selectsTopic(tp.Topic) {
				r.Partitions++
			}
		}
	}
	r.Quorum = g.describeQuorum(g.q)
	if g.q.Area == Controllers && g.quorum == nil {
		r.Limits = append(r.Limits, "Only a running controller of a cluster knows the state of the quorum.")
	}
	for _, s := range g.selectedGroups {
		if s.State != group.Dead.String() {
			r.Groups++
		}
	}
	r.Findings, r.HiddenCauses = diagnose(&g.clusterState, g.q)
	r.HiddenErrors = len(r.HiddenCauses)
	if g.survey != nil && !g.readOnly {
		total, down := g.survey.CountBrokers()
		r.Brokers = BrokerCount{Up: total - len(down), Total: total}
	}
	g.listUnexamined(r)
	r.States = g.states(g.q)
	return r
}
