package broker

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"tidemark/internal/cluster/controller"
	"tidemark/internal/cluster/quorum"
	"tidemark/internal/human"
	"tidemark/internal/human/shell"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
	"tidemark/internal/security/auth"
	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/logdir"
)

// lostDirectory is a log directory that the metadata lists for this node but that is not online.
type lostDirectory struct {
	id         kafka.UUID
	path       string // "" if no directory in log.dirs has this id
	partitions []kafka.TopicPartition
}

// name returns the path, or the id if the path is unknown.
func (l *lostDirectory) name() string {
	if l.path != "" {
		return l.path
	}
	return "with directory.id " + l.id.String()
}

// findLost returns the log directories of the image that are not online. Each lists its partitions, except for those
// that have a folder in another log directory.
func (b *Broker) findLost(image *metadata.Image) ([]*lostDirectory, error) {
	node := b.config().NodeID
	folders, err := b.dirs.Folders()
	if err != nil {
		return nil, err
	}
	there := map[kafka.TopicPartition]bool{}
	for _, f := range folders {
		there[f.Partition] = true
	}
	online, paths := map[kafka.UUID]bool{}, map[kafka.UUID]string{}
	for _, d := range b.dirs.Directories() {
		online[d.ID], paths[d.ID] = d.Err == nil, d.Path
	}
	lost := map[kafka.UUID]*lostDirectory{}
	note := func(id kafka.UUID) *lostDirectory {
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
			name := kafka.TopicPartition{Topic: topic.Name, Partition: id}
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

// errNotMounted explains why an empty log directory is not used while another one is missing.
var errNotMounted = errors.New("it is empty, and a log directory of this node is missing: its disk may not be mounted")

// handleLost logs the missing log directories. While one is missing, it keeps empty directories out of use, because
// they may be the mount points of disks that are not mounted.
func (b *Broker) handleLost() {
	ids := make([]kafka.UUID, len(b.lost))
	for i, l := range b.lost {
		ids[i] = l.id
		named := l.partitions[:min(len(l.partitions), human.MaxListed)]
		if b.opts.AcceptLostLogs {
			b.log.Warn("giving up a lost log directory", "dir", l.name(), "partitions", len(l.partitions))
			continue
		}
		b.log.Error("log directory is missing, its partitions are offline: mount its disk or add it to log.dirs; if "+
			"it is lost for good, start once with --accept-lost-logs to recreate its partitions as empty",
			"dir", l.name(),
			"partitions", len(l.partitions), "among_them", fmt.Sprint(named))
	}
	b.dirs.SetMissingIDs(ids...)
	if len(b.lost) > 0 && !b.opts.AcceptLostLogs {
		b.dirs.HoldBack(errNotMounted)
	}
}

// directoryRemarks returns a line of text for a failed metadata.log.dir and for each log directory that is missing.
func (b *Broker) directoryRemarks() (offline []string) {
	there := map[kafka.UUID]bool{}
	for _, d := range b.dirs.Directories() {
		if d.Err == nil {
			there[d.ID] = true
		}
	}
	if err := b.metadataFailure(); err != nil && b.metadataDir != nil {
		offline = append(offline, err.Error())
	}
	for _, l := range b.lost {
		if l.path == "" && !there[l.id] && !b.opts.AcceptLostLogs {
			offline = append(offline, fmt.Sprintf("log directory %s is missing: %d partitions are offline", l.name(),
				len(l.partitions)))
		}
	}
	return offline
}

// directoryOnline is called by logdir when a log directory or a single partition has come back.
func (b *Broker) directoryOnline(_ string, partitions []kafka.TopicPartition) {
	b.scheduler.Soon(func() {
		b.replicas.Online(partitions)
		if b.ready.Load() {
			b.announceOnline()
		}
	})
}

// announceOnline records in the metadata which log directories have come back since the broker registered, and
// continues the unfinished moves between them.
func (b *Broker) announceOnline() {
	if b.member == nil { // the directories of a member come back only with a restart
		command := controller.DirectoriesOnline{BrokerID: b.config().NodeID, BrokerEpoch: b.epoch, LogDirs: b.onlineIDs()}
		_, err := b.quorum.Submit(context.Background(), command, auth.Anonymous)
		if err != nil && !quorum.IsFailure(err) {
			b.log.Warn("cannot record in the metadata that a log directory is online again", "error", err)
		}
	}
	b.assignDirectoriesSoon()
	b.dirs.ResumeMoves()
}

// onlineIDs returns the sorted ids of the online log directories.
func (b *Broker) onlineIDs() []kafka.UUID {
	var ids []kafka.UUID
	for _, d := range b.dirs.Directories() {
		if d.Err == nil {
			ids = append(ids, d.ID)
		}
	}
	slices.SortFunc(ids, kafka.UUID.Compare)
	return ids
}

// refuseWithoutMetadata returns the refusal for a missing metadata log, with advice on where to find it.
func (b *Broker) refuseWithoutMetadata(home logdir.Directory, why string) error {
	for _, d := range b.dirs.Directories() {
		_, err := b.opts.FS.Stat(filepath.Join(d.Path, layout.MetadataFolder))
		if d.Path != home.Path && err == nil {
			return b.refuse("%s; %s has a metadata log: if it is this node's, start with --set metadata.log.dir=%s", why,
				d.Path, shell.Quote(d.Path))
		}
	}
	return b.refuse("%s; mount its disk, or put the log directory that holds the metadata log into log.dirs or "+
		"metadata.log.dir", why)
}
