package why

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"tidemark/internal/coordinators/group"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka"
	"tidemark/internal/observe/survey"
	"tidemark/internal/offline/indexstats"
	"tidemark/internal/offline/inspect"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// Of the causes for outages, controllers and rejected requests, a directory shows only full-disk, too-few-replicas
// while the broker is running, and an offline-partition that has a missing directory or a broken link. Committed
// offsets are compared only with the given logs, and sizes include every replica in them.

// directorySampleBytes limits the total bytes that [DiagnoseDirs] samples from all logs.
const directorySampleBytes = 1 << 30

// Disk describes the files of one node.
type Disk struct {
	FS      vfs.FS
	Targets []target.Target
	// LogDirs are examined as a whole. Without them, the answer is limited to the topics in Targets.
	LogDirs  []string
	Settings *target.Settings
	Now      time.Time
	Progress func(bytes int64) // receives the size of each finished partition; may be nil
}

// DiagnoseDirs answers a question from files alone. It changes nothing, and is safe while a broker runs. Unreadable
// partitions are listed in [Summary.Gaps]. The error wraps [ErrNotFound] or comes from listing a log directory.
func DiagnoseDirs(ctx context.Context, d Disk, q Question) (*Report, error) {
	siblings, err := inspect.WithSiblings(d.FS, d.Targets)
	if err != nil {
		return nil, err
	}
	if d.Progress == nil {
		d.Progress = func(int64) {}
	}
	if len(d.LogDirs)+len(q.Topics) == 0 && len(siblings) > len(d.Targets) {
		for _, t := range d.Targets {
			q.Topics = append(q.Topics, t.Topic)
		}
	}
	g := &diskGatherer{newGatherer(d.FS, q, d.Now), d, siblings}
	dirs := g.findLogDirs()
	d.Settings.AddSearchDirs(dirs)
	g.siblings = inspect.CurrentReplicas(d.FS, siblings, d.Settings)
	g.readGroups()
	g.selectGroups()
	for _, dir := range dirs {
		g.readNode(dir)
	}
	if g.runningMs <= 0 || g.runningMs > g.nowMs {
		g.runningMs = g.nowMs
	}
	g.readPartitions(ctx, g.candidates(), g.positions(), directorySampleBytes, d.Progress)
	g.recheckCommits()
	g.measureDisks(dirs)
	g.readTransactions()
	g.stateLimits()
	return g.report()
}

type diskGatherer struct {
	*gatherer
	disk     Disk
	siblings []target.Target // all partitions in the same log directories as disk.Targets
}

func (g *diskGatherer) findLogDirs() (dirs []string) {
	for _, t := range g.disk.Targets {
		if t.LogDir != "" && !slices.Contains(dirs, t.LogDir) {
			dirs = append(dirs, t.LogDir)
		}
	}
	for _, dir := range g.disk.LogDirs {
		if !slices.Contains(dirs, filepath.Clean(dir)) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

func (g *diskGatherer) readGroups() {
	for _, t := range g.siblings {
		if t.Topic != kafka.OffsetsTopic || t.LinkError() != nil || !g.q.narrowed() && !g.q.covers(Consumers) {
			continue
		}
		stored, err := inspect.ReadGroups(g.fs, t, g.disk.Settings, nil)
		if err != nil {
			g.noteUnexamined("the groups in %s cannot be read: %v", t.Name(), err)
			continue
		}
		if stored.Corruption != "" {
			g.noteUnexamined("the groups in %s may be out of date: %s", t.Name(), stored.Corruption)
		}
		g.groups, g.runningMs = append(g.groups, stored.Groups...), max(g.runningMs, stored.LastMs)
	}
}

// recheckCommits reads the groups that seem to have missed records again. A running broker may have accepted a commit
// and deleted those records after the groups were first read; see [survey.AdvanceCommit].
func (g *diskGatherer) recheckCommits() {
	behind, storedIn := map[string]*group.Status{}, map[int32]bool{}
	for i := range g.groups {
		if s := &g.groups[i]; g.progressOf(s).Deleted > 0 {
			behind[s.ID], storedIn[survey.OffsetsPartition(g.image, s.ID)] = s, true
		}
	}
	for _, t := range g.siblings {
		if t.Topic != kafka.OffsetsTopic || !storedIn[t.Partition] {
			continue
		}
		stored, err := inspect.ReadGroups(g.fs, t, g.disk.Settings, nil)
		if err != nil {
			g.noteUnexamined("the groups in %s may be out of date: %v", t.Name(), err)
			continue
		}
		for i := range stored.Groups {
			if s := behind[stored.Groups[i].ID]; s != nil {
				g.advanceCommits(s, &stored.Groups[i])
			}
		}
	}
}

func (g *diskGatherer) advanceCommits(s, later *group.Status) {
	for i, old := range s.Offsets {
		if read := survey.AdvanceCommit(&s.Offsets[i], g.lag(s, i).Deleted, later); read > 0 {
			p := g.partition(old.Topic, old.Partition)
			if next, waiting := p.Next[old.Offset]; waiting {
				p.Next[old.Offset+read] = next
			}
		}
	}
}

// readNode reads a broker's metadata and state from one of its log directories.
func (g *diskGatherer) readNode(dir string) {
	if image := g.disk.Settings.ClusterImage(dir); image.Offset() > g.image.Offset() {
		g.image, g.runningMs = image, max(g.runningMs, image.TimestampMs())
	}
	holder, _ := vfs.Locked(g.fs, filepath.Join(dir, layout.LockFile)) // without access, assume a stopped broker
	if holder != nil {
		g.runningMs = g.nowMs
	}
	g.readLogDir(dir, holder != nil)
	g.findMissingDirs(dir)
}

const restoreAdvice = "Mount the disk, or restore the partition directory from a replica or a backup."

// findMissingDirs reports partitions that are missing from a log directory although both the metadata and its recovery
// point checkpoint list them there.
func (g *diskGatherer) findMissingDirs(dir string) {
	node, nodeErr := checkpoint.ReadMetaProperties(g.fs, filepath.Join(dir, checkpoint.MetaPropertiesFile))
	listed, err := checkpoint.ReadOffsets(g.fs, filepath.Join(dir, checkpoint.RecoveryPointFile))
	if nodeErr != nil || err != nil {
		return
	}
	for topic := range g.image.Topics() {
		for index, p := range topic.Partitions() {
			id, _ := p.Directory(node.NodeID)
			if id != node.DirectoryID || listed[kafka.TopicPartition{Topic: topic.Name, Partition: index}] == 0 {
				continue
			}
			path := filepath.Join(dir, fmt.Sprintf("%s-%d", topic.Name, index))
			if _, err := g.fs.Stat(path); errors.Is(err, fs.ErrNotExist) {
				g.noteOffline(topic.Name, index, "its directory "+path+" is missing", restoreAdvice)
			}
		}
	}
}

func (g *diskGatherer) candidates() (all []unreadPartition) {
	findMissing := g.disk.Settings.MissingRanges()
	for _, t := range g.disk.Targets {
		switch {
		case t.State != layout.Live || t.IsMetadata():
		case t.LinkError() != nil:
			g.noteOffline(t.Topic, t.Partition, fmt.Sprintf("its directory is not accessible (%v)", t.LinkError()),
				restoreAdvice)
		default:
			t.Segments = nil // the rules need the whole log
			p := partition{mayLag: true, cleanerOff: g.disk.Settings.CleanerOff(t),
				onlyTidemark: g.disk.Settings.OnlyTidemarkServes(t)}
			p.config = indexstats.Config(g.fs, t, g.disk.Settings)
			if topic := g.image.Topic(t.Topic); topic != nil && topic.Partition(t.Partition) != nil {
				p.mayLag = len(topic.Partition(t.Partition).Replicas) > 1
			}
			all = append(all, unreadPartition{Target: t, known: p, findMissing: findMissing})
		}
	}
	return all
}

func (g *diskGatherer) readTransactions() {
	open := g.openProducers()
	for _, t := range g.siblings {
		if t.Topic != kafka.TransactionsTopic || len(open) == 0 {
			continue
		}
		err := inspect.EachTransactionState(g.fs, t, func(id string, v txn.Value) {
			if slices.Contains(open, v.ID) {
				g.txns[v.ID] = transaction{id, v.State, v.StartMs, v.TimeoutMs}
			}
		})
		if err != nil {
			g.noteUnexamined("the transactions in %s cannot be read completely: %v", t.Name(), err)
		}
	}
}

func (g *diskGatherer) stateLimits() {
	if g.q.covers(Consumers) {
		g.addLimitation("A directory does not show ACL denials, quotas, joins without a common assignor, missed " +
			"heartbeats, the fetch limits of clients, or partitions without a leader.")
	}
	if g.image.NumTopics() == 0 && len(g.partitions) > 0 {
		g.addLimitation("No metadata log was found, so topics have the configs of --set and --config, or Kafka's defaults.")
	}
	if g.isMultiBroker() {
		g.limitToNode()
	}
}

// limitToNode notes in the report that it covers only one broker of the cluster.
func (g *diskGatherer) limitToNode() {
	g.addLimitation("A directory holds only one broker's groups and replicas; query a running node to check the whole " +
		"cluster.")
	unchecked := 0
	for _, s := range g.selectedGroups {
		for _, c := range s.Offsets {
			if g.selectsTopic(c.Topic) && g.partition(c.Topic, c.Partition) == nil {
				unchecked++
			}
		}
	}
	if unchecked > 0 && g.q.covers(Consumers) {
		g.addLimitation("Not checked: " + numFmt.Count(int64(unchecked), "committed offset") + " in partitions that were " +
			"not read here. Compare kafka-consumer-groups --describe with kafka-get-offsets --time earliest.")
	}
}

// measureDisks records the usage of each disk whose size is known.
func (g *diskGatherer) measureDisks(dirs []string) {
	for _, dir := range dirs {
		total, _, _ := vfs.TotalBytes(g.fs, dir)
		free, known, err := vfs.FreeBytes(g.fs, dir)
		if !known || err != nil {
			continue
		}
		d := survey.Disk{Path: dir, TotalBytes: total, FreeBytes: free, TopicBytes: map[string]int64{}}
		for _, t := range g.disk.Targets {
			if t.State == layout.Live && !t.IsMetadata() && filepath.Dir(t.Dir) == filepath.Clean(dir) {
				d.TopicBytes[t.Topic] += target.SizeBytes(g.fs, []target.Target{t})
			}
		}
		g.disks = append(g.disks, d)
	}
}
