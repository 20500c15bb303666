package logdir

import (
	"errors"

	"tidemark/internal/kafka"
	"tidemark/internal/storage/integrity/dataloss"
)

// MissingPartition describes a partition whose directory has disappeared from a log directory.
type MissingPartition struct {
	Dir string
	// End and Records are lower bounds for the log end offset and the number of records, taken from the checkpoint files.
	// Both are -1 if the files have no entry.
	End, Records int64
}

// FindMissing reports whether a partition without a log used to have one. It consults the checkpoint files and the
// directory id that the cluster metadata assigns to the partition. Call it after [Manager.Load] and before
// [Manager.Create] creates the partition again.
func (m *Manager) FindMissing(tp kafka.TopicPartition, id kafka.UUID) (MissingPartition, bool) {
	if _, err := m.Log(tp); !errors.Is(err, ErrUnknownPartition) || m.checkLink(tp) != nil || m.checkOnline(id) != nil {
		return MissingPartition{}, false // the log exists or is offline
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	var missing MissingPartition
	for _, d := range m.dirs {
		if d.failure != nil {
			continue
		}
		if future := m.futures[tp]; future != nil && future.dir == d {
			continue // the checkpoint entries describe the future replica
		}
		in := dataloss.Dir{RecoveryPoints: d.recoveryPoints, HighWatermarks: d.highWatermarks, StartOffsets: d.startOffsets}
		switch reached, existed := in.Existed(tp, dataloss.History{Created: d.formatted && d.meta.DirectoryID == id}); {
		case reached.File != "":
			return MissingPartition{Dir: d.path, End: reached.Offset, Records: reached.Offset - d.startOffsets[tp]}, true
		case existed:
			missing = MissingPartition{Dir: d.path, End: -1, Records: -1}
		}
	}
	return missing, missing.Dir != ""
}
