package commitlog

import (
	"slices"

	"tidemark/internal/storage/integrity/dataloss"
)

// coverMissing adds empty segments to a log whose first or last offsets are in [Options.Missing], so that those offsets
// are inside the log. It returns the offsets of the markers for all the holes.
func (r *Reader) coverMissing(found *dirListing) (markers []int64, _ error) {
	for _, span := range r.o.Missing {
		if len(found.logs) == 0 || span.First < found.logs[0] {
			if err := r.addEmptySegment(found, span.First); err != nil {
				return nil, err
			}
		}
		if span.Last >= found.logs[len(found.logs)-1] {
			if err := r.addEmptySegment(found, span.Last+1); err != nil {
				return nil, err
			}
		}
		from, _ := slices.BinarySearch(found.logs, span.First+1)
		to, _ := slices.BinarySearch(found.logs, span.Last+1)
		markers = append(append(markers, span.First), found.logs[from:to]...)
	}
	return markers, nil
}

// markMissing writes the markers for [Options.Missing].
func (l *loader) markMissing(found *dirListing) error {
	markers, err := l.coverMissing(found)
	if err != nil {
		return err
	}
	for _, offset := range markers {
		if err := l.markHole(offset); err != nil {
			return err
		}
	}
	return nil
}

// setHoles gives the segments of a log from [OpenReader] the holes that the markers name.
func (r *Reader) setHoles(all []int64) error {
	v := r.view.Load()
	for i, s := range v.segments {
		if markers := v.markersIn(i, all); len(markers) > 0 {
			holes, err := r.markedHoles(s, v.nextOffset(i), markers, new(dataloss.Log))
			if err != nil {
				return err
			}
			s.SetHoles(holes)
		}
	}
	return nil
}
