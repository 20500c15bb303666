package readonly

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"

	"tidemark/internal/base/network"
	"tidemark/internal/config"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/backup"
	"tidemark/internal/offline/mount"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/logdir"
	"tidemark/internal/storage/tier"
	"tidemark/internal/storage/tier/objects"
	"tidemark/vfs"
)

// Inventory describes the contents of the paths that are to be served.
type Inventory struct {
	base, fs vfs.FS // fs is an overlay of base
	log      *slog.Logger

	given         []string                         // the paths to serve
	dirs          []string                         // log directories, in the order they were found
	partitionDirs map[string][]logdir.PartitionDir // by log directory
	paths         map[kafka.TopicPartition]string
	brokerPaths   map[kafka.TopicPartition]string // the paths that are neither in a backup nor in a bucket
	ids           map[string]kafka.UUID           // topic ids from the directories
	idFrom        map[string]string               // the directory that each id came from
	nodeID        int32                           // from the first usable meta.properties, or -1
	cluster       string                          // from the same file, or ""
	clusterFrom   string                          // the log directory with that file
	stored        *metadata.Image                 // from the metadata log; empty if there is none
	storedIn      string                          // the log directory with that metadata log, or ""
	// unreadable is the error from reading the metadata log, if any. The stored image may then be out of date.
	unreadable    error
	backupConfigs map[string]map[string]string // by topic

	node      *config.Node // set by ReadStores
	store     tier.Settings
	storeErr  error
	buckets   []bucketDir
	inBuckets map[string]bucketTopic
	tiered    map[string]bool // the topics whose remote segments are served
	tier      frozenTier
	stores    []*objects.Store
}

// Find looks for partitions in paths. [Inventory.ReadStores] later adds those in the remote storage that properties
// configure. A point other than 0 selects a restore point of the backups among paths.
func Find(fsys vfs.FS, nw network.Network, paths []string, point int, properties map[string]string, log *slog.Logger,
) (*Inventory, error) {
	var backups backup.Views
	fsys, err := backups.Mount(fsys, paths, point)
	if err != nil {
		return nil, fmt.Errorf("serve read-only: %w", err)
	}
	paths = backups.Expand(paths)
	f := &Inventory{base: fsys, fs: vfs.Overlay(fsys), log: log, given: paths,
		partitionDirs: map[string][]logdir.PartitionDir{}, paths: map[kafka.TopicPartition]string{},
		ids: map[string]kafka.UUID{}, idFrom: map[string]string{}, nodeID: -1,
		inBuckets: map[string]bucketTopic{}, tiered: map[string]bool{}, backupConfigs: map[string]map[string]string{},
		tier: frozenTier{fixed: map[partitionKey]commitlog.RemoteLog{}}}
	f.store, f.storeErr = config.StoreSettings(properties)
	f.store.S3.Network = nw
	var deleted []layout.Location
	for _, path := range paths {
		if mount.IsBucket(fsys, path, f.store) {
			if err := f.addBucket(path); err != nil {
				return nil, fmt.Errorf("serve read-only: %w", err)
			}
			continue
		}
		path, err := filepath.Abs(path)
		if err != nil {
			return nil, err
		}
		targets, err := findPartitionDirs(f.fs, path)
		if err != nil {
			return nil, fmt.Errorf("serve read-only: %w", err)
		}
		if len(targets) == 0 {
			f.log.Warn("this directory contains no partitions", "dir", path)
			err = f.addDir(path)
		}
		for _, target := range targets {
			if target.State == layout.Deleted {
				deleted = append(deleted, target)
				continue
			}
			err = errors.Join(err, f.addPartitionDir(path, target))
			if err != nil {
				break
			}
		}
		if err != nil {
			return nil, err
		}
	}
	if err := f.addDeleted(deleted); err != nil {
		return nil, err
	}
	f.brokerPaths = maps.Clone(f.paths)
	for _, v := range backups {
		if err := f.addBackup(v); err != nil {
			return nil, fmt.Errorf("serve read-only: %w", err)
		}
	}
	f.readStoredMetadata()
	return f, f.checkTopicIDs()
}

// FS returns the file system on which the partitions must be opened. It keeps every change in memory.
func (f *Inventory) FS() vfs.FS { return f.fs }

func findPartitionDirs(fsys vfs.FS, path string) ([]layout.Location, error) {
	info, err := layout.Stat(fsys, path)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() {
		return nil, fmt.Errorf("%s is a file: pass the partition directory, %s", path, filepath.Dir(path))
	}
	found, err := layout.FindPartitionDirs(fsys, path)
	if saved := savedDeletedDirs(fsys, path); saved != nil { // path itself is then not a partition directory
		return append(slices.DeleteFunc(found, func(l layout.Location) bool { return l.Path == path }), saved...), nil
	}
	if err != nil {
		return nil, mount.SuggestPrefix(fsys, path, err)
	}
	return found, nil
}

// addDir adds a log directory and reads its identity. Directories may come from several nodes, but only of one cluster.
func (f *Inventory) addDir(dir string) error {
	if slices.Contains(f.dirs, dir) {
		return nil
	}
	f.dirs = append(f.dirs, dir)
	name := filepath.Join(dir, checkpoint.MetaPropertiesFile)
	m, err := checkpoint.ReadAnyMetaProperties(f.fs, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	_, strict := checkpoint.ReadMetaProperties(f.fs, name, f.given...)
	if errors.As(strict, new(*checkpoint.ZooKeeperError)) {
		f.log.Warn("this directory is from ZooKeeper mode: its topic configs, users and ACLs are in ZooKeeper, and are "+
			"not served", "dir", dir)
	} else if m.ClusterID == "" {
		f.log.Warn("cannot read a cluster id from meta.properties", "dir", dir, "error", err)
	}
	if m.ClusterID == "" {
		return nil
	}
	if f.cluster != "" && m.ClusterID != f.cluster {
		return fmt.Errorf("serve read-only: %s belongs to cluster %s, but %s to cluster %s: serve them one by one",
			f.clusterFrom, f.cluster, dir, m.ClusterID)
	}
	if f.cluster == "" {
		f.cluster = m.ClusterID
		f.clusterFrom = dir
		f.nodeID = m.NodeID
	}
	return nil
}

// addPartitionDir adds one directory that was found at or below path. A directory whose name shows that it is not in
// use, such as *-stray, is served only if it is path itself. A partition must not be found in two directories.
func (f *Inventory) addPartitionDir(path string, target layout.Location) error {
	partitionDir := target.Path
	dir := filepath.Dir(partitionDir)
	name := filepath.Base(partitionDir)
	if err := f.addDir(dir); err != nil {
		return err
	}
	if target.Lost != nil {
		f.log.Warn("a partition directory cannot be served; mount its disk or fix the link, then restart",
			"error", layout.BrokenLink(partitionDir, target.Lost))
	}
	if name == layout.MetadataDir {
		return nil
	}
	if config.CheckTopicName(target.Topic) != nil {
		return fmt.Errorf("serve read-only: %s: %q is not a valid topic name: rename the copy, as in events-0", partitionDir,
			target.Topic)
	}
	tp := kafka.TopicPartition{Topic: target.Topic, Partition: target.Partition}
	if target.State == layout.Live && name != tp.String() {
		f.log.Warn("the directory name is not TOPIC-PARTITION", "folder", partitionDir, "served_as", tp.String())
	}
	if target.State != layout.Live && partitionDir != path {
		f.log.Warn("skipping a directory whose name shows that it is not in use; to read it, pass its own path",
			"folder", partitionDir)
		return nil
	}
	switch other, twice := f.paths[tp]; {
	case other == partitionDir:
		return nil
	case twice:
		return fmt.Errorf("serve read-only: %s is both in %s and in %s: give only one of them", tp, other, partitionDir)
	}
	f.paths[tp] = partitionDir
	f.partitionDirs[dir] = append(f.partitionDirs[dir], logdir.PartitionDir{Name: name, Partition: tp})
	return f.noteTopicID(tp.Topic, partitionDir)
}

// noteTopicID reads the topic id from a directory. All partitions of a topic must agree on it.
func (f *Inventory) noteTopicID(topic, partitionDir string) error {
	name := filepath.Join(partitionDir, checkpoint.PartitionMetadataFile)
	id, err := checkpoint.ReadPartitionMetadata(f.fs, name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		f.log.Warn("topic id cannot be read; using another one", "error", err)
		return f.fs.Remove(name) // only in the overlay
	}
	if other, known := f.ids[topic]; known && other != id {
		return fmt.Errorf("serve read-only: topic %s has the id %s in %s and %s in %s: the directories belong to two "+
			"topics of that name; pass the directories of only one", topic, other.String(), f.idFrom[topic],
			id.String(), partitionDir)
	}
	f.ids[topic] = id
	f.idFrom[topic] = partitionDir
	return nil
}

// checkTopicIDs rejects two topics with the same id.
func (f *Inventory) checkTopicIDs() error {
	topics := map[kafka.UUID]string{}
	for topic, id := range f.ids {
		if other, twice := topics[id]; twice {
			return fmt.Errorf("serve read-only: topics %s and %s have the same id %s: one is a copy of the other under "+
				"another name, give only one of them", min(topic, other), max(topic, other), id.String())
		}
		topics[id] = topic
	}
	return nil
}
