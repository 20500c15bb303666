package inspect

import (
	"cmp"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"tidemark/internal/checkpoint"
	"tidemark/internal/metadata"
	"tidemark/vfs"
)

// absent is a partition that belongs into a log directory and has no folder there.
type absent struct {
	checkpoint.TopicPartition
	id metadata.UUID // of the topic; zero without a metadata log
	trace
}

// inventory lists the partitions in a log directory, and what says which ones belong there, at one moment.
type inventory struct {
	state    *dirState
	settings *Settings
	metadata *storedMetadata
	folders  map[checkpoint.TopicPartition]marks
	inUse    bool
}

// marks are the kinds of folders that there are of one partition.
type marks struct{ plain, future, stray, deleted bool }

// takeInventory lists a log directory. The listing comes before the metadata: a partition that was deleted between the
// two is not looked for.
func takeInventory(fsys vfs.FS, dir string, s *Settings, inUse bool) (*inventory, error) {
	v := &inventory{folders: make(map[checkpoint.TopicPartition]marks), settings: s, inUse: inUse}
	err := vfs.EachEntry(fsys, dir, func(e fs.DirEntry) error {
		name, ok := parseFolder(e.Name())
		if folder, lost := isFolder(fsys, dir, e); ok && (folder || lost != nil) {
			v.note(name)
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
		s.readAgain(dir)
	}
	v.metadata = s.metadata(dir)
	return v, nil
}

func (v *inventory) note(name folderName) {
	tp := checkpoint.TopicPartition{Topic: name.topic, Partition: name.partition}
	m := v.folders[tp]
	switch name.mark {
	case "future":
		m.future = true
	case "stray":
		m.stray = true
	case "delete":
		m.deleted = true
	default:
		m.plain = true
	}
	v.folders[tp] = m
}

// absent lists the partitions that are not there, by name.
func (v *inventory) absent() []absent {
	out := v.absentByCheckpoints()
	if v.metadata.whole && v.state.node != nil {
		out = v.absentByMetadata()
	}
	slices.SortFunc(out, func(a, b absent) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return out
}

// absentByMetadata goes by what the metadata log says of this directory.
func (v *inventory) absentByMetadata() (out []absent) {
	image, node := v.metadata.image, v.state.node
	broker := image.Broker(node.NodeID)
	alone := broker == nil || len(broker.LogDirs) <= 1
	for topic := range image.Topics() {
		for id, p := range topic.Partitions() {
			dir, here := p.Directory(node.NodeID)
			tp := checkpoint.TopicPartition{Topic: topic.Name, Partition: id}
			folders, known := v.folders[tp], v.state.trace(tp)
			switch {
			case !here, folders.plain, folders.future:
				continue
			case dir.Reserved() && !alone && known.file == "":
				continue // it may be in another directory
			case !dir.Reserved() && dir != metadata.UUID(node.DirectoryID):
				continue
			}
			if known.file != "" && v.uncertain() && v.settings.history(v.state.path).replacedTopic(topic) {
				known = trace{}
			}
			if known.file == "" && (v.inUse || v.state.recorded() || v.settings.history(v.state.path).justMade(topic.ID)) {
				continue // it is being made, or never was
			}
			out = append(out, absent{tp, topic.ID, known})
		}
	}
	return out
}

// uncertain reports whether the checkpoints may be older than the rest.
func (v *inventory) uncertain() bool { return v.inUse || !v.state.clean }

// recorded reports whether the checkpoints name every partition that there was: a clean stop writes them.
func (s *dirState) recorded() bool { return s.clean && len(s.recovery)+len(s.high) > 0 }

// absentByCheckpoints goes by the checkpoints, for want of a metadata log. They may name a partition that was deleted
// or moved away a moment ago, unless the broker has stopped in good order. For a while its files are there under
// another name.
func (v *inventory) absentByCheckpoints() (out []absent) {
	if v.inUse {
		return nil
	}
	seen := make(map[checkpoint.TopicPartition]bool)
	for _, f := range v.state.offsetFiles() {
		for tp := range *f.lines {
			folders := v.folders[tp]
			if seen[tp] || folders.plain || folders.future || folders.stray || folders.deleted && !v.state.clean {
				continue
			}
			seen[tp] = true
			out = append(out, absent{TopicPartition: tp, trace: v.state.trace(tp)})
		}
	}
	return out
}

// fetchRecords advises on missing records.
const fetchRecords = "none: copy what is missing from the original or another replica, before a broker starts here"

// finding reports a partition that is not there.
func (a absent) finding(dir string) Finding {
	return partitionMissing(Target{Dir: filepath.Join(dir, a.String()), LogDir: dir, Topic: a.Topic,
		Partition: a.Partition}, "is missing", a.trace)
}

// partitionMissing reports a partition whose records are not there.
func partitionMissing(t Target, how string, known trace) Finding {
	return Finding{
		Severity: Error, Kind: PartitionMissing, File: t.Dir, Pos: -1, Offset: -1, base: -1, missing: known.end,
		Type: "finding", Topic: t.Topic, Partition: t.Partition, Count: 1,
		What: fmt.Sprintf("%s %s: %s", t.Name(), how, known.since(0)),
		Breaks: "its records are not in this copy; a broker that starts here makes the partition anew, empty, and then " +
			"nothing shows the loss any more",
		Repair: fetchRecords,
	}
}

// since says which records from an offset on there were, and by which file that is known.
func (t trace) since(from int64) string {
	switch n := t.end - from; {
	case t.file == "":
		return "the metadata log places it in this directory, and no checkpoint shows how many records it had"
	case n <= 0:
		return t.file + " shows that it had no records"
	case n == 1:
		return fmt.Sprintf("%s shows 1 record (offset %d)", t.file, from)
	default:
		return fmt.Sprintf("%s shows up to %d records (offsets %d to %d)", t.file, n, from, t.end-1)
	}
}
