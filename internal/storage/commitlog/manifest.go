package commitlog

import (
	"errors"
	"io/fs"
	"maps"
	"slices"

	"tidemark/internal/storage/evidence"
	"tidemark/internal/storage/layout"
	"tidemark/internal/storage/segment"
)

// manifestState is what a replica needs to maintain its [evidence.Manifest]. Log.flushMu guards it.
type manifestState struct {
	saved       evidence.Manifest
	compactedTo int64
	durableTo   int64   // segments below this offset are listed even if the recovery point is lower
	markers     []int64 // the offsets of the hole markers
}

// openManifest lists the segments that Open has found. A log outside a cluster removes the manifest, which only a
// replica keeps up to date.
func (l *loader) openManifest(known *evidence.Log) error {
	if !l.o.Replicated {
		if slices.Contains(known.Others, layout.ManifestFile) {
			return l.removeDurably(layout.ManifestFile)
		}
		return nil
	}
	if err := l.checkFirstDirty(); err != nil {
		return err
	}
	l.findUnlistedGaps()
	l.manifest.compactedTo, l.manifest.durableTo = min(l.o.FirstDirty, l.EndOffset()), l.EndOffset()
	return l.saveManifest()
}

// dropOutdatedManifest removes the manifest and the seals if a broker that does not maintain them, such as Kafka, has
// begun to replace a listed segment. The shorter replacement would look like a hole.
func (l *loader) dropOutdatedManifest(found *dirListing) error {
	for _, name := range found.others {
		base, kind, _ := layout.ParseFile(name)
		if kind != layout.Log+segment.SwapSuffix || !l.o.Replicated {
			continue
		}
		m, err := evidence.ReadManifest(l.o.FS, l.Dir())
		if err != nil {
			return err
		}
		swap, err := l.o.FS.Stat(l.path(name))
		if err != nil {
			return err
		}
		if size, listed := m.Sizes[base]; !listed || size == swap.Size() {
			continue
		}
		if err := l.removeDurably(SealsFile); err != nil {
			return err
		}
		return l.removeDurably(layout.ManifestFile)
	}
	return nil
}

// checkFirstDirty lowers an entry of the cleaner's checkpoint that is above the manifest's bound, unless another broker
// has compacted those segments. With an entry that is too high, the cleaner would remove tombstones without first
// removing the records that they delete.
func (l *loader) checkFirstDirty() error {
	m, v := l.manifest.saved, l.view.Load()
	bound := max(m.CompactedTo, l.StartOffset())
	if l.o.LowerFirstDirty == nil || len(m.Sizes) == 0 || l.o.FirstDirty <= bound || l.o.FirstDirty > v.end {
		return nil
	}
	for _, s := range v.segments[max(v.floor(bound), 0) : len(v.segments)-1] {
		if size, err := s.Size(); s.BaseOffset() < l.o.FirstDirty && (err != nil || size != m.Sizes[s.BaseOffset()]) {
			return nil //nolint:nilerr // the scrub reports a segment that cannot be read
		}
	}
	l.o.FirstDirty = bound
	if err := l.o.LowerFirstDirty(bound); !IsFull(err) {
		return err
	}
	return nil
}

// saveManifest brings the manifest up to date, leaving out the segments that are about to be replaced. It then removes
// the hole markers that are no longer needed. The caller holds flushMu.
func (l *Log) saveManifest(replaced ...*segment.Segment) error {
	if !l.o.Replicated {
		return nil
	}
	if err := l.writeManifest(replaced); err != nil {
		return err
	}
	return l.removeUnusedMarkers()
}

// listedSize returns the size of a segment according to the manifest, or 0.
func (l *Log) listedSize(s *segment.Segment) int64 {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	return l.manifest.saved.Sizes[s.BaseOffset()]
}

func (l *Log) writeManifest(replaced []*segment.Segment) error {
	m, v := &l.manifest, l.view.Load()
	m.durableTo = min(max(m.durableTo, l.RecoveryPoint()), v.active().BaseOffset())
	sizes := map[int64]int64{}
	for i, s := range v.segments[:len(v.segments)-1] {
		_, unlisted := l.unlistedGapIn(v, i)
		switch next := v.segments[i+1].BaseOffset(); {
		case slices.Contains(replaced, s):
			m.compactedTo = max(m.compactedTo, next)
		case s.HasHoles() || unlisted: // the old entry shows how much is missing
			if size, listed := m.saved.Sizes[s.BaseOffset()]; listed {
				sizes[s.BaseOffset()] = size
			}
		case next <= m.durableTo:
			if size, err := s.Size(); err == nil {
				sizes[s.BaseOffset()] = size
			} else if !s.Deleted() {
				return err
			}
		}
	}
	if maps.Equal(sizes, m.saved.Sizes) && (len(sizes)+len(replaced) == 0 || m.compactedTo == m.saved.CompactedTo) {
		return nil
	}
	current := evidence.Manifest{CompactedTo: m.compactedTo, Sizes: sizes}
	err := current.Write(l.o.FS, l.Dir())
	if IsFull(err) { // an outdated manifest would make an intact log look incomplete
		current, err = evidence.Manifest{}, l.removeDurably(layout.ManifestFile)
	}
	if err != nil && !IsFull(err) {
		return err
	}
	m.saved = current
	return nil
}

// updateManifest is saveManifest for a caller that holds no lock.
func (l *Log) updateManifest() error {
	if !l.o.Replicated {
		return nil
	}
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	if l.closed.Load() || l.failure.Load() != nil {
		return nil
	}
	if err := l.saveManifest(); err != nil {
		return l.failUnlessFull("list the segments of "+l.name, err)
	}
	return nil
}

// adoptManifest lists the segments of a future log, which inherits the cleaner's checkpoint from its original.
func (l *Log) adoptManifest(original *Log) error {
	original.flushMu.Lock()
	compactedTo := original.manifest.compactedTo
	original.flushMu.Unlock()
	l.flushMu.Lock()
	l.manifest.compactedTo = compactedTo
	l.flushMu.Unlock()
	return l.updateManifest()
}

func (l *Log) removeDurably(name string) error {
	if err := l.o.FS.Remove(l.path(name)); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return l.o.FS.SyncDir(l.Dir())
}
