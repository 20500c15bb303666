package commitlog

import (
	"slices"

	"tidemark/internal/storage/format/producerstate"
	"tidemark/internal/storage/index"
	"tidemark/internal/storage/segment"
)

// Recovery derives the transaction indexes and producer snapshots again, but it skips corrupt batches. After a corrupt
// marker, those of all later segments would be wrong until the repair, and for good if local retention deletes the
// corrupt segment first. So a corrupt segment keeps what was stored when it rolled, as it does after a clean shutdown.

// rolledState is what was stored about the transactions of a segment before the crash.
type rolledState struct {
	aborted   []index.AbortedTxn
	producers []producerstate.Entry // at the end of the segment
}

// deferRolledSnapshots keeps the recovery of one segment from deleting the snapshots at the ends of the others.
func (l *loader) deferRolledSnapshots(segments []*segment.Segment) {
	for i := 1; i < len(segments); i++ {
		l.writer.producers.DetachSnapshot(segments[i].BaseOffset())
	}
}

// takeRolledState reads the state of segment i, and deletes the snapshot at its end. The state is nil unless that
// snapshot is intact. It is also nil for the only replica of a partition: an unsynced index may lack an abort that the
// snapshot includes, and only a log that awaits a repair delays the reads that depend on it.
func (l *loader) takeRolledState(segments []*segment.Segment, i int) (*rolledState, error) {
	if i+1 == len(segments) {
		return nil, nil
	}
	next := segments[i+1].BaseOffset()
	producers, intact := producerstate.ReadSnapshot(l.o.FS, l.Dir(), next)
	if err := l.writer.producers.DeleteSnapshot(next); err != nil || !intact || !l.o.canRefetch() {
		return nil, err
	}
	aborted, err := segments[i].StoredAborted()
	return &rolledState{aborted, producers}, err
}

// restoreSnapshot lets the recovery of the segment at the offset next continue from the stored producer state.
func (l *loader) restoreSnapshot(next int64, producers []producerstate.Entry) error {
	l.writer.producers.DropSavepoints()
	if err := l.writer.producers.AddSnapshot(next, producerstate.EncodeSnapshot(producers)); err != nil {
		return err
	}
	return producerstate.SyncSnapshot(l.o.FS, l.Dir(), next)
}

// restoreAborted prefers the stored entries from the first corruption of s on. The derived ones still count after the
// last of them, because the stored index may be incomplete.
func restoreAborted(s *segment.Segment, stored []index.AbortedTxn) error {
	corrupt := s.Corruption()
	if len(corrupt) == 0 {
		return nil
	}
	derived, err := s.StoredAborted()
	if err != nil {
		return err
	}
	from := corrupt[0].From
	stored = stored[index.CountBelow(stored, from):]
	if len(stored) == 0 {
		return nil
	}
	before := derived[:index.CountBelow(derived, from)]
	after := derived[index.CountBelow(derived, stored[len(stored)-1].LastOffset+1):]
	merged := slices.Concat(before, stored, after)
	if slices.Equal(merged, derived) {
		return nil
	}
	return s.RewriteAborted(merged)
}
