package broker

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"tidemark/internal/broker/ids"
	"tidemark/internal/broker/loggers"
	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/config"
	"tidemark/internal/human"
	"tidemark/internal/human/shell"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/storage/checkpoint"
	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/logdir"
)

// RefusedError means that the broker must not write to the log directories, because they belong to a larger cluster or
// hold data that Tidemark does not understand. Nothing was written to them.
type RefusedError struct {
	Reason string
	Dirs   []string // the log directories that can be read together
	Cause  error    // nil if there is no underlying error
}

// Unwrap returns the cause.
func (e *RefusedError) Unwrap() error { return e.Cause }

// Error returns the reason, and a command that serves the data read-only instead.
func (e *RefusedError) Error() string {
	return "cannot start on these log directories, nothing was changed: " + e.Reason +
		"\nto read the data without changing anything: " + ReadOnlyCommand(e.Dirs)
}

// ReadOnlyCommand returns the command line that serves dirs without changing them.
func ReadOnlyCommand(dirs []string) string {
	command := "tidemark serve --read-only"
	for _, dir := range dirs {
		command += " " + shell.Quote(dir)
	}
	return command
}

func (b *Broker) refuse(format string, args ...any) error {
	cause := fmt.Errorf(format, args...)
	e := &RefusedError{Reason: cause.Error(), Cause: errors.Unwrap(cause)}
	for _, d := range b.dirs.Directories() {
		// An offline directory may still be readable, as on a read-only mount.
		if found, err := findFolders(b.opts.FS, d.Path); err == nil && (d.Formatted || len(found) > 0) {
			e.Dirs = append(e.Dirs, d.Path)
		}
	}
	return e
}

// checkOwnership makes sure that the log directories belong to this node alone: the metadata log, if there is one,
// names it as the only voter, and no partition has a replica elsewhere.
func (b *Broker) checkOwnership(context.Context) error {
	if err := b.checkNodeID(); err != nil {
		return err
	}
	if err := b.nameDirectories(); err != nil {
		return err
	}
	home, err := b.metadataDirectory()
	if err != nil {
		return err
	}
	if home.Err != nil {
		return b.refuseWithoutMetadata(home, fmt.Sprintf("log directory %s, which holds the metadata log, cannot be used: %v",
			home.Path, home.Err))
	}
	if err := b.checkHome(home); err != nil {
		return err
	}
	image := b.expected
	if err := b.checkSingleNode(image); err != nil {
		return err
	}
	if err := b.refuseTiered(image); err != nil {
		return err
	}
	if err := b.checkStoredGuards(image); err != nil {
		return err
	}
	if err := b.checkNoStrays(home, image); err != nil {
		return err
	}
	b.lost, err = b.findLost(image)
	return err
}

// checkHome checks the directory of the metadata log on a node that is its voter, and previews the metadata.
func (b *Broker) checkHome(home logdir.Directory) error {
	_, formatted := b.dirs.Identity()
	switch _, err := b.opts.FS.Stat(filepath.Join(home.Path, layout.MetadataFolder)); {
	case errors.Is(err, fs.ErrNotExist):
		if err := b.checkUnused(home); err != nil {
			return err
		}
	case err != nil:
		return err
	case !formatted:
		return b.refuse("%s has a metadata log but no meta.properties that identifies its node", home.Path)
	}
	return b.previewMetadata(home)
}

// checkNoStrays refuses folders that the metadata does not know, because the start would rename them to *-stray. It
// applies to the first start after another program used the log directories, and to every start of a cluster's
// controller, whose metadata may come from an old backup.
func (b *Broker) checkNoStrays(home logdir.Directory, image *metadata.Image) error {
	last := image.Broker(b.config().NodeID)
	ranLast := last != nil && ids.IsOwnIncarnation(last.IncarnationID)
	if b.opts.AcceptStrays || ranLast && b.control == nil {
		return nil
	}
	folders, err := b.dirs.Folders()
	if err != nil {
		return err
	}
	var strays []stray
	for _, f := range folders {
		if f.Err != nil {
			continue // the start does not touch such a folder
		}
		id, err := checkpoint.ReadPartitionMetadata(b.opts.FS, filepath.Join(f.Path, checkpoint.PartitionMetadataFile))
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.As(err, new(*checkpoint.MalformedError)) {
			return err
		}
		if !b.isAssigned(image, f.Partition, id) {
			strays = append(strays, stray{f.Path, f.Partition, id})
		}
	}
	if len(strays) > 0 && ranLast {
		strays = b.neverAssigned(home, strays)
	}
	if len(strays) == 0 {
		return nil
	}
	var paths []string
	for _, s := range strays {
		paths = append(paths, s.path)
	}
	advice := ""
	if b.control != nil {
		advice = "\nif " + layout.MetadataFolder + " comes from a backup, replace it with the newest copy of another broker"
	}
	return b.refuse("%d folders belong to partitions that the metadata does not know (the topic was deleted and "+
		"recreated, they come from another cluster, or the metadata is older than they are). Like Kafka, the broker "+
		"would rename them to *-stray and stop serving them. Start once with --accept-strays to allow that, or move "+
		"them away: %s%s", len(strays), human.List(paths), advice)
}

// stray is a folder that the metadata does not place on this node.
type stray struct {
	path      string
	partition kafka.TopicPartition
	topicID   kafka.UUID
}

// neverAssigned leaves out the folders that the metadata log has placed here in the past. A crash has interrupted their
// deletion, so they must not keep the node from starting.
func (b *Broker) neverAssigned(home logdir.Directory, strays []stray) []stray {
	// After an error, the folders that the unread part would explain remain.
	_, _ = quorum.ReadHistory(b.opts.FS, home.Path, func(before *metadata.Image, _ metadata.Batch) bool {
		unexplained := strays[:0]
		for _, s := range strays {
			if !b.isAssigned(before, s.partition, s.topicID) {
				unexplained = append(unexplained, s)
			}
		}
		strays = unexplained
		return len(strays) > 0
	})
	return strays
}

// checkNodeID compares the configured node id with the one in meta.properties.
func (b *Broker) checkNodeID() error {
	node := b.config().NodeID
	if m, found := b.dirs.Identity(); found && m.NodeID != node {
		return b.refuse("configured node.id %d does not match node.id %d in meta.properties: if you moved your data, "+
			"make sure your configured node.id matches, or change the stored one with tidemark log adopt", node, m.NodeID)
	}
	return nil
}

// checkUnused refuses log directories that a node has used but that lack its metadata log, because the start would
// create a new, empty cluster next to the old data.
func (b *Broker) checkUnused(home logdir.Directory) error {
	folders, err := b.dirs.Folders()
	if err != nil {
		return err
	}
	if len(folders) > 0 {
		return b.refuseWithoutMetadata(home, fmt.Sprintf("%s is a partition, but %s has no %s: starting would create "+
			"a new, empty cluster next to it", folders[0].Path, home.Path, layout.MetadataFolder))
	}
	for _, d := range b.dirs.Directories() {
		_, err := b.opts.FS.Stat(filepath.Join(d.Path, checkpoint.RecoveryPointFile))
		if !home.Formatted && d.Formatted && err == nil {
			return b.refuseWithoutMetadata(home, fmt.Sprintf("%s is new, but a node has used %s: starting would "+
				"create a new, empty cluster", home.Path, d.Path))
		}
	}
	return nil
}

const joinAdvice = "\nif this node is a broker of a cluster, pass its server.properties with --config, or --join"

const controllerAdvice = "\nif it is the cluster's only controller, pass --controller or set " +
	config.OpenControllerKey + "=true"

func (b *Broker) checkSoleController(image *metadata.Image) error {
	for c := range image.Controllers() {
		if c.ID != b.config().NodeID {
			return b.refuse("the metadata lists another controller, node %d\n%s%s", c.ID, severalControllers, joinAdvice)
		}
	}
	return nil
}

// checkSingleNode refuses an image with another controller, a replica on another node, or another active Tidemark.
func (b *Broker) checkSingleNode(image *metadata.Image) error {
	if err := b.checkSoleController(image); err != nil {
		return err
	}
	node := b.config().NodeID
	for topic := range image.Topics() {
		for id, p := range topic.Partitions() {
			if !slices.Equal(p.Replicas, []int32{node}) {
				return b.refuse("partition %s-%d has replicas %v, this is node %d%s", topic.Name, id, p.Replicas, node,
					joinAdvice+controllerAdvice)
			}
		}
	}
	for other := range image.Brokers() { // a single node would never fence it, and would give it partitions
		if other.ID != node && !other.Fenced && ids.IsOwnIncarnation(other.IncarnationID) {
			return b.refuse("broker %d has joined this node and has not left%s\nto return to a single node, stop the "+
				"other brokers while the controller runs", other.ID, controllerAdvice)
		}
	}
	return nil
}

func (b *Broker) quorumOptions(home logdir.Directory) (quorum.Options, error) {
	c := b.config()
	decides, err := controller.NodeOptions(b.clusterID(), b.static, b.node.Load)
	if err != nil {
		return quorum.Options{}, err
	}
	var others []string
	for _, d := range b.dirs.Directories() {
		if d.Err == nil && d.Path != home.Path {
			others = append(others, d.Path)
		}
	}
	return quorum.Options{
		FS: b.opts.FS, LogDir: home.Path, OtherDirs: others, DirectoryID: home.ID, NodeID: c.NodeID,
		Controller: controller.New(decides), Shared: b.control != nil,
		Clock: time.Now, Random: rand.Reader, Logger: b.loggers.Logger(loggers.Quorum),
		Endpoints:    b.listeners.ControllerEndpoints(),
		SegmentBytes: c.MetadataLogSegmentBytes, SegmentMs: c.MetadataLogSegmentAge.Milliseconds(),
		SnapshotBytes: c.MetadataLogMaxRecordBytesBetweenSnapshots, SnapshotInterval: neverIfZero(c),
		MaxRetentionBytes: c.MetadataMaxRetentionBytes, MaxRetention: c.MetadataMaxRetention,
		Files: b.files, Pages: b.pages, Background: b.scheduler.Background, After: b.scheduler.After,
	}, nil
}
