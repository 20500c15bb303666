package inspect

import (
	"cmp"
	"path/filepath"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// CurrentReplicas returns the most recent replica of each partition. That is the one with the highest leader epoch,
// because a longer one may have diverged, and among those the longest. It drops a deleted topic whose successor is
// among the targets. Copies without common offsets, and topics of different clusters, are all kept.
func CurrentReplicas(fsys vfs.FS, targets []target.Target, settings *target.Settings) (out []target.Target) {
	type partition struct {
		topicID kafka.UUID
		name    string
	}
	ids := topicIDs(fsys, targets, settings)
	isReplaced := findReplacedTopics(fsys, targets, ids, settings)
	indexOf := map[partition]int{}
	for _, t := range targets {
		if isReplaced(t) {
			continue
		}
		key := partition{ids[t.Dir], t.Name()}
		i, seen := indexOf[key]
		if !seen {
			indexOf[key] = len(out)
			out = append(out, t)
			continue
		}
		switch this, other := readReplica(fsys, t), readReplica(fsys, out[i]); {
		case this.isDisjoint(other):
			out = append(out, t)
		case cmp.Or(cmp.Compare(this.epoch, other.epoch), cmp.Compare(this.end, other.end)) > 0:
			out[i] = t
		}
	}
	return out
}

// topicIDs returns the id for each directory, which is zero if it is unknown.
func topicIDs(fsys vfs.FS, targets []target.Target, settings *target.Settings) map[string]kafka.UUID {
	ids := map[string]kafka.UUID{}
	if !slices.ContainsFunc(targets, func(t target.Target) bool { return t.LogDir != targets[0].LogDir }) {
		return ids // one log directory has no two topics of the same name
	}
	for _, t := range targets {
		id, err := checkpoint.ReadPartitionMetadata(fsys, filepath.Join(t.Dir, layout.PartitionMetadataFile))
		if err != nil {
			id, _ = settings.TopicID(t)
		}
		ids[t.Dir] = id
	}
	return ids
}

// findReplacedTopics returns a test for the partitions that a stopped broker has kept of a topic that was deleted and
// created again. The newest metadata log of each cluster has the current ids.
func findReplacedTopics(fsys vfs.FS, targets []target.Target, ids map[string]kafka.UUID, settings *target.Settings,
) func(target.Target) bool {
	clusterOf, newest, present := map[string]string{}, map[string]*metadata.Image{}, map[kafka.UUID]bool{}
	for _, t := range targets {
		present[ids[t.Dir]] = true
		if _, seen := clusterOf[t.LogDir]; seen || ids[t.Dir] == kafka.ZeroUUID {
			continue
		}
		node, _ := checkpoint.ReadMetaProperties(fsys, filepath.Join(t.LogDir, layout.MetaPropertiesFile))
		clusterOf[t.LogDir] = node.ClusterID
		image, best := settings.ClusterImage(t.LogDir), newest[node.ClusterID]
		if node.ClusterID != "" && (best == nil || image.Offset() > best.Offset()) {
			newest[node.ClusterID] = image
		}
	}
	return func(t target.Target) bool {
		image := newest[clusterOf[t.LogDir]]
		if image == nil || ids[t.Dir] == kafka.ZeroUUID {
			return false
		}
		current := image.Topic(t.Topic)
		return current != nil && current.ID != ids[t.Dir] && present[current.ID]
	}
}

// replicaState is -1 in the fields that cannot be read.
type replicaState struct {
	start, end int64
	epoch      int32
}

func readReplica(fsys vfs.FS, t target.Target) replicaState {
	s := replicaState{-1, -1, -1}
	log, err := target.OpenLog(fsys, t, commitlog.DefaultConfig())
	if err != nil {
		return s
	}
	defer log.Close()
	s.start, s.end = log.StartOffset(), log.EndOffset()
	name := filepath.Join(t.Dir, layout.LeaderEpochFile)
	if data, err := vfs.ReadFile(fsys, name); err == nil {
		entries, _ := checkpoint.ParseEpochs(name, data)
		s.epoch = checkpoint.EpochAt(entries, s.end)
	}
	return s
}

func (s replicaState) isDisjoint(other replicaState) bool {
	return s.start < s.end && other.start < other.end && (s.end <= other.start || other.end <= s.start)
}
