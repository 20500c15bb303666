package commitlog

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"tidemark/internal/storage/commitlog/recovery"
	"tidemark/internal/storage/format/checkpoint"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/dataloss"
)

// CheckIntact returns an error if the log in a directory has certainly lost records, or cannot be read. The known
// argument holds the facts stored outside that directory. For a partition's only replica, any segment is enough: no
// other replica could supply lost records, so the log marks them as holes when it is opened. CheckIntact changes
// nothing on disk.
func CheckIntact(o Options, known dataloss.Log) error {
	o.StartOffset = known.StartOffset
	r := newOffline(o)
	requiredEnd := known.DurableEnd()
	// A segment that begins at or above requiredEnd shows that the log got that far, so its batches need not be read.
	switch highest, err := r.highestSegmentName(); {
	case err != nil:
		return err
	case highest < 0:
		return fmt.Errorf("%s has no segment", r.Dir())
	case o.Kind == recovery.OnlyReplica:
		return nil
	case highest >= requiredEnd:
		requiredEnd = 0
	}
	found, err := r.listOffline()
	if err != nil {
		return err
	}
	known.Segments = found.Logs
	known.Snapshots = found.Snapshots
	known.Others = found.Others
	if !known.Clean { // the controller expects lost records after a crash, so those discarded earlier change nothing
		known.Others = slices.DeleteFunc(slices.Clone(known.Others), func(name string) bool {
			offset, isMarker := layout.ParseHoleMarker(name)
			return isMarker && r.files().WasDiscarded(offset)
		})
	}
	if epochs, err := checkpoint.OpenLeaderEpochs(r.o.FS, r.path(checkpoint.LeaderEpochFile)); err == nil {
		known.Epochs = epochs.Entries()
	} else if !errors.As(err, new(*checkpoint.MalformedError)) {
		return err
	}
	switch h, err := r.files().FindLosses(&known, found); {
	case err != nil:
		return err
	case h != nil:
		return fmt.Errorf("%s is missing records starting at offset %d", r.Dir(), h.First)
	}
	if end := known.End(); end.Certain { // a follower learns of a commit late, so every record counts
		requiredEnd = end.Offset
	}
	last := len(found.Logs) - 1
	if requiredEnd <= found.Logs[last] {
		return nil
	}
	s := r.openSegment(found, last)
	defer s.Release()
	end, _, err := endOfLastSegment(s)
	if err == nil && end < requiredEnd {
		err = fmt.Errorf("%s ends at offset %d, but had reached %d", r.Dir(), end, requiredEnd)
	}
	return err
}

// highestSegmentName returns the highest base offset in the directory, or -1. Deleted segments count, because a
// truncation does not lower the checkpoints at once.
func (r *Reader) highestSegmentName() (int64, error) {
	entries, err := r.o.FS.ReadDir(r.Dir())
	highest := int64(-1)
	for _, e := range entries {
		if base, suffix, ok := layout.ParseFile(e.Name()); ok && strings.HasPrefix(suffix, layout.Log) {
			highest = max(highest, base)
		}
	}
	return highest, err
}
