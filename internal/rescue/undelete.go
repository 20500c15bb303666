package rescue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"tidemark/internal/commitlog"
	"tidemark/internal/controller"
	"tidemark/internal/inspect"
	"tidemark/internal/layout"
	"tidemark/internal/metadata"
)

// UndeleteOptions select the topics that [Undelete] restores.
type UndeleteOptions struct {
	// Wanted selects topics by their old name and their id. If it is nil, all topics with folders are restored.
	Wanted func(name, id string) bool
	// As is a new name, if one topic is selected.
	As string
	// Partial restores a topic even if some of its folders are gone. Those partitions are then empty.
	Partial bool
}

// Topic describes a topic that Undelete restores.
type Topic struct {
	Type       string            `json:"type"` // "topic"
	Topic      string            `json:"topic"`
	TopicID    string            `json:"topicId"`
	RestoredAs string            `json:"restoredAs"`
	DeletedMs  int64             `json:"deletedMs"` // -1 if unknown
	Partitions int               `json:"partitions"`
	SizeBytes  int64             `json:"sizeBytes"`
	Configs    map[string]string `json:"configs"`
}

// deletedPartition is a partition on its way back.
type deletedPartition struct {
	from, to         *folder // from is nil if the folder is gone
	start, end, size int64
}

type undeletion struct {
	*plan
	UndeleteOptions
	node   *node
	topics []*deletedTopic
	byName map[string]*deletedTopic // by old name
}

// Undelete restores deleted topics of a single node with their ids, configs and committed offsets.
//
// The metadata comes last. A broker that starts after an interruption therefore sees no topic without its records; at
// worst it renames the folders to -stray, where the next call finds them.
func Undelete(ctx context.Context, dirs []string, o Options, which UndeleteOptions) (*Summary, error) {
	return run(ctx, o, func(p *plan) (err error) {
		u := &undeletion{plan: p, UndeleteOptions: which, byName: map[string]*deletedTopic{}}
		if u.node, err = p.readNode(dirs, p.lock); err != nil {
			return err
		}
		if err := u.check(); err != nil {
			return err
		}
		if err := u.choose(); err != nil || len(u.topics) == 0 {
			return err
		}
		u.planFolders()
		if err := errors.Join(u.planOffsets(), u.warnOfShareGroups()); err != nil {
			return err
		}
		u.planMetadata()
		u.planSnapshot(u.node.home)
		return nil
	})
}

func (u *undeletion) check() error {
	n := u.node
	if err := controller.CheckTopicName(u.As); u.As != "" && err != nil {
		return fmt.Errorf("--as: %w", err)
	}
	switch err := n.checkOneNode(); {
	case err != nil:
		return err
	case u.As == layout.MetadataTopic:
		return fmt.Errorf("--as: %s is the name of the metadata log", u.As)
	case n.stored == nil:
		return errNoMetadata
	case n.inCluster():
		return fmt.Errorf("%s belongs to a cluster of the nodes %v, whose metadata one node cannot change; to save the "+
			"records, keep the brokers stopped, run tidemark log as-of on each with a time before the deletion, and "+
			"read the copies with tidemark serve --read-only", n.home.path, n.stored.Nodes())
	case n.stored.End != n.stored.Image.Offset()+1:
		return errors.New("the metadata log ends inside a transaction: start the broker with " +
			"log.segment.delete.delay.ms=86400000, which keeps deleted topics for a day, and stop it again")
	case u.Partial:
		return nil
	}
	return n.checkComplete()
}

// choose fills u.topics, and reports the selected topics that cannot be restored.
func (u *undeletion) choose() error {
	all, err := u.findDeleted(u.node)
	if err != nil {
		return err
	}
	namesakes := map[string]int{}
	all = slices.DeleteFunc(all, func(t *deletedTopic) bool { return u.Wanted != nil && !u.Wanted(t.name, t.id.String()) })
	for _, t := range all {
		if t.hasFolders {
			namesakes[t.name]++
		}
	}
	if u.As != "" && len(namesakes) > 1 {
		return fmt.Errorf("--as names one topic, but %d are selected: choose one with --topic", len(namesakes))
	}
	if u.Wanted != nil && len(all) == 0 {
		u.leave("not-found", "no deleted topic matches; without --topic and --topic-id, the command lists them all")
	}
	for _, t := range all {
		switch t.newName = cmp.Or(u.As, t.name); {
		case !t.hasFolders && u.Wanted != nil && namesakes[t.name] == 0:
			u.leave("gone", "%s: the broker has already removed its files; restore a backup", u.title(t))
		case !t.hasFolders:
		case namesakes[t.name] > 1:
			u.leave("ambiguous", "%s: several deleted topics had this name; choose one with --topic-id", u.title(t))
		case len(t.states) > maxPartitions:
			u.leave("too-large", "%s: more than %d partitions are not supported", u.title(t), maxPartitions)
		case u.rival(t) != "":
			u.leave("name-taken", "%s: %s is in the way; choose another name with --as", u.title(t), u.rival(t))
		default:
			if err := u.take(t); err != nil {
				return err
			}
		}
	}
	return nil
}

func (u *undeletion) title(t *deletedTopic) string {
	if t.deletedMs < 0 {
		return fmt.Sprintf("topic %s (id %v)", t.name, t.id)
	}
	return fmt.Sprintf("topic %s (id %v, deleted %s)", t.name, t.id, inspect.FormatTime(t.deletedMs, u.Zone))
}

// rival describes what already has the topic's new name, or returns "".
func (u *undeletion) rival(t *deletedTopic) string {
	image := u.node.stored.Image
	if image.Topic(t.newName) != nil {
		return "the existing topic " + t.newName
	}
	if other := image.MixedUpWith(t.newName); other != "" {
		return "the existing topic " + other
	}
	for _, f := range liveFolders(u.node.folders, t.newName) {
		if f.id != t.id {
			return "the folder " + f.path
		}
	}
	return ""
}

// take finds the folders of a topic and adds it to u.topics, unless some are missing.
func (u *undeletion) take(t *deletedTopic) error {
	var missing []int32
	size := int64(0)
	for number := range int32(len(t.states)) {
		part, err := u.findPartition(t, number)
		if err != nil {
			return err
		}
		if part.from == nil {
			missing = append(missing, number)
		}
		t.partitions, size = append(t.partitions, part), size+part.size
	}
	if len(missing) > 0 && !u.Partial {
		u.leave("gone", "%s: the folders of the partitions %v are gone; --partial restores them as empty", u.title(t),
			missing)
		return nil
	}
	u.topics, u.byName[t.name] = append(u.topics, t), t
	u.Report(Topic{Type: "topic", Topic: t.name, TopicID: t.id.String(), RestoredAs: t.newName, DeletedMs: t.deletedMs,
		Partitions: len(t.partitions), SizeBytes: size, Configs: t.configs})
	if t.deletedMs < 0 {
		u.warn("no-history", "%s is not in the metadata log: its folders give the number of partitions, and it gets "+
			"unlimited retention in place of its configs", u.title(t))
	}
	return nil
}

func (u *undeletion) findPartition(t *deletedTopic, number int32) (part deletedPartition, err error) {
	if part.from, err = u.bestFolder(u.node, partitionID{t.id, number}); part.from == nil {
		part.to = u.node.dataDirectory().liveFolder(t.newName, number, t.id)
		return part, err
	}
	part.to = part.from.dir.liveFolder(t.newName, number, t.id)
	err = u.readLog(part.from, func(l *storedLog) (err error) {
		part.end, part.size = l.EndOffset(), sizeOf(l.segments)
		part.start, err = l.deletedStart()
		return err
	})
	return part, err
}

// planFolders recovers each log, because brokers do not close a deleted one. The checkpoints may still describe another
// topic of the same name, so they are corrected before a folder takes that name.
func (u *undeletion) planFolders() {
	read := sync.OnceValues(func() (decisions, error) {
		return u.readDecisions(u.node.folders, func(topic string, startMs int64) bool {
			return u.byName[topic] != nil && startMs < u.byName[topic].reusedMs
		})
	})
	var renames []step
	for _, t := range u.topics {
		for _, part := range t.partitions {
			for _, d := range u.node.dirs {
				d.dropCheckpoints(part.to.key())
			}
			if part.from == nil { // under a name that does no harm if the folder stays incomplete
				name := layout.Folder{Topic: t.newName, Partition: part.to.Partition, State: layout.Deleted}
				part.from = &folder{Folder: name, dir: part.to.dir, path: part.to.dir.file(name.Name(t.id)), id: t.id}
				u.add(step{file: part.from.path, what: "create it empty", do: func() error { return u.createEmpty(part.from) }})
			} else {
				u.add(step{file: part.from.path, readBytes: part.size, do: func() error { return u.recoverLog(t, part, read) },
					what: fmt.Sprintf("check the log (start %d, end %d) and rebuild its indexes", part.start, part.end)})
			}
			renames = append(renames, step{file: part.from.path, what: "rename it to " + part.to.key().String(),
				do: func() error { return u.rename(part) }})
		}
	}
	for _, d := range u.node.dirs {
		u.add(step{file: d.path, what: "update the checkpoint files", do: func() error { return u.writeCheckpoints(d) }})
	}
	u.steps = append(u.steps, renames...)
}

func (u *undeletion) recoverLog(t *deletedTopic, part deletedPartition, read func() (decisions, error)) error {
	defer u.advance(part.size)
	return u.changeLog(part.from, t.configs, 0, func(log *commitlog.Log) error {
		old := part.to.key()
		old.Topic = t.name
		if err := u.endTransactions(log, old, t.name == t.newName, read); err != nil {
			return err
		}
		if offset, damaged := log.FirstDamage(); damaged {
			u.warn("damage", "%v is damaged at offset %d; see tidemark log verify", part.to.key(), offset)
		}
		state := *t.states[old.Partition]
		epoch, _ := log.LatestEpoch()
		state.LeaderEpoch = max(state.LeaderEpoch, epoch)
		t.states[old.Partition] = &state
		part.to.dir.setCheckpoints(part.to.key(), log, part.start)
		return nil
	})
}

func (u *undeletion) rename(part deletedPartition) error {
	if part.from.path != part.to.path {
		if err := u.FS.Rename(part.from.path, part.to.path); err != nil {
			return err
		}
	}
	return u.FS.SyncDir(part.to.dir.path)
}

func (u *undeletion) planMetadata() {
	stored, f := u.node.stored, u.node.home.metadataFolder()
	appendAll := func(log *commitlog.Log) error {
		if log.EndOffset() != stored.End {
			return fmt.Errorf("the log ends at offset %d, but its snapshot at %d", log.EndOffset(), stored.End)
		}
		for _, t := range u.topics {
			if err := u.appendMetadata(log, stored.Epoch, u.records(t)); err != nil {
				return err
			}
		}
		return nil
	}
	u.add(step{file: f.path, what: "append the topics with their ids and configs", do: func() error {
		return u.withoutCleanMarker(f.dir, func() error { return u.changeLog(f, nil, 0, appendAll) })
	}})
}

// records returns the metadata records that create a topic again.
func (u *undeletion) records(t *deletedTopic) []metadata.Record {
	records := []metadata.Record{{Body: &metadata.TopicRecord{Name: t.newName, TopicID: t.id}}}
	for _, key := range slices.Sorted(maps.Keys(t.configs)) {
		records = append(records, metadata.Record{Body: &metadata.ConfigRecord{
			ResourceType: metadata.ResourceTopic, ResourceName: t.newName, Name: key, Value: new(t.configs[key])}})
	}
	broker, level := u.node.id(), u.node.stored.Image.MetadataVersion()
	for i, part := range t.partitions {
		records = append(records, soleReplica(t.states[i], broker, part.to.dir).Record(t.id, int32(i), level))
	}
	return records
}
