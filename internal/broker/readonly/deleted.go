package readonly

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"path/filepath"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/logdir"
	"tidemark/vfs"
)

// savedDeletedDirs returns the -delete directories that an operator has saved in dir. Those inside a log directory are
// served only if they are passed explicitly, because its broker would not serve them either.
func savedDeletedDirs(fsys vfs.FS, dir string) (saved []layout.Location) {
	entries, err := fsys.ReadDir(dir)
	if err != nil || layout.IsLogDir(entries) { // layout.FindPartitionDirs reports the error
		return nil
	}
	for _, e := range entries {
		partitionDir, ok := layout.ParsePartitionDir(e.Name())
		if isFolder, _ := vfs.IsFolder(fsys, dir, e); ok && isFolder && partitionDir.State == layout.Deleted {
			saved = append(saved, layout.Location{PartitionDir: partitionDir, Path: filepath.Join(dir, e.Name())})
		}
	}
	return saved
}

// deletedReplica is a -delete directory. If it cannot be read, it ranks below all others of its partition.
type deletedReplica struct {
	layout.Location
	epoch      int32
	start, end int64
}

// outranks reports whether r is a better copy than other. As in follower truncation, the later leader epoch wins,
// because records beyond the end of a later leader's log were never committed.
func (r deletedReplica) outranks(other deletedReplica) bool {
	return cmp.Or(cmp.Compare(r.epoch, other.epoch), cmp.Compare(r.end, other.end), cmp.Compare(other.start, r.start)) > 0
}

// deletedTopic holds the best replica of each partition of one topic id.
type deletedTopic struct {
	name      string
	id        kafka.UUID
	writtenMs int64 // latest modification time of any segment
	best      map[int32]deletedReplica
}

// addDeleted adds the -delete directories. Call it after all other directories were added, because those take
// precedence.
func (f *Inventory) addDeleted(partitionDirs []layout.Location) error {
	for _, t := range f.groupDeleted(partitionDirs) {
		name := f.nameFor(t)
		for _, partition := range slices.Sorted(maps.Keys(t.best)) {
			r := t.best[partition]
			tp := kafka.TopicPartition{Topic: name, Partition: partition}
			if _, taken := f.paths[tp]; taken {
				continue
			}
			r.Topic = name
			if err := f.addPartitionDir(r.Path, r.Location); err != nil {
				return err
			}
			if err := f.markStart(r); err != nil {
				f.log.Warn("cannot find the log start offset of a deleted partition", "folder", r.Path, "error", err)
			}
			f.log.Info("serving a deleted partition", "partition", tp.String(), "folder", r.Path, "end_offset", r.end)
		}
		if name != t.name {
			f.log.Warn("several topics have had this name, so a deleted one is served under a different name", "topic", t.name,
				"id", t.id.String(), "served_as", name)
		}
	}
	return nil
}

// markStart hides the records that DeleteRecords has removed. The marker stays in memory.
func (f *Inventory) markStart(r deletedReplica) error {
	start, err := target.DeletedStart(f.fs, r.Path)
	if err != nil || start <= r.start {
		return err
	}
	return logdir.MarkStart(f.fs, r.Path, start)
}

// groupDeleted returns the topics in the order in which they were last written.
func (f *Inventory) groupDeleted(partitionDirs []layout.Location) (topics []*deletedTopic) {
	type key struct {
		name string
		id   kafka.UUID
	}
	known := map[key]*deletedTopic{}
	for _, partitionDir := range partitionDirs {
		id, _ := checkpoint.ReadPartitionMetadata(f.fs, filepath.Join(partitionDir.Path, checkpoint.PartitionMetadataFile))
		t := known[key{partitionDir.Topic, id}]
		if t == nil {
			t = &deletedTopic{name: partitionDir.Topic, id: id, best: map[int32]deletedReplica{}}
			known[key{partitionDir.Topic, id}] = t
			topics = append(topics, t)
		}
		r, writtenMs := f.measure(partitionDir)
		t.writtenMs = max(t.writtenMs, writtenMs)
		if other, twice := t.best[r.Partition]; !twice || r.outranks(other) {
			t.best[r.Partition] = r
		}
	}
	last := func(t *deletedTopic) int64 { // partitions without a topic id go last, so they can join a known topic
		if t.id == kafka.ZeroUUID {
			return math.MaxInt64
		}
		return t.writtenMs
	}
	slices.SortStableFunc(topics, func(a, b *deletedTopic) int { return cmp.Compare(last(a), last(b)) })
	return topics
}

// measure returns the offsets and the last leader epoch of a -delete directory, and when a segment was last modified,
// in Unix milliseconds. The epoch is -1 if the directory is unreadable or truncated.
func (f *Inventory) measure(partitionDir layout.Location) (r deletedReplica, writtenMs int64) {
	r = deletedReplica{Location: partitionDir, epoch: -1}
	var err error
	r.start, r.end, err = commitlog.EachSegment(commitlog.Options{FS: f.fs, Dir: partitionDir.Path,
		Topic:     partitionDir.Topic,
		Partition: partitionDir.Partition, Config: commitlog.DefaultConfig()}, func(s commitlog.SegmentInfo) error {
		if info, err := f.fs.Stat(filepath.Join(partitionDir.Path, layout.FileName(s.BaseOffset, layout.Log))); err == nil {
			writtenMs = max(writtenMs, info.ModTime().UnixMilli())
		}
		return nil
	})
	epochs, epochsErr := checkpoint.OpenLeaderEpochs(f.fs, filepath.Join(partitionDir.Path, checkpoint.LeaderEpochFile))
	if err == nil && epochsErr == nil {
		if latest, known := epochs.Latest(); known && latest.StartOffset <= r.end { // otherwise the copy is truncated
			r.epoch = latest.Epoch
		}
	}
	return r, writtenMs
}

// nameFor returns the name to serve a topic under. The first topic with a name keeps it, as in "log undelete
// --replace".
func (f *Inventory) nameFor(t *deletedTopic) string {
	suffix := "-newer"
	if partitionDir, _ := layout.PartitionDirAt(f.idFrom[t.name]); partitionDir.State != layout.Deleted {
		suffix = "-deleted"
	}
	for n, name := 1, t.name; ; n++ {
		if id, taken := f.ids[name]; !taken || id == t.id || t.id == kafka.ZeroUUID {
			return name
		}
		name = t.name + suffix
		if n > 1 {
			name += fmt.Sprint("-", n)
		}
	}
}
