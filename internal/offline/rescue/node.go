package rescue

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"tidemark/internal/cluster/metadata/metalog"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/rawlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// node holds the log directories of one node.
type node struct {
	dirs          []*logDir
	partitionDirs []*partitionDir // excludes the metadata log
	byID          map[kafka.TopicIDPartition][]*partitionDir

	home     *logDir             // holds the metadata log; nil if none does
	stored   *metalog.OfflineLog // the metadata log; nil if there is none
	adopting bool                // a change of the node id was interrupted
	// replacing is a directory with the marker of an interrupted topic replacement, or nil.
	replacing *logDir
}

type logDir struct {
	path  string
	meta  checkpoint.MetaProperties // zero if the file is missing
	clean checkpoint.CleanShutdown

	checkpoints map[string]checkpoint.Offsets // by file name
}

var checkpointFiles = []string{checkpoint.RecoveryPointFile, checkpoint.HighWatermarkFile,
	checkpoint.LogStartOffsetFile, checkpoint.CleanerOffsetFile}

func (d *logDir) file(name string) string { return filepath.Join(d.path, name) }

// partitionDir is a partition directory in any state.
type partitionDir struct {
	layout.PartitionDir
	dir  *logDir
	path string
	id   kafka.UUID // zero if unknown
}

// liveDir returns the directory from which a broker would serve a partition. It need not exist.
func (d *logDir) liveDir(topic string, number int32, id kafka.UUID) *partitionDir {
	f := &partitionDir{PartitionDir: layout.PartitionDir{Topic: topic, Partition: number}, dir: d, id: id}
	f.path = d.file(f.key().String())
	return f
}

func (d *logDir) metadataDir() *partitionDir {
	return d.liveDir(kafka.MetadataTopic, 0, kafka.ZeroUUID)
}

func (pd *partitionDir) key() kafka.TopicPartition {
	return kafka.TopicPartition{Topic: pd.Topic, Partition: pd.Partition}
}

func (pd *partitionDir) file(name string) string { return filepath.Join(pd.path, name) }

// checkpointed returns the directory's entry in a checkpoint file, or 0. Entries describe only live directories.
func (pd *partitionDir) checkpointed(file string) int64 {
	if pd.State != layout.Live {
		return 0
	}
	return pd.dir.checkpoints[file][pd.key()]
}

// readNode reads log directories. It first passes each one to the claim callback, which locks it or checks that it is
// unused.
func (p *planRunner) readNode(paths []string, claim func(dir string) error) (*node, error) {
	n := &node{byID: map[kafka.TopicIDPartition][]*partitionDir{}}
	identify := func(fsys vfs.FS, name string) (checkpoint.MetaProperties, error) {
		return checkpoint.ReadMetaProperties(fsys, name, paths...)
	}
	for _, path := range paths {
		if err := n.addDirectory(p.FS, filepath.Clean(path), identify, claim); err != nil {
			return nil, err
		}
	}
	if err := n.readMetadata(p.FS); err != nil {
		return nil, err
	}
	for _, f := range n.partitionDirs {
		if f.id == kafka.ZeroUUID && f.State == layout.Live && n.stored != nil {
			f.id = cmp.Or(n.stored.Image.Topic(f.Topic), new(metadata.Topic)).ID
		}
		key := kafka.TopicIDPartition{TopicID: f.id, Partition: f.Partition}
		n.byID[key] = append(n.byID[key], f)
	}
	p.Settings.AddSearchDirs(paths)
	return n, nil
}

func (n *node) addDirectory(fsys vfs.FS, path string, identify func(vfs.FS, string) (checkpoint.MetaProperties, error),
	claim func(string) error) error {
	entries, err := fsys.ReadDir(path)
	if err != nil {
		return err
	}
	if !layout.IsLogDir(entries) || layout.IsPartition(entries) {
		return fmt.Errorf("%s is not a log directory: specify the entries of log.dirs and metadata.log.dir", path)
	}
	d := &logDir{path: path, checkpoints: map[string]checkpoint.Offsets{}}
	d.meta, err = identify(fsys, d.file(layout.MetaPropertiesFile))
	if rawlog.IgnoreAbsent(err) != nil {
		return err
	}
	for _, other := range n.dirs {
		if id := d.meta.DirectoryID; other.path == path || id != kafka.ZeroUUID && id == other.meta.DirectoryID {
			return fmt.Errorf("%s and %s are the same log directory or copies of it: specify only one", other.path, path)
		}
	}
	if err := claim(path); err != nil {
		return err
	}
	if d.clean, err = checkpoint.ReadCleanShutdown(fsys, path); err != nil {
		return err
	}
	for _, name := range checkpointFiles {
		offsets, err := checkpoint.ReadOffsets(fsys, d.file(name))
		if err != nil {
			return adviseRepair(err)
		}
		if offsets == nil {
			offsets = checkpoint.Offsets{}
		}
		d.checkpoints[name] = offsets
	}
	n.dirs = append(n.dirs, d)
	return n.addPartitionDirs(fsys, d)
}

func (n *node) addPartitionDirs(fsys vfs.FS, d *logDir) error {
	entries, err := layout.ReadDir(fsys, d.path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if err := layout.CheckFinished(d.path, e.Name()); err != nil {
			return err
		}
		name, ok := layout.ParsePartitionDir(e.Name())
		f := &partitionDir{PartitionDir: name, dir: d, path: d.file(e.Name())}
		switch isFolder, err := vfs.IsFolder(fsys, d.path, e); {
		case e.Name() == replaceMarkerDir:
			n.replacing = d
		case ok && err != nil:
			return layout.BrokenLink(f.path, err)
		case !ok || !isFolder:
		case e.Name() == layout.MetadataDir && n.home != nil:
			return fmt.Errorf("both %s and %s hold a metadata log: specify the directories of one node", n.home.path, d.path)
		case e.Name() == layout.MetadataDir:
			n.home = d
		default:
			f.id, err = checkpoint.ReadPartitionMetadata(fsys, f.file(layout.PartitionMetadataFile))
			if rawlog.IgnoreAbsent(err) != nil && !errors.As(err, new(*checkpoint.MalformedError)) {
				return err
			}
			n.partitionDirs = append(n.partitionDirs, f)
		}
	}
	return nil
}

func (n *node) readMetadata(fsys vfs.FS) (err error) {
	if n.home == nil {
		return nil
	}
	if n.stored, err = metalog.ReadOffline(fsys, n.home.path); err != nil {
		n.home = nil
		return adviseRepair(rawlog.IgnoreAbsent(err))
	}
	state, err := vfs.ReadFile(fsys, n.home.metadataDir().file(layout.QuorumStateFile))
	n.adopting = string(state) == metalog.AdoptingState
	return rawlog.IgnoreAbsent(err)
}

var errNoMetadata = errors.New("none of these directories holds the metadata log (" + layout.MetadataDir +
	"): specify all of log.dirs, and metadata.log.dir if it is set")

// checkFinished rejects directories in which the renaming of a topic was interrupted.
func (n *node) checkFinished() error {
	if n.replacing == nil {
		return nil
	}
	return fmt.Errorf("%s: tidemark log undelete --replace was interrupted: run it again first", n.replacing.path)
}

// checkOneNode rejects directories that a broker would not accept together.
func (n *node) checkOneNode() error {
	if n.adopting {
		return fmt.Errorf("%s: tidemark log adopt was interrupted: run it again first", n.home.path)
	}
	for _, d := range n.dirs {
		if !sameOwner(d.meta, n.dirs[0].meta) {
			return differentOwners(n.dirs[0], d)
		}
	}
	return nil
}

func sameOwner(a, b checkpoint.MetaProperties) bool {
	return a.ClusterID == b.ClusterID && a.NodeID == b.NodeID
}

func ownerText(m checkpoint.MetaProperties) string {
	return fmt.Sprintf("node %d of cluster %q", m.NodeID, m.ClusterID)
}

func differentOwners(a, b *logDir) error {
	return fmt.Errorf("%s belongs to %s, but %s to %s: specify the directories of one node", a.path, ownerText(a.meta),
		b.path, ownerText(b.meta))
}

// inCluster reports whether the metadata log knows other nodes than this one.
func (n *node) inCluster() bool {
	return n.stored != nil && slices.ContainsFunc(n.stored.Nodes(), func(id int32) bool { return id != n.id() })
}

// id returns the node's id in the metadata log, even if meta.properties is missing or was edited. If that log lists a
// single node with different directories, it is another node; this happens for a broker that never registered.
func (n *node) id() int32 {
	if ids := n.stored.Nodes(); len(ids) == 1 {
		b := n.stored.Image.Broker(ids[0])
		if b != nil && (len(b.LogDirs) == 0 || slices.ContainsFunc(b.LogDirs, n.hasDirectory)) {
			return b.ID
		}
	}
	return n.home.meta.NodeID
}

func (n *node) hasDirectory(id kafka.UUID) bool {
	return slices.ContainsFunc(n.dirs, func(d *logDir) bool { return d.meta.DirectoryID == id })
}

// checkComplete returns an error if the broker last had a log directory that was not given.
func (n *node) checkComplete() error {
	for _, id := range cmp.Or(n.stored.Image.Broker(n.id()), new(metadata.Broker)).LogDirs {
		if !n.hasDirectory(id) {
			return fmt.Errorf("the node has another log directory, with directory.id %v: specify all of log.dirs", id)
		}
	}
	return nil
}

// dataDirectory returns a log directory for new partitions. It avoids a directory that is used only as
// metadata.log.dir.
func (n *node) dataDirectory() *logDir {
	if len(n.partitionDirs) > 0 {
		return n.partitionDirs[0].dir
	}
	for _, d := range n.dirs {
		if d != n.home {
			return d
		}
	}
	return n.home
}

// liveDirs returns the directories of a topic that a broker would serve.
func liveDirs(all []*partitionDir, topic string) []*partitionDir {
	return slices.DeleteFunc(slices.Clone(all), func(f *partitionDir) bool {
		return f.Topic != topic || f.State != layout.Live
	})
}

// bestDir returns the directory with the records of a partition, or nil. Moves between log directories can leave
// several. If none is live, the one with the highest end offset was the last to be served.
func (p *planRunner) bestDir(n *node, id kafka.TopicIDPartition) (best *partitionDir, err error) {
	all := n.byID[id]
	if i := slices.IndexFunc(all, func(f *partitionDir) bool { return f.State == layout.Live }); i >= 0 {
		return all[i], nil
	}
	end := int64(-1)
	for _, f := range all {
		err := p.readLog(f, func(l *storedLog) error {
			if l.exists && l.EndOffset() > end {
				best, end = f, l.EndOffset()
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return best, nil
}
