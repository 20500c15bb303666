package logcmd

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"tidemark/cmd/internal/cli"
	"tidemark/cmd/internal/client/clusterlog"
	"tidemark/cmd/internal/commands/copytopic"
	"tidemark/internal/human"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
)

// referenceTime gives each relative time a value that does not depend on when it is parsed, or on its spelling.
var referenceTime = time.Date(2001, 1, 17, 23, 59, 30, 0, time.UTC)

func timeAt(text string, zone *time.Location, now time.Time) string {
	ms, err := human.ParseTime(strings.TrimPrefix(text, "time:"), zone, now, func(string) {})
	if err != nil {
		return text
	}
	return itoa(ms)
}

func identityOf(parts ...any) string {
	text, _ := json.Marshal(parts) // they are strings, numbers and lists of those
	return string(text)
}

func sortedSet[T cmp.Ordered](list []T) []T {
	return slices.Compact(slices.Sorted(slices.Values(list)))
}

// filterIdentity must stay the same in later releases, so that they find the checkpoints and records of this one.
func (s *selectionFlags) filterIdentity() string {
	quoted := func(list ...string) string { return fmt.Sprintf("%q", sortedSet(list)) } // JSON would alter invalid UTF-8
	key := ""
	if s.keyEquals != nil {
		key = "text " + quoted(*s.keyEquals)
	} else if s.keyHex != nil {
		key = "hex " + quoted(strings.ToLower(*s.keyHex))
	}
	searchesText := s.keyEquals != nil || len(s.keys)+len(s.greps) > 0
	return identityOf(key, quoted(s.keys...), quoted(s.greps...), quoted(s.headers...), sortedSet(s.producers), s.invert,
		s.isolation, searchesText && s.wanted())
}

// commandIdentity describes the arguments, whatever they select by now.
func (r *replayRun) commandIdentity(args []string) (string, error) {
	zone, err := r.Location()
	if err != nil {
		return "", err
	}
	var sources []string
	if r.readsCluster() {
		source, err := r.connectSource(clusterlog.ConnectQuietly)
		if err != nil {
			return "", err
		}
		defer source.Close()
		sources = append(sources, source.ID())
	}
	for _, arg := range args {
		if path, err := filepath.Abs(arg); err == nil && !strings.Contains(arg, "://") {
			arg = path
		}
		sources = append(sources, arg)
	}
	return identityOf(sortedSet(sources), r.Point, r.history, sortedSet(r.topics), r.parts, r.flags.filterIdentity(),
		spelledBound(r.flags.from, zone, 0), spelledBound(r.flags.to, zone, math.MaxInt64)), nil
}

// spelledBound is the same for all spellings of a bound. The offset open is the same as no bound.
func spelledBound(text string, zone *time.Location, open int64) string {
	const lowestTime = 1e9 // a larger plain number may be a time
	digits, isOffset := strings.CutPrefix(strings.TrimSpace(text), "offset:")
	offset, err := strconv.ParseInt(digits, 10, 64)
	switch word := strings.TrimPrefix(text, "time:"); {
	case text == "":
		offset = open
	case strings.EqualFold(word, inspect.Earliest):
		offset = 0
	case strings.EqualFold(word, inspect.Latest):
		offset = math.MaxInt64
	case err != nil, !isOffset && offset >= lowestTime:
		return timeAt(text, zone, referenceTime)
	}
	return "offset:" + itoa(offset)
}

// boundIdentity is the resolved bound, unless runs that start at almost the same time would disagree about it.
func boundIdentity(text string, zone *time.Location, offset, ms *int64, open int64) any {
	if at := timeAt(text, zone, referenceTime); at != timeAt(text, zone, referenceTime.Add(time.Second)) {
		return at
	}
	return []*int64{cmp.Or(offset, &open), ms}
}

// withoutTarget keeps the target among several topics only if the user has named it.
func (r *replayRun) withoutTarget(all []target.Target) ([]target.Target, error) {
	cluster, id, err := r.writer.FindTarget(r.ctx)
	if err != nil {
		return nil, err
	}
	isTarget := func(t target.Target) bool {
		same := r.readsCluster() && r.live.ID() == cluster || id != kafka.UUID{} && r.topicID(t) == id
		return t.Topic == r.flags.as && same && !t.Named() && !slices.Contains(r.topics, t.Topic)
	}
	if others := slices.DeleteFunc(slices.Clone(all), isTarget); 0 < len(others) && len(others) < len(all) {
		fmt.Fprintf(r.Env.Stderr, "note: topic %s is not read, because it is the target\n", r.flags.as)
		all = others
	}
	dirs := map[string]string{}
	for _, t := range all {
		switch {
		case t.Topic != all[0].Topic && len(r.topics) == 0 && !t.Named():
			return nil, errors.New("the source has several topics: select those to replay with --topic")
		case dirs[t.Name()] != "":
			return nil, fmt.Errorf("%s and %s are the same partition: specify only one of them", dirs[t.Name()], t.Dir)
		}
		dirs[t.Name()] = t.Dir
	}
	if len(all) == 0 {
		return nil, errors.New("the source has no partition to replay")
	}
	return all, nil
}

// topicID returns zero if the id is unknown.
func (r *replayRun) topicID(t target.Target) kafka.UUID {
	if t.Source != nil {
		return t.Source.Info().TopicID
	}
	id, _ := checkpoint.ReadPartitionMetadata(r.FS, filepath.Join(t.Dir, layout.PartitionMetadataFile))
	return id
}

// partitionCount returns the number of partitions of a source's topic. For files without metadata, it is a lower bound.
func (s *selection) partitionCount(partitions []target.Target) (count int32) {
	t := partitions[0]
	for _, p := range partitions {
		count = max(count, p.Partition+1)
	}
	if t.Source != nil {
		for _, tp := range s.live.Partitions() {
			if tp.Topic == t.Topic {
				count = max(count, tp.Partition+1)
			}
		}
		return count
	}
	if t.OnlyInBucket() {
		return max(count, t.Remote.Partitions)
	}
	if t.LogDir != "" {
		if topic := s.settings.ClusterImage(t.LogDir).Topic(t.Topic); topic != nil {
			return max(count, int32(topic.NumPartitions()))
		}
	}
	entries, _ := s.FS.ReadDir(filepath.Dir(t.Dir)) // the selected partitions are a lower bound too
	for _, e := range entries {
		number, found := strings.CutPrefix(e.Name(), t.Topic+"-")
		if n, err := strconv.ParseUint(number, 10, 16); found && err == nil {
			count = max(count, int32(n)+1)
		}
	}
	return count
}

func (s *selection) isCompacted(t target.Target) bool {
	if leader, ok := t.Source.(inspect.Leader); ok {
		compacts, _ := leader.CleanupPolicy()
		return compacts
	}
	return s.configOf(t).CleanupPolicy.Compact()
}

// readableEnd returns the offset at which a search of a partition ends, or 0 if it cannot be read.
func (s *selection) readableEnd(t target.Target) (end int64) {
	if t.Source != nil {
		end = t.Source.Info().ReadableEnd(s.wanted.Committed)
	} else if log, err := target.OpenLog(s.FS, t, s.configOf(t)); err == nil { // the search reports the error
		defer log.Close()
		end = log.EndOffset()
	}
	return min(end, *cmp.Or(s.wanted.ToOffset, &end))
}

// raiseCompactionDelays raises the values to those of a partition's topic.
func (s *selection) raiseCompactionDelays(delays map[string]int64, t target.Target) {
	c := s.configOf(t)
	for key, ms := range map[string]int64{"min.compaction.lag.ms": c.MinCompactionLagMs,
		"max.compaction.lag.ms": c.MaxCompactionLagMs, "delete.retention.ms": c.DeleteRetentionMs} {
		if leader, ok := t.Source.(*clusterlog.Partition); ok {
			if stated, err := strconv.ParseInt(cli.OrNull(leader.TopicConfig(key)), 10, 64); err == nil {
				ms = stated
			}
		}
		delays[key] = max(delays[key], ms)
	}
}

func (r *replayRun) describeSelection(s *selection) copytopic.Selection {
	wanted := s.wanted
	d := copytopic.Selection{FromMs: wanted.FromTime, ToMs: wanted.ToTime, Partitions: map[string]int32{},
		Compacted: true, CompactionDelays: map[string]int64{}, Unreadable: r.hasSkippedRecords, Read: s.readSources}
	var names []string
	for _, partitions := range byTopic(s.targets) {
		d.Partitions[partitions[0].Topic] = s.partitionCount(partitions)
		d.Compacted = d.Compacted && s.isCompacted(partitions[0])
		if d.Compacted {
			s.raiseCompactionDelays(d.CompactionDelays, partitions[0])
		}
		for _, t := range partitions {
			id := r.topicID(t).String()
			d.Sources = append(d.Sources,
				copytopic.ReplaySource{Topic: t.Topic, Partition: t.Partition, TopicID: id, End: s.readableEnd(t)})
			name := t.Name()
			if len(partitions) == int(d.Partitions[t.Topic]) { // a whole topic stays the same if it gets more partitions
				name = t.Topic
			}
			names = append(names, name+" "+id)
		}
	}
	d.Identity = identityOf(sortedSet(names), s.flags.filterIdentity(),
		boundIdentity(s.flags.from, s.zone, wanted.FromOffset, wanted.FromTime, 0),
		boundIdentity(s.flags.to, s.zone, wanted.ToOffset, wanted.ToTime, math.MaxInt64))
	return d
}

// hasSkippedRecords implements [copytopic.Selection.Unreadable].
func (r *replayRun) hasSkippedRecords() bool {
	return slices.ContainsFunc(r.printOmitted()[r.surveyOmissions:], func(x target.Omission) bool {
		return x.Reason != target.Gap && x.Reason != target.Compacted
	})
}

func (s *selection) targetsByName() map[kafka.TopicPartition]target.Target {
	byName := map[kafka.TopicPartition]target.Target{}
	for _, t := range s.targets {
		byName[t.TopicPartition()] = t
	}
	return byName
}

// readSources implements [copytopic.Selection.Read]. Unlike a search, it must stop when a partition fails.
func (s *selection) readSources(what string, sources []copytopic.ReplaySource,
	each func(int, copytopic.BatchScan) error) error {
	byName := s.targetsByName()
	limit := func(wanted inspect.CatOptions, source copytopic.ReplaySource) inspect.CatOptions {
		if source.End < math.MaxInt64 {
			wanted.FromOffset, wanted.ToOffset = &source.Start, &source.End
		} else if source.Start > *cmp.Or(wanted.FromOffset, new(int64)) {
			wanted.FromOffset = &source.Start
		}
		return wanted
	}
	var targets []target.Target
	for _, source := range sources {
		targets = append(targets, byName[source.Name()])
		// A cluster predicts only queries that are the same for all partitions.
		if source.Start > 0 || source.End < math.MaxInt64 {
			inspect.Announce(byName[source.Name()], limit(s.wanted, source), s.registry)
		}
	}
	next := 0
	var failure error
	plan := func(t target.Target) (partitionScan, error) {
		if failure != nil {
			return partitionScan{}, errEnough
		}
		p := s.scanOf(t)
		p.wanted = limit(p.wanted, sources[next])
		next++
		return p, nil
	}
	s.keys.plan(s)
	err := s.eachPlanned(what, targets, func() scanPlan { return plan }, func(p partitionScan) error {
		err := each(next-1, func(visit func([]byte, []int64) error) error {
			return inspect.SelectBatches(s.FS, p.target, p.config, p.wanted, p.registry, visit)
		})
		if err != nil {
			failure = fmt.Errorf("%s: %w", p.target.Name(), err)
		}
		return nil
	})
	return cmp.Or(failure, err)
}
