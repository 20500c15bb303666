package verify

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/vfs"
)

// missingPartition is a partition that belongs in a log directory but has no directory there.
type missingPartition struct {
	kafka.TopicPartition
	id      kafka.UUID // topic id; zero without a metadata log
	reached dataloss.Bound
}

// inventory holds the partition directories of a log directory at one moment, and the files that say which partition
// directories should be there.
type inventory struct {
	state     *dirState
	histories topicHistoryCache
	metadata  *target.Metadata
	dirs      map[kafka.TopicPartition][]layout.State
	inUse     bool
}

// takeInventory lists the directories before it reads the metadata, so that a partition that is deleted in between does
// not count as missing.
func takeInventory(fsys vfs.FS, dir string, s *target.Settings, past topicHistoryCache, inUse bool,
) (*inventory, error) {
	v := &inventory{dirs: make(map[kafka.TopicPartition][]layout.State), histories: past, inUse: inUse}
	err := vfs.EachEntry(fsys, dir, func(e fs.DirEntry) error {
		name, ok := layout.ParsePartitionDir(e.Name())
		directory, lost := isDir(fsys, dir, e)
		if ok && (directory || lost != nil) && !layout.IsForeign(fsys, dir, e.Name()) {
			tp := kafka.TopicPartition{Topic: name.Topic, Partition: name.Partition}
			v.dirs[tp] = append(v.dirs[tp], name.State)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if v.state, err = readDirState(fsys, dir, func(string, *checkpoint.MalformedError) {}); err != nil {
		return nil, err
	}
	if inUse {
		s.ForgetMetadata(dir)
	}
	v.metadata = s.Metadata(dir)
	return v, nil
}

// has reports whether a partition has a directory in one of the states.
func (v *inventory) has(tp kafka.TopicPartition, states ...layout.State) bool {
	return slices.ContainsFunc(v.dirs[tp], func(s layout.State) bool { return slices.Contains(states, s) })
}

// missingPartitions returns the missing partitions, sorted by name.
func (v *inventory) missingPartitions() []missingPartition {
	out := v.missingByCheckpoints()
	if v.metadata.Complete && v.state.node != nil {
		out = v.missingByMetadata()
	}
	slices.SortFunc(out, func(a, b missingPartition) int { return a.Compare(b.TopicPartition) })
	return slices.Compact(out)
}

// missingByMetadata returns the partitions that the metadata log assigns to this directory and that have no directory.
//
// A reserved directory id means that the metadata does not say which log directory has the replica. The partition then
// belongs here only if the broker has no other directory, or if a checkpoint here lists it.
func (v *inventory) missingByMetadata() (out []missingPartition) {
	image, node := v.metadata.Image, v.state.node
	broker := image.Broker(node.NodeID)
	onlyDir := broker == nil || len(broker.LogDirs) <= 1
	listsAll := v.state.Clean && len(v.state.RecoveryPoints)+len(v.state.HighWatermarks) > 0
	for topic := range image.Topics() {
		for id, p := range topic.Partitions() {
			dir, assigned := p.Directory(node.NodeID)
			tp := kafka.TopicPartition{Topic: topic.Name, Partition: id}
			switch {
			case !assigned, v.has(tp, layout.Live, layout.Future), !dir.Reserved() && dir != node.DirectoryID:
				continue
			case dir.Reserved() && !onlyDir && v.state.Reached(tp).File == "":
				continue // it may be in another directory
			}
			h := v.histories.ofTopic(topic, v.state, v.inUse)
			h.Created = h.Created && !listsAll
			if reached, existed := v.state.Existed(tp, h); existed {
				out = append(out, missingPartition{tp, topic.ID, reached})
			}
		}
	}
	return out
}

// missingByCheckpoints is the fallback without a metadata log. Unless the broker stopped cleanly, the checkpoints may
// still list a partition that was just deleted or moved. A renamed directory of the partition reveals that case.
func (v *inventory) missingByCheckpoints() (out []missingPartition) {
	if v.inUse {
		return nil
	}
	s := v.state
	for _, entries := range []checkpoint.Offsets{s.RecoveryPoints, s.HighWatermarks, s.StartOffsets, s.FirstDirty} {
		for tp := range entries {
			if !v.has(tp, layout.Live, layout.Future, layout.Stray) && (s.Clean || !v.has(tp, layout.Deleted)) {
				out = append(out, missingPartition{TopicPartition: tp, reached: s.Reached(tp)})
			}
		}
	}
	return out
}

// copyMissing is the repair advice for all findings about missing records.
const copyMissing = "none: copy the missing files from the original or another replica before a broker starts here"

func partitionMissing(t target.Target, how string, known dataloss.Bound) Finding {
	f := errorIn(t, PartitionMissing, t.Dir, fmt.Sprintf("%s %s: %s", t.Name(), how, recordsSince(known, 0)),
		"its records are not in this copy; Tidemark keeps the partition offline, and Kafka recreates it empty",
		copyMissing)
	f.missing = known.Offset
	return f
}

// recordsSince describes the records that existed at or after an offset, and names the file that shows them.
func recordsSince(known dataloss.Bound, from int64) string {
	switch n := known.Offset - from; {
	case known.File == "":
		return "the metadata log assigns it to this directory, and no checkpoint shows how many records it had"
	case n <= 0:
		return known.File + " shows that it had no records"
	case n == 1:
		return fmt.Sprintf("%s shows 1 record (offset %d)", known.File, from)
	default:
		return fmt.Sprintf("%s shows up to %d records (offsets %d to %d)", known.File, n, from, known.Offset-1)
	}
}

// missingFrom reports the missing partitions of a log directory and returns the latest inventory. In a directory in
// use, a partition counts only if it is missing in every check.
func (v *verifier) missingFrom(dir string) (*inventory, error) {
	var missing []missingPartition
	var seen *inventory
	for attempt := 1; ; attempt++ {
		inUse, _, err := target.LockHolder(v.fs, dir)
		if err != nil {
			return nil, err
		}
		inUse = inUse && !v.o.Locked
		if seen, err = takeInventory(v.fs, dir, v.o.Settings, v.histories, inUse); err != nil {
			return nil, err
		}
		now := seen.missingPartitions()
		if attempt > 1 {
			now = slices.DeleteFunc(now, func(a missingPartition) bool {
				return !slices.ContainsFunc(missing, func(b missingPartition) bool {
					return a.TopicPartition == b.TopicPartition && a.id == b.id
				})
			})
		}
		if missing = now; !inUse || len(missing) == 0 || attempt == checksInUse {
			break
		}
		if err := v.pause(); err != nil {
			return nil, err
		}
	}
	for _, a := range missing {
		if v.wanted(a.TopicPartition) {
			t := target.Target{Dir: filepath.Join(dir, a.String()), LogDir: dir, Topic: a.Topic, Partition: a.Partition}
			v.report([]Finding{partitionMissing(t, "is missing", a.reached)})
		}
	}
	return seen, nil
}
