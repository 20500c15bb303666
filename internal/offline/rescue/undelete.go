package rescue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"tidemark/internal/config"
	"tidemark/internal/human"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/target"
	"tidemark/internal/offline/targetconfig"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/tier/state"
	"tidemark/vfs"
)

// If a transaction ended after the deletion, the command appends its missing marker. If compaction has removed the
// coordinator's decision, it aborts the transaction and prints a warning. A tiered topic gets its remote records back
// only if Tidemark deleted it, because Kafka removes the objects immediately. Kafka does not keep the log start offset
// of a deleted partition. If Kafka deleted the topic, and kafka-delete-records had deleted exactly up to the start of a
// leader epoch, the deleted records in the oldest segment reappear.

// UndeleteOptions select the topics that [Undelete] restores.
type UndeleteOptions struct {
	// Wanted selects topics by their old name and their id. If it is nil, all topics with directories are restored.
	Wanted func(name, id string) bool
	// Patterns are the values of --topic. Each is expected to match a deleted topic that Wanted selects.
	Patterns []string
	// As is a new name, if one topic is selected.
	As string
	// Replace renames an existing topic that occupies the restored topic's name. The renamed topic keeps its id, records,
	// configs and committed offsets.
	Replace bool
	// KeepAs is the new name of the replaced topic, if one topic is selected. By default, "-newer" is appended.
	KeepAs string
	// Partial restores a topic even if some of its directories are gone. Those partitions are then empty.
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

type undeletion struct {
	*planRunner
	UndeleteOptions
	node     *node
	topics   []*deletedTopic
	replaced []*deletedTopic // the existing topics that are renamed
	remote   *state.Table    // set if a selected topic has directories
}

// Undelete restores deleted topics of a single node with their ids, configs and committed offsets.
//
// The metadata comes last. A broker that starts after an interruption therefore sees no topic without its records; at
// worst it renames the directories to -stray, where the next call finds them. While a topic is replaced, no broker
// starts.
func Undelete(ctx context.Context, dirs []string, o Options, which UndeleteOptions) (*Summary, error) {
	return run(ctx, o, func(p *planRunner) (err error) {
		u := &undeletion{planRunner: p, UndeleteOptions: which}
		if u.node, err = p.readNode(dirs, p.lock); errors.Is(err, vfs.ErrLocked) {
			return fmt.Errorf("%w\nif this node is part of a cluster, %s", err, ClusterAdvice)
		} else if err != nil {
			return err
		}
		for _, prepare := range []func() error{which.check, u.check, u.choose, u.checkResumed, u.planTopics} {
			if err := prepare(); err != nil {
				return err
			}
		}
		if len(u.topics) > 0 || u.node.replacing != nil {
			u.planSnapshot(u.node.home)
		}
		if len(u.replaced) > 0 || u.node.replacing != nil {
			u.planUnblockStartup()
		}
		return nil
	})
}

func (u *undeletion) planTopics() error {
	if len(u.topics) == 0 {
		return nil
	}
	if len(u.replaced) > 0 {
		u.planBlockStartup()
		for _, newer := range u.replaced {
			u.planCancelMoves(newer)
		}
		u.planDirs(u.replaced)
	}
	u.planDirs(u.topics)
	return errors.Join(u.planOffsets(), u.warnOfShareGroups(), u.planMetadata())
}

func (o UndeleteOptions) check() error {
	for _, flag := range [][2]string{{"--as", o.As}, {"--keep-as", o.KeepAs}} {
		if flag[1] == kafka.MetadataTopic {
			return fmt.Errorf("%s: %s is the name of the metadata log", flag[0], flag[1])
		}
		if err := config.CheckTopicName(flag[1]); flag[1] != "" && err != nil {
			return fmt.Errorf("%s: %w", flag[0], err)
		}
	}
	if o.KeepAs != "" && !o.Replace {
		return errors.New("--keep-as renames the topic that is replaced: add --replace")
	}
	return nil
}

// ClusterAdvice explains how to restore a deleted topic in a cluster.
const ClusterAdvice = `the cluster can keep running while you recover the records:
  1. Copy the TOPIC-*-delete directories of all brokers to a directory SAVED, outside log.dirs,
     before the brokers remove them (cp -a; on the same file system, cp -al is instant).
  2. tidemark serve --read-only SAVED --listen 127.0.0.1:9192 --set tidemark.admin.listener=
  3. Create the topic again, with its number of partitions and its configs.
  4. tidemark copy-topic --from 127.0.0.1:9192 --bootstrap-server HOST:PORT --topic TOPIC
The records get new offsets, so set the groups' positions afterwards.`

func (u *undeletion) check() error {
	n := u.node
	switch err := n.checkOneNode(); {
	case err != nil:
		return err
	case n.replacing != nil && !u.Replace:
		return n.checkFinished()
	case n.stored == nil:
		return errNoMetadata
	case n.stored.Image.MetadataVersion() == 0:
		return cmp.Or(n.stored.Image.CheckVersioned(), errNoMetadata)
	case n.inCluster():
		return fmt.Errorf("%s belongs to a cluster of the nodes %v, whose metadata one node cannot change; %s",
			n.home.path, n.stored.Nodes(), ClusterAdvice)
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
	countByName := map[string]int{}
	all = slices.DeleteFunc(all, func(t *deletedTopic) bool { return u.Wanted != nil && !u.Wanted(t.name, t.id.String()) })
	if err := u.findRemote(all); err != nil {
		return err
	}
	for _, t := range all {
		if t.hasDirs {
			countByName[t.name]++
		}
	}
	if u.As+u.KeepAs != "" && len(countByName) > 1 {
		return fmt.Errorf("--as and --keep-as apply to one topic, but %d are selected: choose one with --topic",
			len(countByName))
	}
	if u.Wanted != nil && len(all) == 0 && u.node.replacing == nil {
		u.warnIncomplete("not-found", "no deleted topic matches; without --topic and --topic-id, the command lists them all")
	}
	for _, pattern := range u.Patterns {
		matches := func(t *deletedTopic) bool { return kafka.MatchesTopic(t.name, pattern) }
		if len(all) > 0 && u.node.replacing == nil && !slices.ContainsFunc(all, matches) {
			u.warnIncomplete("not-found", "no deleted topic matches --topic %s; without --topic and --topic-id, the command "+
				"lists them all", pattern)
		}
	}
	for _, t := range all {
		t.newName = cmp.Or(u.As, t.name)
		t.replaces = u.findReplaced(t, countByName)
		switch {
		case !t.hasDirs && u.Wanted != nil && countByName[t.name] == 0:
			u.warnIncomplete("gone", "%s: the broker has already removed its files; restore a backup", u.title(t))
		case !t.hasDirs:
		case countByName[t.name] > 1:
			u.warnIncomplete("ambiguous", "%s: several deleted topics had this name; choose one with --topic-id", u.title(t))
		case len(t.states) > maxPartitions:
			u.warnIncomplete("too-large", "%s: more than %d partitions are not supported", u.title(t), maxPartitions)
		case u.whyNameUnavailable(t) != "":
			u.warnIncomplete("name-taken", "%s: %s", u.title(t), u.whyNameUnavailable(t))
		default:
			if err := u.take(t); err != nil {
				return err
			}
		}
	}
	return nil
}

func (u *undeletion) title(t *deletedTopic) string {
	if t.deletedMs < 0 || t.exists {
		return fmt.Sprintf("topic %s (id %v)", t.name, t.id)
	}
	return fmt.Sprintf("topic %s (id %v, deleted %s)", t.name, t.id, human.FormatTime(t.deletedMs, u.Zone))
}

// whyNameUnavailable says why a topic cannot have its new name and what to do, or returns "".
func (u *undeletion) whyNameUnavailable(t *deletedTopic) string {
	const rename = "choose another name with --as"
	switch conflict := u.conflict(t); {
	case target.IsTiered(t.configs) && t.newName != t.name:
		return "it has tiered storage, where objects are stored under the topic name; omit --as, and add --replace if " +
			"the name is taken"
	case t.replaces != nil && u.whyIrreplaceable(t.replaces) != "":
		return u.whyIrreplaceable(t.replaces) + "; choose another name"
	case conflict == "":
		return ""
	case t.replaces == nil && u.node.stored.Image.Topic(t.newName) != nil:
		return conflict + " conflicts with this name; add --replace, which keeps that one under another name, or " + rename
	default:
		return conflict + " conflicts with this name; " + rename
	}
}

// conflict describes the topic or directory that conflicts with the new name, or returns "".
func (u *undeletion) conflict(t *deletedTopic) string {
	switch image := u.node.stored.Image; {
	case t.replaces != nil:
	case image.Topic(t.newName) != nil:
		return "the existing topic " + t.newName
	case image.CollidingTopic(t.newName) != "":
		return "the existing topic " + image.CollidingTopic(t.newName)
	}
	for _, f := range u.node.partitionDirs {
		loaded := f.State == layout.Live || f.State == layout.Future
		if loaded && u.sameName(f.Topic, t.newName) && f.id != t.id && (t.replaces == nil || f.id != t.replaces.id) {
			return "the directory " + f.path
		}
	}
	for _, other := range u.topics {
		if other.newName != t.newName && u.sameName(other.newName, t.newName) {
			return "the restored topic " + other.newName
		}
	}
	return ""
}

// sameName reports whether two topic names may lead to the same directories.
func (u *undeletion) sameName(a, b string) bool {
	return a == b || strings.EqualFold(a, b) && slices.ContainsFunc(u.node.dirs, func(d *logDir) bool {
		return layout.IgnoresCase(u.FS, d.path, layout.MetaPropertiesFile)
	})
}

// take finds the directories of a topic and adds it to u.topics, unless some are missing.
func (u *undeletion) take(t *deletedTopic) error {
	for _, topic := range []*deletedTopic{t, t.replaces} {
		if topic == nil {
			continue
		}
		missing, err := u.findPartitions(topic)
		if err != nil {
			return err
		}
		if len(missing) > 0 && !u.Partial {
			u.warnIncomplete("gone", "%s: the directories of partitions %v are missing; --partial restores them as empty",
				u.title(topic), missing)
			return nil
		}
		if len(missing) > 0 && target.IsTiered(topic.configs) {
			u.warn("tiered", "%s: the partitions %v begin again at offset 0, without their remote records; tidemark log "+
				"export reads those from remote storage until retention deletes them", u.title(topic), missing)
		}
	}
	var records targetconfig.Records
	for _, part := range t.partitions {
		records.Merge(part.records)
	}
	if t.configs == nil {
		t.configs = map[string]string{}
	}
	u.keepInPlace(u.node.stored.Image, u.node.home.path, t.newName, t.configs, t.deletedMs, records).ApplyTo(t.configs)
	u.topics = append(u.topics, t)
	u.Report(Topic{Type: "topic", Topic: t.name, TopicID: t.id.String(), RestoredAs: t.newName, DeletedMs: t.deletedMs,
		Partitions: len(t.partitions), SizeBytes: t.size, Configs: t.configs})
	if newer := t.replaces; newer != nil {
		u.replaced = append(u.replaced, newer)
		u.Report(ReplacedTopic{Type: "replaced", Topic: newer.name, TopicID: newer.id.String(), KeptAs: newer.newName,
			Partitions: len(newer.partitions), SizeBytes: newer.size})
	}
	if t.deletedMs < 0 {
		u.warn("no-history", "%s is not in the metadata log: its partition count is taken from its directories, and it "+
			"gets unlimited retention instead of its configs", u.title(t))
	}
	return nil
}
