package broker

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"tidemark/internal/auth"
	"tidemark/internal/checkpoint"
	"tidemark/internal/controller"
	"tidemark/internal/logdir"
	"tidemark/internal/metadata"
	"tidemark/internal/quorum"
)

// lostDirectory is a log directory that the metadata knows of this node and that is not online.
type lostDirectory struct {
	id         metadata.UUID
	path       string // "": no directory of log.dirs has this id
	partitions []checkpoint.TopicPartition
}

// name is the path, or the id where no path is known.
func (l *lostDirectory) name() string {
	if l.path != "" {
		return l.path
	}
	return "with directory.id " + l.id.String()
}

// findLost finds the log directories that an image names and that are not online, with the partitions in them that no
// other directory has.
func (b *Broker) findLost(image *metadata.Image) ([]*lostDirectory, error) {
	node := b.config().NodeID
	folders, err := b.dirs.Folders()
	if err != nil {
		return nil, err
	}
	there := map[checkpoint.TopicPartition]bool{}
	for _, f := range folders {
		there[f.Partition] = true
	}
	online, paths := map[metadata.UUID]bool{}, map[metadata.UUID]string{}
	for _, d := range b.dirs.Directories() {
		online[metadata.UUID(d.ID)], paths[metadata.UUID(d.ID)] = d.Err == nil, d.Path
	}
	lost := map[metadata.UUID]*lostDirectory{}
	note := func(id metadata.UUID) *lostDirectory {
		if id.Reserved() || online[id] {
			return nil
		}
		if lost[id] == nil {
			lost[id] = &lostDirectory{id: id, path: paths[id]}
		}
		return lost[id]
	}
	if last := image.Broker(node); last != nil {
		for _, id := range last.LogDirs {
			note(id)
		}
	}
	for topic := range image.Topics() {
		for id, p := range topic.Partitions() {
			name := checkpoint.TopicPartition{Topic: topic.Name, Partition: id}
			if dir, ok := p.Directory(node); ok && !there[name] {
				if l := note(dir); l != nil {
					l.partitions = append(l.partitions, name)
				}
			}
		}
	}
	var out []*lostDirectory
	for _, l := range lost {
		out = append(out, l)
	}
	slices.SortFunc(out, func(a, b *lostDirectory) int { return a.id.Compare(b.id) })
	return out, nil
}

// errNotMounted is why a new directory is not used while another one is missing.
var errNotMounted = errors.New("it is empty, and a log directory of this node is missing: its disk may not be mounted")

// tellLost warns of the log directories that are missing, and leaves empty ones alone while one is: they may be the
// places of disks that are not mounted.
func (b *Broker) tellLost() {
	ids := make([][16]byte, len(b.lost))
	for i, l := range b.lost {
		ids[i] = l.id
		named := l.partitions[:min(len(l.partitions), maxNoted)]
		if b.opts.AcceptLostLogs {
			b.log.Warn("log directory is given up", "dir", l.name(), "partitions", len(l.partitions))
			continue
		}
		b.log.Error("log directory is missing, its partitions are offline: mount its disk, or name it in log.dirs; if it "+
			"is lost for good, start once with --accept-lost-logs, which makes its partitions again, empty", "dir", l.name(),
			"partitions", len(l.partitions), "among_them", fmt.Sprint(named))
	}
	b.dirs.Miss(ids...)
	if len(b.lost) > 0 && !b.opts.AcceptLostLogs {
		b.dirs.HoldBack(errNotMounted)
	}
}

// directoryStates counts the log directories that are online, and has a line for each that is not.
func (b *Broker) directoryStates() (online int, offline []string) {
	there := map[metadata.UUID]bool{}
	for _, d := range b.dirs.Directories() {
		if d.Err != nil {
			offline = append(offline, fmt.Sprintf("log directory %s is offline: %v", d.Path, d.Err))
			continue
		}
		online++
		there[d.ID] = true
	}
	for _, l := range b.lost {
		if l.path == "" && !there[l.id] && !b.opts.AcceptLostLogs {
			offline = append(offline, fmt.Sprintf("log directory %s is missing: %d partitions are offline", l.name(),
				len(l.partitions)))
		}
	}
	return online, offline
}

// directoryOnline is told by logdir when a directory has come back.
func (b *Broker) directoryOnline(_ string, partitions []checkpoint.TopicPartition) {
	b.scheduler.Soon(func() {
		b.replicas.Online(partitions)
		if b.ready.Load() {
			b.tellOnline()
		}
	})
}

// tellOnline tells the cluster of log directories that have come back since the broker was registered.
func (b *Broker) tellOnline() {
	command := controller.DirectoriesOnline{BrokerID: b.config().NodeID, BrokerEpoch: b.epoch, LogDirs: b.onlineIDs()}
	_, err := b.quorum.Submit(context.Background(), command, auth.Anonymous)
	if err != nil && !quorum.IsFailure(err) {
		b.log.Warn("the cluster was not told of a log directory that is online again", "error", err)
	}
	b.assignDirectoriesSoon()
}

// onlineIDs are the ids of the log directories that are online, in order.
func (b *Broker) onlineIDs() []metadata.UUID {
	var ids []metadata.UUID
	for _, d := range b.dirs.Directories() {
		if d.Err == nil {
			ids = append(ids, d.ID)
		}
	}
	slices.SortFunc(ids, metadata.UUID.Compare)
	return ids
}

// refuseWithoutMetadata refuses directories of a node whose metadata log is missing.
func (b *Broker) refuseWithoutMetadata(home logdir.Directory, why string) error {
	for _, d := range b.dirs.Directories() {
		_, err := b.opts.FS.Stat(filepath.Join(d.Path, logdir.MetadataFolder))
		if d.Path != home.Path && err == nil {
			return b.refuse("%s; %s has a metadata log: if it is this node's, start with --set metadata.log.dir=%s", why,
				d.Path, shellWord(d.Path))
		}
	}
	return b.refuse("%s; mount its disk, or put the log directory that holds the metadata log into log.dirs", why)
}
