package commitlog

import (
	"slices"

	"tidemark/internal/storage/commitlog/internal/logfiles"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// coverMissing adds empty segments to a log whose first or last offsets are in [Options.Missing], so that those offsets
// are inside the log. It returns the offsets of the markers for all the holes.
func (r *Reader) coverMissing(found *logfiles.Listing) (markers []int64, _ error) {
	added, markers := logfiles.Cover(found.Logs, r.o.Missing)
	for _, base := range added {
		i, _ := slices.BinarySearch(found.Logs, base)
		found.Logs = slices.Insert(found.Logs, i, base)
		delete(found.Present, base)
		if err := vfs.WriteFileAtomic(r.o.FS, r.path(layout.FileName(base, layout.Log)), nil); err != nil {
			return nil, err
		}
	}
	return markers, nil
}

// offlineMarkers returns the rules by which a log without a writer finds the holes for some markers.
func (r *Reader) offlineMarkers(offsets []int64, found *logfiles.Listing, known *dataloss.Log) logfiles.Markers {
	m := logfiles.Markers{Offsets: offsets, Undecided: len(r.undecided()) > 0,
		Compacted: r.config().CleanupPolicy.Compact(), StartOffset: r.StartOffset(), Known: known}
	if len(offsets) > 0 {
		m.Discarded = r.files().DiscardedMarkers(found)
	}
	return m
}

// markedHoles returns the gaps of a segment that the markers name. next is the offset after the segment.
func markedHoles(s *segment.Segment, next int64, markers logfiles.Markers) ([]segment.Corruption, error) {
	if len(markers.In(s.BaseOffset(), next)) == 0 {
		return nil, nil
	}
	size, err := s.Size()
	if err != nil {
		return nil, err
	}
	gaps, err := s.Gaps(size, next)
	return markers.Holes(s.BaseOffset(), next, size, gaps), err
}

// setHoles gives the segments of a log from [OpenReader] the holes that the markers name.
func (r *Reader) setHoles(markers logfiles.Markers) error {
	v := r.view.Load()
	for i, s := range v.segments {
		holes, err := markedHoles(s, v.nextOffset(i), markers)
		if err != nil {
			return err
		}
		if holes != nil {
			s.SetHoles(holes)
		}
	}
	return nil
}
