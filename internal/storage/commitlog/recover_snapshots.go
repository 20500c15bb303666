package commitlog

import (
	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/segment"
)

// rollSnapshots holds the intact producer snapshots that were written when segments rolled, by offset. Recovery deletes
// these files and derives them again, but it skips corrupt batches. After a corrupt marker, all later snapshots and
// transaction indexes would then be wrong until the repair, and for good if local retention deletes the corrupt segment
// first. So the stored snapshot is kept after a corrupt segment.
type rollSnapshots map[int64][]producerstate.Entry

// readRollSnapshots returns nothing for a log without other replicas. The index of the corrupt segment may lack an
// abort that the snapshot includes, and only a log that awaits a repair delays the reads that depend on it.
func (l *loader) readRollSnapshots(segments []*segment.Segment) rollSnapshots {
	if !l.o.canRefetch() {
		return nil
	}
	stored := rollSnapshots{}
	for _, s := range segments {
		if entries, found := producerstate.ReadSnapshot(l.o.FS, l.Dir(), s.BaseOffset()); found {
			stored[s.BaseOffset()] = entries
		}
	}
	return stored
}

// restore writes the snapshot at an offset again, if there was one, so that recovery continues from it.
func (stored rollSnapshots) restore(l *loader, offset int64) error {
	entries, found := stored[offset]
	if !found {
		return nil
	}
	l.writer.producers.DropSavepoints()
	if err := l.writer.producers.AddSnapshot(offset, producerstate.EncodeSnapshot(entries)); err != nil {
		return err
	}
	return producerstate.SyncSnapshot(l.o.FS, l.Dir(), offset)
}
