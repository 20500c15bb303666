package rescue

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"tidemark/internal/human"
	"tidemark/internal/human/shell"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/rawlog"
	"tidemark/internal/offline/repair"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
	"tidemark/internal/storage/tier"
	"tidemark/record"
	"tidemark/vfs"
)

// An erasure is a cut by key. It keeps no copy of the records, removes them from every file of the given directories,
// and names each other place that may still have them.

func (o CutOptions) erases() bool { return len(o.Keys) > 0 }

// WithDeletedDirs adds the -delete directories of the log directories among paths, because an undelete would bring
// their records back.
func WithDeletedDirs(fsys vfs.FS, paths []string, targets []target.Target) ([]target.Target, error) {
	for _, logDir := range target.LogDirs(fsys, paths) {
		inactive, err := inactiveDirs(fsys, logDir)
		if err != nil {
			return nil, err
		}
		targets = append(targets, slices.DeleteFunc(inactive, func(t target.Target) bool { return hasDir(targets, t) })...)
	}
	return targets, nil
}

// inactiveDirs returns the -delete, -future and -stray directories of a log directory.
func inactiveDirs(fsys vfs.FS, logDir string) (found []target.Target, err error) {
	entries, err := fsys.ReadDir(logDir)
	for _, e := range entries {
		name, ok := layout.ParsePartitionDir(e.Name())
		if isFolder, _ := vfs.IsFolder(fsys, logDir, e); ok && isFolder && name.State != layout.Live {
			found = append(found, target.Target{Dir: filepath.Join(logDir, e.Name()), LogDir: logDir, Topic: name.Topic,
				Partition: name.Partition, State: name.State})
		}
	}
	return found, err
}

func hasDir(targets []target.Target, t target.Target) bool {
	return slices.ContainsFunc(targets, func(other target.Target) bool {
		return other.Topic == t.Topic && other.Partition == t.Partition && target.SameDir(other.Dir, t.Dir)
	})
}

// planOtherFiles covers the files that hold records but are not segments. It returns how many records it removes from
// cut-* files.
func (c *cutter) planOtherFiles(t target.Target, entries []fs.DirEntry) (total int, err error) {
	for _, e := range entries {
		path := filepath.Join(t.Dir, e.Name())
		rest, isCut := strings.CutPrefix(e.Name(), "cut-")
		base, suffix, _ := layout.ParseFile(rest)
		switch {
		case e.IsDir():
		case isLeftover(e.Name()):
			c.add(step{file: path, what: "remove this leftover file, as the broker would",
				do: func() error { return repair.RemoveDurably(c.FS, path) }})
		case isCut && strings.HasPrefix(suffix, layout.Log):
			n, err := c.planCutFile(t, path, base)
			if err != nil {
				return 0, err
			}
			total += n
		}
	}
	return total, nil
}

// isLeftover recognizes what remains of the segments and key indexes that were being deleted or written.
func isLeftover(name string) bool {
	ofRecords := strings.Contains(name, layout.Log+".") || strings.Contains(name, layout.KeyIndex+".")
	return ofRecords && slices.Contains([]string{segment.DeletedSuffix, segment.CleanedSuffix, segment.TemporarySuffix},
		filepath.Ext(name))
}

// planCutFile keeps the other records of a cut-* file, because it may be their only copy.
func (c *cutter) planCutFile(t target.Target, path string, base int64) (matches int, err error) {
	info, err := c.FS.Stat(path)
	if err != nil {
		return 0, err
	}
	file := rawlog.Segment{Name: path, Base: base, Limit: batchlog.NoLimit, Size: info.Size()}
	err = c.eachEntry(file, func(h record.Header, entry []byte) error {
		n, err := c.countMatches(h, entry)
		matches += n
		return err
	})
	if err != nil && c.ctx.Err() == nil && !errors.As(err, new(*fs.PathError)) {
		c.warnIncomplete("other-copies", "%s has corrupt batches, which cannot be searched and may hold the records; if "+
			"you do not need its other records, run: %s", path, shell.Command("rm").Paths(path))
		return 0, nil
	}
	if err != nil || matches == 0 {
		return 0, err
	}
	c.checkLinks(path)
	c.add(step{file: path, disk: t.Dir, writeBytes: info.Size(), readBytes: info.Size(),
		what: fmt.Sprintf("remove %d of its records", matches), do: func() error {
			fresh := path + segment.TemporarySuffix
			if err := c.createLike(fresh, info, func(out vfs.File) error { return c.filter(file, out) }); err != nil {
				return err
			}
			if err := c.FS.Rename(fresh, path); err != nil {
				return err
			}
			return c.FS.SyncDir(t.Dir)
		}})
	return matches, nil
}

// checkLinks reports a file whose replacement leaves the old content under another name, as after "cp -al".
func (c *cutter) checkLinks(path string) {
	info, err := c.FS.Stat(path)
	if err != nil {
		return // the step that replaces the file reports it
	}
	if stat, ok := info.Sys().(*syscall.Stat_t); ok && stat.Nlink > 1 {
		c.warnIncomplete("other-copies", "%s has another hard link, which keeps the records; to find it, search its file "+
			"system with: find DIR -xdev -inum %d", path, stat.Ino)
	}
}

// reportOtherPlaces names what an erasure has not searched.
func (c *cutter) reportOtherPlaces(targets []target.Target, changedTopics []string) error {
	if err := c.reportOtherDirs(targets); err != nil {
		return err
	}
	if err := c.reportDeletedTiers(targets); err != nil {
		return err
	}
	c.reportOtherReplicas(targets)
	absent := map[bool]map[string]bool{false: {}, true: {}} // by whether they are on other brokers
	for _, o := range c.Absent {
		if len(o.Partitions) > 0 && o.Dir == "" && !kafka.IsInternalTopic(o.Topic) {
			absent[o.Reason == target.OtherBrokers][o.Topic] = true
		}
	}
	if topics := absent[false]; len(topics) > 0 {
		c.warnIncomplete("other-partitions", "some partitions of %s are not in the given directories, and keep their "+
			"records: specify all of log.dirs", shortList(slices.Sorted(maps.Keys(topics))))
	}
	if topics := absent[true]; len(topics) > 0 {
		c.warnOfOtherBrokers("other-partitions", "some partitions of %s are only on other brokers, which keep their "+
			"records until you run this command there", shortList(slices.Sorted(maps.Keys(topics))))
	}
	if len(changedTopics) > 0 {
		command := shell.Tidemark("backup create BACKUP --bootstrap-server HOST:PORT")
		for _, topic := range changedTopics {
			command = command.Flag("--copy-again", topic)
		}
		c.warn("backups", "any backups, exports and copies still have the records. Existing restore points keep them until "+
			"they expire, and new ones get them too, until you run: %s", command)
	} else {
		c.warn("backups", "backups, exports and copies were not searched, and may have records that the log no longer has")
	}
	return nil
}

// reportDeletedTiers reports the deleted topics whose records an undelete could bring back from tiered storage. If the
// metadata log no longer has the deletion, any topic of a cluster with tiered storage counts.
func (c *cutter) reportDeletedTiers(targets []target.Target) error {
	deletions, tiered := map[string]map[kafka.UUID]*deletedTopic{}, map[string]bool{}
	for _, t := range targets {
		if t.State != layout.Deleted || t.LogDir == "" {
			continue
		}
		stored := c.Settings.Metadata(t.LogDir)
		if stored.Image.Topic(tier.MetadataTopic) == nil {
			continue
		}
		if deletions[stored.LogDir] == nil {
			found, err := c.readDeletions(stored.LogDir)
			if err != nil {
				return err
			}
			deletions[stored.LogDir] = found
		}
		id, _ := checkpoint.ReadPartitionMetadata(c.FS, filepath.Join(t.Dir, layout.PartitionMetadataFile))
		deleted := deletions[stored.LogDir][id]
		if stored.Image.TopicByID(id) == nil && (deleted == nil || target.IsTiered(deleted.configs)) {
			tiered[t.Topic] = true
		}
	}
	if len(tiered) > 0 {
		c.warnIncomplete("tiered", "tiered storage may still have records of the deleted %s, and is not searched or "+
			"changed: an undelete would bring them back, until a broker has deleted the remote segments",
			shortList(slices.Sorted(maps.Keys(tiered))))
	}
	return nil
}

func (c *cutter) warnOfOtherBrokers(kind, format string, args ...any) {
	if c.EachBroker {
		c.warn(kind, format, args...)
	} else {
		c.warnIncomplete(kind, format, args...)
	}
}

// reportOtherDirs reports the other directories of the selected partitions in their log directories, and the node's
// other log directories, which can have such directories too.
func (c *cutter) reportOtherDirs(targets []target.Target) error {
	selected := map[kafka.TopicPartition]bool{}
	for _, t := range targets {
		selected[t.TopicPartition()] = true
	}
	nodes := c.nodesOf(targets)
	given := map[kafka.UUID]bool{}
	for _, meta := range nodes {
		given[meta.DirectoryID] = true
	}
	for _, logDir := range slices.Sorted(maps.Keys(nodes)) {
		inactive, err := inactiveDirs(c.FS, logDir)
		if err != nil {
			return err
		}
		for _, t := range inactive {
			if selected[t.TopicPartition()] && !hasDir(targets, t) {
				c.warnIncomplete("other-copies", "%s is another directory of %s, and may hold the records: specify it too",
					t.Dir, t.Name())
			}
		}
		if broker := c.Settings.ClusterImage(logDir).Broker(nodes[logDir].NodeID); broker != nil {
			for _, id := range broker.LogDirs {
				if !given[id] {
					given[id] = true
					c.warnIncomplete("other-log-dirs", "the log directory with directory.id %v was not searched, and may have "+
						"deleted or moved copies of these partitions: specify all of log.dirs", id)
				}
			}
		}
	}
	return nil
}

// reportOtherReplicas does so even if this replica has no match, because compaction differs between replicas.
func (c *cutter) reportOtherReplicas(targets []target.Target) {
	nodes, covered := c.nodesOf(targets), map[kafka.TopicPartition][]int32{}
	for _, t := range targets {
		if meta, known := nodes[t.LogDir]; known && t.State == layout.Live {
			covered[t.TopicPartition()] = append(covered[t.TopicPartition()], meta.NodeID)
		}
	}
	brokers, topics := map[int32]bool{}, map[string]bool{}
	for _, t := range targets {
		topic := c.Settings.ClusterImage(t.LogDir).Topic(t.Topic)
		if topic == nil || topic.Partition(t.Partition) == nil || len(topic.Partition(t.Partition).Replicas) < 2 {
			continue
		}
		for _, id := range topic.Partition(t.Partition).Replicas {
			if !slices.Contains(covered[t.TopicPartition()], id) {
				brokers[id], topics[t.Topic] = true, true
			}
		}
	}
	if len(brokers) > 0 {
		c.warnOfOtherBrokers("cluster", "%s (%s) with other replicas of %s may still have the records: run this command "+
			"there too", human.SentenceStyle.Count(int64(len(brokers)), "broker"),
			target.FormatNumbers(slices.Sorted(maps.Keys(brokers))), shortList(slices.Sorted(maps.Keys(topics))))
	}
}

// nodesOf identifies the log directories of the targets. The value is zero for one without a readable meta.properties.
func (c *cutter) nodesOf(targets []target.Target) map[string]checkpoint.MetaProperties {
	nodes := map[string]checkpoint.MetaProperties{}
	for _, t := range targets {
		if _, known := nodes[t.LogDir]; !known && t.LogDir != "" {
			nodes[t.LogDir], _ = checkpoint.ReadMetaProperties(c.FS, filepath.Join(t.LogDir, layout.MetaPropertiesFile))
		}
	}
	return nodes
}
