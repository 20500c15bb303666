package rescue

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"

	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/human"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/target"
	"tidemark/internal/offline/targetconfig"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier"
)

// In the copy, transactions that were open at the chosen time stay open until they time out. kafka-delete-records stays
// in effect, because its time is not recorded. --keep-deleted undoes it. If compaction has already processed records
// from after the chosen time, the keys that they overwrote can be missing, including committed offsets. Share
// partitions lose their state if the segments of __share_group_state are gone.

// AsOfOptions describe the copy that [AsOf] makes.
type AsOfOptions struct {
	TimeMs int64 // records of this millisecond are included
	// To is the new log directory. Several log directories are copied to its subdirectories 1, 2 and so on.
	To string
	// Wanted selects topics; nil selects all. A topic whose name begins with "__", as those of Kafka's internal topics
	// do, is always copied, even if a user created it. The exception is __remote_log_metadata, which is never copied.
	Wanted func(topic string) bool
	// Patterns are the values of --topic. Each is expected to match a topic.
	Patterns []string
	// CurrentTopics uses the newest metadata instead of the metadata as of TimeMs.
	CurrentTopics bool
	// KeepLate ends each log after its last batch up to the target time, instead of before its first later one.
	KeepLate bool
	// KeepDeleted includes the records below the log start offset that are still in the files.
	KeepDeleted bool
}

// asOfRun is one run of AsOf.
type asOfRun struct {
	*planRunner
	AsOfOptions
	node         *node
	pastMetadata *metalog.OfflineLog // nil without a metadata log
	out          *destination
	copies       []*logCopy

	// exact means that the metadata has the leader epochs as of TimeMs. It is false for a time in the future, because
	// the epochs may still change before then.
	exact     bool
	createdMs map[string]int64 // creation time by topic name, if still in the metadata log
	reused    map[string]bool  // topic names that an earlier topic also used
	later     laterProducers   // the producer ids and epochs that were assigned after TimeMs
	// everTiered holds the names of the topics that have remote segments, or may get some.
	everTiered map[string]bool
	// settledMs is the latest modification time at which a segment cannot contain a batch written after TimeMs.
	settledMs int64

	metadata *logCopy          // nil without a metadata log
	changes  []metadata.Record // appended to the copy of the metadata log
}

// AsOf copies the log directories of a node as they were at a given point in time. It never writes to the source.
//
// That point is called the target time in these files.
func AsOf(ctx context.Context, dirs []string, o Options, as AsOfOptions) (*Summary, error) {
	return run(ctx, o, func(p *planRunner) (err error) {
		r := &asOfRun{planRunner: p, AsOfOptions: as, createdMs: map[string]int64{}, reused: map[string]bool{}}
		if r.node, err = p.readNode(dirs, p.checkUnused); err != nil {
			return err
		}
		// The order matters, because each function may use the fields that the earlier ones have set.
		for _, prepare := range []func() error{
			r.node.checkOneNode,
			r.node.checkFinished,
			r.planOutput,         // sets out
			r.readMetadata,       // sets pastMetadata, exact, createdMs and reused
			r.noteTiered,         // sets everTiered
			r.findLogs,           // sets copies, from out, pastMetadata and everTiered
			r.findLaterProducers, // sets later, from pastMetadata
			r.findSettled,        // sets settledMs
			r.findEnds,           // sets the offset range of each copy, using exact, later and settledMs
			r.keepOldRecords,     // adds to changes, from the offset ranges and pastMetadata
			r.findMetadataEnd,    // sets metadata, from out and pastMetadata
			r.keepProducerIDs,    // adds to changes, from copies and pastMetadata
		} {
			if err := prepare(); err != nil {
				return err
			}
		}
		r.planCopies()
		r.add(step{file: r.out.root, what: "write the checkpoints and meta.properties", do: r.finish})
		return nil
	})
}

func (r *asOfRun) planOutput() (err error) {
	r.out, err = r.planDestination("as-of", r.node.dirs, r.To)
	return err
}

func (r *asOfRun) readMetadata() (err error) {
	n := r.node
	for _, f := range n.partitionDirs {
		r.reused[f.Topic] = r.reused[f.Topic] || f.State == layout.Deleted || f.State == layout.Stray
	}
	if r.pastMetadata = n.stored; r.pastMetadata == nil {
		r.warn("no-metadata", "%v; without it, only tidemark serve --read-only can serve the copy", errNoMetadata)
		return nil
	}
	if err := n.checkComplete(); err != nil {
		r.warnIncomplete("incomplete", "%v", err)
	}
	if n.inCluster() {
		r.warn("cluster", "the copy has the identity of node %d and must never join the running cluster; serve it with "+
			"--read-only, or separate it with tidemark log adopt --standalone", n.id())
	}
	if r.CurrentTopics {
		return nil
	}
	r.pastMetadata, err = metalog.ReadHistory(r.FS, n.home.path, r.visit)
	switch {
	case err != nil:
		return adviseRepair(err)
	case r.pastMetadata.Image.MetadataVersion() == 0:
		return errors.New("the cluster did not exist yet at that time; if its records have older timestamps, add " +
			"--current-topics")
	case r.pastMetadata.Image.TimestampMs() > r.TimeMs:
		r.warn("no-history", "the metadata log begins later, so the copy has the topics and configs of %s",
			human.FormatTime(r.pastMetadata.Image.TimestampMs(), r.Zone))
	default:
		r.exact = r.TimeMs <= r.Clock().UnixMilli()
	}
	return nil
}

// visit accepts the batches of the metadata log up to the target time, and records which topic names were reused.
func (r *asOfRun) visit(before *metadata.Image, b metadata.Batch) bool {
	if b.TimestampMs > r.TimeMs {
		return false
	}
	for _, rec := range b.Records {
		switch body := rec.Body.(type) {
		case *metadata.TopicRecord:
			r.createdMs[body.Name] = b.TimestampMs
		case *metadata.RemoveTopicRecord:
			if t := before.TopicByID(body.TopicID); t != nil {
				r.reused[t.Name] = true
			}
		}
	}
	return true
}

// keepOldRecords turns off the retention limits with which a broker on the copy would delete records at once.
func (r *asOfRun) keepOldRecords() error {
	if r.pastMetadata == nil {
		return nil // only a read-only broker can serve the copy
	}
	byTopic := map[string]targetconfig.Records{}
	err := r.eachSource(func(c *logCopy, l *storedLog) error {
		if kafka.IsInternalTopic(c.to.Topic) {
			return nil
		}
		var partition targetconfig.Records
		err := l.addTimestamps(&partition, c.start, c.end.offset)
		partition.Merge(byTopic[c.to.Topic])
		byTopic[c.to.Topic] = partition
		return err
	})
	image, stoppedMs := r.pastMetadata.Image, min(r.TimeMs, r.node.stored.Image.TimestampMs())
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		own, changed := topicConfigs(image, topic), map[string]string{}
		delete(own, tieredKey)
		r.keepInPlace(image, r.node.home.path, topic, own, stoppedMs, byTopic[topic]).ApplyTo(changed)
		r.changes = append(r.changes, configRecords(metadata.TopicConfigs(topic), changed)...)
	}
	return err
}

// keepProducerIDs keeps a broker on the copy from reassigning any producer id of the source.
func (r *asOfRun) keepProducerIDs() error {
	if r.pastMetadata == nil {
		return nil
	}
	var sources []*partitionDir
	for _, c := range r.copies {
		if c.from != nil {
			sources = append(sources, c.from)
		}
	}
	records, err := r.reserveProducerIDs(r.pastMetadata.Image, r.node.stored.Image.NextProducerID(), sources)
	r.changes = append(r.changes, records...)
	return err
}

func (r *asOfRun) wants(topic string) bool {
	return topic != tier.MetadataTopic && (r.Wanted == nil || r.Wanted(topic) || strings.HasPrefix(topic, "__"))
}

// findLogs fills r.copies with the partitions that the node had at the target time.
func (r *asOfRun) findLogs() error {
	if r.pastMetadata == nil {
		for _, f := range r.node.partitionDirs {
			if f.State == layout.Live && r.wants(f.Topic) {
				r.copies = append(r.copies, &logCopy{from: f, to: r.out.dirFor[f.dir].liveDir(f.Topic, f.Partition, f.id),
					epoch: math.MaxInt32, tiered: r.everTiered[f.Topic]})
			}
		}
		return r.checkSelection()
	}
	for t := range r.node.stored.Image.Topics() {
		if r.pastMetadata.Image.TopicByID(t.ID) == nil && r.wants(t.Name) {
			r.warn("created-later", "topic %s (id %v) is omitted, because it did not exist at that time", t.Name, t.ID)
		}
	}
	for t := range r.pastMetadata.Image.Topics() {
		if !r.wants(t.Name) {
			r.changes = append(r.changes, metadata.Record{Body: &metadata.RemoveTopicRecord{TopicID: t.ID}})
		} else if err := r.findTopic(t); err != nil {
			return err
		}
	}
	return r.checkSelection()
}

func (r *asOfRun) checkSelection() error {
	if r.Wanted == nil {
		return nil
	}
	const noMatch = "no topic that the node had at that time matches --topic"
	if !slices.ContainsFunc(r.copies, func(c *logCopy) bool { return r.Wanted(c.to.Topic) }) {
		return errors.New(noMatch)
	}
	for _, pattern := range r.Patterns {
		if !slices.ContainsFunc(r.copies, func(c *logCopy) bool { return kafka.MatchesTopic(c.to.Topic, pattern) }) {
			r.warnIncomplete("not-found", "%s %s", noMatch, pattern)
		}
	}
	return nil
}

func (r *asOfRun) findTopic(t *metadata.Topic) error {
	configs := topicConfigs(r.pastMetadata.Image, t.Name)
	self := r.node.id()
	tiered := r.disableTiering(t)
	var elsewhere []int32
	for number, state := range t.Partitions() {
		f, err := r.bestDir(r.node, kafka.TopicIDPartition{TopicID: t.ID, Partition: number})
		if err != nil {
			return err
		}
		// A replica that was moved to this node after the target time also holds the earlier records.
		if _, held := state.Directory(self); !held && (f == nil || f.State != layout.Live) {
			elsewhere = append(elsewhere, number)
			continue
		}
		dir := r.node.dataDirectory()
		if f != nil {
			dir = f.dir
		} else {
			r.warnIncomplete("gone", "%s-%d existed at that time, but its directory is missing; it is empty in the copy",
				t.Name, number)
		}
		r.copies = append(r.copies, &logCopy{from: f, to: r.out.dirFor[dir].liveDir(t.Name, number, t.ID),
			configs: configs, epoch: state.LeaderEpoch, tiered: tiered})
	}
	if len(elsewhere) > 0 {
		r.warn("elsewhere", "the copy has %d of %d partitions of topic %s; other brokers have %s",
			t.NumPartitions()-len(elsewhere), t.NumPartitions(), t.Name, target.FormatNumbers(elsewhere))
	}
	return nil
}

// planCopies copies __transaction_state first, because it determines the outcome of the open transactions of the other
// logs.
func (r *asOfRun) planCopies() {
	var partitionDirs []*partitionDir
	var others []step
	read := sync.OnceValues(func() (txnDecisions, error) {
		everyTransaction := func(string, int64) bool { return true }
		return r.readDecisions(partitionDirs, everyTransaction)
	})
	for _, c := range r.copies {
		partitionDirs = append(partitionDirs, c.to)
		s := r.copyStep(c, func(log *commitlog.Log) (err error) {
			if r.pastMetadata != nil && !r.node.inCluster() { // otherwise the coordinator may be elsewhere
				const reachable = true // the partition keeps the name under which the coordinator knows it
				err = r.endTransactions(log, c.to.key(), reachable, read)
			}
			c.to.dir.setCheckpoints(c.to.key(), log, c.start)
			return err
		})
		if c.to.Topic == kafka.TransactionsTopic {
			r.add(s)
		} else {
			others = append(others, s)
		}
	}
	r.steps = append(r.steps, others...)
	if r.metadata != nil {
		r.add(r.copyStep(r.metadata, func(log *commitlog.Log) error {
			return r.appendMetadata(log, r.pastMetadata.Epoch, r.changes)
		}))
		r.planSnapshot(r.metadata.to.dir)
	}
}

func (r *asOfRun) copyStep(c *logCopy, finish func(*commitlog.Log) error) step {
	if c.from == nil {
		return step{file: c.to.path, what: "create it empty", do: func() error { return r.createEmpty(c.to) }}
	}
	return step{file: c.to.path, disk: r.out.disk, writeBytes: c.size, readBytes: c.size,
		what: fmt.Sprintf("copy %s, up to log end %d of %d", human.FormatBytes(c.size), c.end.offset, c.sourceEnd),
		do: func() error {
			if err := r.readLog(c.from, c.copyFiles); err != nil {
				return err
			}
			o := r.logOptions(c.to, c.configs, r.recoveryPoint(c))
			o.Config.RemoteStorageEnable = c.tiered
			return withLog(o, func(log *commitlog.Log) error {
				dropRemotePart(log)
				return finish(log)
			})
		}}
}

// finish makes the copy usable. It gets no clean shutdown marker, which would claim that the node has lost no record.
func (r *asOfRun) finish() error {
	if err := errors.Join(r.renewCommits(), r.checkShareState()); err != nil {
		return err
	}
	return r.out.complete(func(from, to *logDir) error {
		for _, name := range []string{layout.BootstrapFile, layout.MetaPropertiesFile} {
			if err := r.copyFile(r.FS, from.file(name), to.file(name), math.MaxInt64); rawlog.IgnoreAbsent(err) != nil {
				return err
			}
		}
		return r.FS.SyncDir(to.path)
	})
}
