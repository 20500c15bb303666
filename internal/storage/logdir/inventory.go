package logdir

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"tidemark/internal/base/parallel"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/dataloss"
)

// Inventory describes the log directories before [Manager.Load] changes them. A broker in a cluster uses it to find out
// whether it still has what the controller expects.
type Inventory struct {
	manager       *Manager
	partitionDirs map[kafka.TopicPartition][]foundDir
	dirs          map[*directory]dataloss.Dir // the checkpoints and clean shutdown marker of each directory
	// listsLogs is true for a directory that has a recovery point or high watermark checkpoint, if neither of the two
	// is unreadable. Only then does a missing entry show that the directory had no such log.
	listsLogs map[*directory]bool
}

// Inventory lists the partition directories and reads the clean shutdown markers. A directory that cannot be read goes
// offline.
//
// Errors: *NameError.
func (m *Manager) Inventory() (*Inventory, error) {
	v := &Inventory{manager: m, partitionDirs: map[kafka.TopicPartition][]foundDir{}, dirs: map[*directory]dataloss.Dir{},
		listsLogs: map[*directory]bool{}}
	for _, d := range m.allDirs() {
		if m.failed(d) {
			continue
		}
		state, err := dataloss.ReadDir(d.fs, d.path, func(string, error) {}) // Load reports unreadable checkpoints
		if err != nil {
			m.fail(d, err)
			continue
		}
		partitionDirs, err := m.listDirectory(d)
		if err != nil {
			return nil, err
		}
		for _, f := range partitionDirs {
			v.partitionDirs[f.tp] = append(v.partitionDirs[f.tp], f)
		}
		v.dirs[d] = state
		v.listsLogs[d] = state.RecoveryPoints != nil && state.HighWatermarks != nil &&
			(d.has(checkpoint.RecoveryPointFile) || d.has(checkpoint.HighWatermarkFile))
	}
	return v, nil
}

func (d *directory) has(name string) bool {
	_, err := d.fs.Stat(d.file(name))
	return err == nil
}

// isOldCopy reports whether a directory was shut down cleanly before the given broker epoch. If the broker has used the
// directory in that epoch, it must have been restored from a backup since.
func isOldCopy(state dataloss.Dir, brokerEpoch int64) bool {
	return state.BrokerEpoch >= 0 && state.BrokerEpoch < brokerEpoch
}

// PreviousEpoch returns the broker epoch of the last clean shutdown. As in Kafka, it is -1 unless all directories are
// online and agree on it, because a directory from a backup has the clean shutdown marker of an earlier run.
func (v *Inventory) PreviousEpoch() int64 {
	dirs := v.manager.allDirs()
	epoch := v.dirs[dirs[0]].BrokerEpoch
	for _, d := range dirs {
		if v.manager.failed(d) || v.dirs[d].BrokerEpoch != epoch {
			return checkpoint.UnknownBrokerEpoch
		}
	}
	return epoch
}

// ExpectedLog describes a log that the cluster relies on.
type ExpectedLog struct {
	Partition kafka.TopicPartition
	TopicID   kafka.UUID
	Directory kafka.UUID // zero if the metadata assigns no directory
	// BrokerEpoch is the last epoch in which the directory was in use, or -1 to accept a directory of any age.
	BrokerEpoch int64
	Sole        bool // the partition has no replica on another node
	// Tiered means that the records before the first segment may be in remote storage, or were until recently.
	Tiered bool
}

// Check returns an error if a log may have lost records. It returns nil if there is no sign of that, and also if the
// log is in an offline directory, where the controller does not count on it.
func (v *Inventory) Check(e ExpectedLog) error {
	f, ok := v.partitionDirOf(e)
	if !ok {
		err := v.manager.checkOnline(e.Directory)
		if err != nil && !errors.Is(err, errNotConfigured) && e.Directory != kafka.ZeroUUID {
			return nil // its directory is in log.dirs, but offline
		}
		return errors.New("its partition directory is missing")
	}
	if f.broken != nil {
		return layout.BrokenLink(f.path(), f.broken)
	}
	id, err := checkpoint.ReadPartitionMetadata(f.dir.fs, filepath.Join(f.path(), checkpoint.PartitionMetadataFile))
	if err == nil && !checkpoint.NamesTopic(id, e.TopicID) {
		return fmt.Errorf("%s belongs to another topic of that name", f.path())
	}
	state := v.dirs[f.dir]
	if isOldCopy(state, e.BrokerEpoch) {
		return fmt.Errorf("%s is an old copy: it was closed in broker epoch %d, but the broker last ran in epoch %d",
			f.dir.path, state.BrokerEpoch, e.BrokerEpoch)
	}
	known := state.Log(f.tp)
	known.Tiered = e.Tiered
	if !known.Clean && !e.Sole {
		known.StartOffset = max(known.StartOffset, MarkedStart(f.dir.fs, f.path()))
	}
	return commitlog.CheckIntact(commitlog.Options{FS: f.dir.fs, Dir: f.path(), Topic: f.tp.Topic,
		Partition: f.tp.Partition, Config: commitlog.DefaultConfig(), Kind: recovery.ReplicaKind(e.Sole)}, known)
}

// CheckAll returns the result of [Inventory.Check] for each log. It checks them in parallel.
func (v *Inventory) CheckAll(logs []ExpectedLog) []error {
	results := make([]error, len(logs))
	_ = parallel.For(v.manager.StartupReaders(), len(logs), func(i int) error {
		results[i] = v.Check(logs[i])
		return nil
	})
	return results
}

// partitionDirOf returns the partition directory that Load will serve: a live one in the expected log directory, or
// else a live one anywhere, or else a future replica in the expected log directory, which Load promotes.
func (v *Inventory) partitionDirOf(e ExpectedLog) (foundDir, bool) {
	expected := func(f foundDir) bool { return f.dir.meta.DirectoryID == e.Directory }
	partitionDirs := v.partitionDirs[e.Partition]
	for _, matches := range []func(foundDir) bool{
		func(f foundDir) bool { return f.state == layout.Live && expected(f) },
		func(f foundDir) bool { return f.state == layout.Live },
		func(f foundDir) bool { return f.state == layout.Future && expected(f) },
	} {
		if i := slices.IndexFunc(partitionDirs, matches); i >= 0 {
			return partitionDirs[i], true
		}
	}
	return foundDir{}, false
}

// UpdateBrokerEpoch writes a new broker epoch into the clean shutdown markers. If startup fails before Load, the
// directories would otherwise look like old copies.
func (v *Inventory) UpdateBrokerEpoch(brokerEpoch int64) {
	v.manager.eachOnline(func(d *directory) error {
		if !v.dirs[d].Clean {
			return nil
		}
		starts := dataloss.LocalStarts{BrokerEpoch: brokerEpoch, Offsets: v.dirs[d].LocalStarts.Offsets}
		if err := d.writeLocalStarts(starts); err != nil {
			return err
		}
		return checkpoint.WriteCleanShutdown(d.fs, d.path, brokerEpoch)
	})
}
