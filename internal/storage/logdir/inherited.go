package logdir

import (
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/vfs"
)

// correctCheckpoints compares the checkpoints of a log directory with its partition directories. Call it before the
// logs are opened.
func (m *Manager) correctCheckpoints(d *directory, partitionDirs []foundDir) error {
	if d.clean.Found && m.opts.ReadOnly != nil { // no checkpoint describes the deleted partitions that it serves
		return m.applyStartMarkers(d, slices.DeleteFunc(slices.Clone(partitionDirs), func(f foundDir) bool {
			return !strings.HasSuffix(f.partitionDir, string(layout.Deleted))
		}))
	}
	if d.clean.Found {
		return nil // a clean shutdown rewrites all entries
	}
	if err := m.dropInherited(d, partitionDirs); err != nil {
		return err
	}
	return m.applyStartMarkers(d, partitionDirs)
}

// dropInherited drops the checkpoint entries that describe an earlier log with the same name. Such entries remain if
// the broker crashes before its next checkpoint: in Kafka after renaming a stray, and in older releases after any
// deletion.
func (m *Manager) dropInherited(d *directory, partitionDirs []foundDir) error {
	hasPredecessor := map[kafka.TopicPartition]bool{}
	for _, f := range partitionDirs {
		if f.dir == d && (f.state == layout.Deleted || f.state == layout.Stray) {
			hasPredecessor[f.tp] = true
		}
	}
	var stale []kafka.TopicPartition
	for _, f := range partitionDirs {
		if f.dir == d && f.state == layout.Live && f.broken == nil && inherits(f, hasPredecessor[f.tp]) {
			m.opts.Logger.Warn("ignoring checkpoint entries that describe an earlier log of this name",
				"partition", f.tp.String(), "dir", d.path)
			stale = append(stale, f.tp)
		}
	}
	if stale == nil {
		return nil
	}
	if err := m.dropEntries(d, stale); !commitlog.IsFull(err) {
		return err
	}
	return nil
}

// inherits reports whether the checkpoint entries for f belong to an earlier log with the same name. There are three
// indications:
//
//   - hasPredecessor: the -delete or -stray directory of such a log still exists.
//   - The partition directory is newer than the checkpoint file.
//   - The log contradicts its checkpointed start offset. For example, the entry is 500, but the first leader epoch
//     begins at offset 0.
//
// A single indication can mislead, for example in a backup that did not preserve file times, so two are required. If
// the checkpointed start offset is above 0, the contradiction must be one of them.
func inherits(f foundDir, hasPredecessor bool) bool {
	start := f.dir.startOffsets[f.tp]
	if start == 0 {
		return hasPredecessor && f.dir.recoveryPoints[f.tp] > 0 && createdAfter(f, checkpoint.RecoveryPointFile)
	}
	if !hasPredecessor && !createdAfter(f, checkpoint.LogStartOffsetFile) {
		return false
	}
	own, hasEpochs := startByEpochs(f.dir.fs, f.path(), start)
	if !hasEpochs { // a log also has no epochs after all its records were deleted
		end, known := f.dir.endOf(f.tp)
		return !known || end != start
	}
	return own < start
}

// OwnStartOffset corrects a checkpointed log start offset that may belong to an earlier log. It is for tools that read
// a log directory without opening a [Manager]. Unlike a broker, they rely on the leader epochs alone, because they
// often read backups, which lack the other indications, and they do not change the checkpoint. A log start offset
// marker (startmarkers.go) can raise the result.
func OwnStartOffset(fsys vfs.FS, logDir, partitionDir string, checkpointed int64) int64 {
	if _, err := fsys.Stat(filepath.Join(logDir, checkpoint.CleanShutdownFile)); err == nil {
		return checkpointed
	}
	if checkpointed > 0 {
		if own, hasEpochs := startByEpochs(fsys, partitionDir, checkpointed); hasEpochs {
			checkpointed = own
		}
	}
	return max(checkpointed, MarkedStart(fsys, partitionDir))
}

// StartsInTier reports whether a log begins in remote storage, for callers that do not have the topic's configs. Only
// in a tiered log do both the checkpointed log start offset and the leader epochs begin before the first segment.
func StartsInTier(fsys vfs.FS, partitionDir string, checkpointed int64) bool {
	first := int64(math.MaxInt64)
	err := vfs.EachEntry(fsys, partitionDir, func(e fs.DirEntry) error {
		if base, suffix, _ := layout.ParseFile(e.Name()); suffix == layout.Log {
			first = min(first, base)
		}
		return nil
	})
	start, hasEpochs := startByEpochs(fsys, partitionDir, first)
	return err == nil && first < math.MaxInt64 && hasEpochs && max(checkpointed, start) < first
}

// startByEpochs lowers a checkpointed log start offset to the start of the log's first leader epoch, or to 0 if it has
// none. A log drops its older leader epochs as soon as its start offset rises, before the checkpoint is written. A
// lower result therefore suggests that the entry, which has no topic id, describes an earlier log. Unreadable epochs
// are ignored.
func startByEpochs(fsys vfs.FS, partitionDir string, checkpointed int64) (start int64, hasEpochs bool) {
	epochs, err := checkpoint.OpenLeaderEpochs(fsys, filepath.Join(partitionDir, checkpoint.LeaderEpochFile))
	if err != nil {
		return checkpointed, false
	}
	first, hasEpochs := epochs.Earliest()
	return min(checkpointed, first.StartOffset), hasEpochs
}

// createdAfter reports whether a partition directory got its topic id after the last write of a checkpoint file.
func createdAfter(f foundDir, file string) bool {
	topicIDFile, err := f.dir.fs.Stat(filepath.Join(f.path(), checkpoint.PartitionMetadataFile))
	if err != nil {
		return false
	}
	checkpointInfo, err := f.dir.fs.Stat(f.dir.file(file))
	return err == nil && topicIDFile.ModTime().After(checkpointInfo.ModTime())
}
