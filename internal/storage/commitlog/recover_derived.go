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

// readRolledStates returns the states of the segments that have an intact snapshot at their end. It returns none for
// the only replica of a partition: an unsynced index may lack an abort that the snapshot includes, and only a log that
// awaits a repair delays the reads that depend on it.
func (l *loader) readRolledStates(segments []*segment.Segment) (map[*segment.Segment]rolledState, error) {
	states := map[*segment.Segment]rolledState{}
	for i := 0; i+1 < len(segments) && l.o.canRefetch(); i++ {
		producers, found := producerstate.ReadSnapshot(l.o.FS, l.Dir(), segments[i+1].BaseOffset())
		if !found {
			continue
		}
		aborted, err := segments[i].StoredAborted()
		if err != nil {
			return nil, err
		}
		states[segments[i]] = rolledState{aborted, producers}
	}
	return states, nil
}

// restoreSnapshot lets the recovery of the segment at the offset next continue from the stored producer state.
func (l *loader) restoreSnapshot(next int64, state rolledState) error {
	l.writer.producers.DropSavepoints()
	if err := l.writer.producers.AddSnapshot(next, producerstate.EncodeSnapshot(state.producers)); err != nil {
		return err
	}
	return producerstate.SyncSnapshot(l.o.FS, l.Dir(), next)
}

// restoreAborted prefers the stored entries from the first corruption of s on. The derived ones still count after the
// last of them, because the stored index may be incomplete.
func restoreAborted(s *segment.Segment, state rolledState) error {
	corrupt := s.Corruption()
	if len(corrupt) == 0 {
		return nil
	}
	derived, err := s.StoredAborted()
	if err != nil {
		return err
	}
	from := corrupt[0].From
	stored := state.aborted[index.CountBelow(state.aborted, from):]
	if len(stored) == 0 {
		return nil
	}
	before := derived[:index.CountBelow(derived, from)]
	after := derived[index.CountBelow(derived, stored[len(stored)-1].LastOffset+1):]
	return s.RewriteAborted(slices.Concat(before, stored, after))
}
