// Package manifest maintains the files from which a replica's next startup can tell that records are missing: the list
// of its segments ([dataloss.Manifest]), and a marker for each known hole.
package manifest

import (
	"maps"
	"path/filepath"
	"slices"

	"tidemark/internal/storage/commitlog/internal/deletedfiles"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// Tracker maintains the manifest and the hole markers of one log. It is not safe for concurrent use.
type Tracker struct {
	// CompactedTo is the offset up to which this broker knows the log to be compacted. The next Save writes it, and a
	// startup checks the first dirty offset against it.
	CompactedTo int64

	saved     dataloss.Manifest
	durableTo int64 // the segments below this offset may be listed
	markers   []int64
}

// NewTracker starts from the files that a startup has found.
func NewTracker(known *dataloss.Log) Tracker {
	t := Tracker{saved: known.Manifest}
	for _, gap := range known.MarkedGaps() {
		t.markers = append(t.markers, gap.Segment)
	}
	return t
}

// Saved returns the manifest on disk. It must not be modified.
func (t *Tracker) Saved() dataloss.Manifest { return t.saved }

// NoteDurable lets Save list the segments below an offset.
func (t *Tracker) NoteDurable(offset int64) { t.durableTo = max(t.durableTo, offset) }

// Save lists the durable, inactive segments, except those that are about to be replaced. A segment that is incomplete
// keeps its old entry, which shows how much is missing.
func (t *Tracker) Save(
	fsys vfs.FS, dir string, segments, replaced []*segment.Segment, incomplete func(i int) bool,
) error {
	active := len(segments) - 1
	t.durableTo = min(t.durableTo, segments[active].BaseOffset())
	sizes := map[int64]int64{}
	for i, s := range segments[:active] {
		switch next := segments[i+1].BaseOffset(); {
		case slices.Contains(replaced, s):
			t.CompactedTo = max(t.CompactedTo, next)
		case incomplete(i):
			if size, listed := t.saved.Sizes[s.BaseOffset()]; listed {
				sizes[s.BaseOffset()] = size
			}
		case next <= t.durableTo:
			if size, err := s.Size(); err == nil {
				sizes[s.BaseOffset()] = size
			} else if !s.Deleted() {
				return err
			}
		}
	}
	// A new CompactedTo alone is not worth a write if no segment is listed or about to be replaced.
	needsCompactedTo := len(sizes)+len(replaced) > 0 && t.CompactedTo != t.saved.CompactedTo
	if maps.Equal(sizes, t.saved.Sizes) && !needsCompactedTo {
		return nil
	}
	current := dataloss.Manifest{CompactedTo: t.CompactedTo, Sizes: sizes}
	if err := current.Write(fsys, dir); err != nil {
		return err
	}
	t.saved = current
	return nil
}

// Remove removes the manifest. An outdated one would make an intact log look incomplete.
func (t *Tracker) Remove(fsys vfs.FS, dir string) error {
	t.saved = dataloss.Manifest{}
	return deletedfiles.RemoveDurably(fsys, dir, layout.ManifestFile)
}

// MarkHole durably writes a marker, unless the offset has one.
func (t *Tracker) MarkHole(fsys vfs.FS, dir string, offset int64, content string) error {
	if slices.Contains(t.markers, offset) {
		return nil
	}
	t.markers = append(t.markers, offset)
	return vfs.WriteFileAtomic(fsys, filepath.Join(dir, layout.HoleMarkerName(offset)), []byte(content))
}

// RemoveMarkers durably removes the markers that are no longer needed.
func (t *Tracker) RemoveMarkers(fsys vfs.FS, dir string, needed func(offset int64) bool) (err error) {
	t.markers = slices.DeleteFunc(t.markers, func(offset int64) bool {
		if err != nil || needed(offset) {
			return false
		}
		err = deletedfiles.RemoveDurably(fsys, dir, layout.HoleMarkerName(offset))
		return err == nil
	})
	return err
}
