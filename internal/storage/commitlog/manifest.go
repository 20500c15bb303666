package commitlog

import (
	"tidemark/internal/storage/segment"
)

// openManifest lists the segments that Open has found. A log outside a cluster removes the manifest, which only a
// replica keeps up to date.
func (l *Log) openManifest(exists bool) error {
	if !l.o.Kind.InCluster() {
		if exists {
			if err := l.manifest.Remove(l.o.FS, l.Dir()); err != nil {
				return err
			}
		}
		return l.saveManifest()
	}
	if err := l.checkFirstDirty(); err != nil {
		return err
	}
	l.findUnlistedGaps()
	l.manifest.CompactedTo = min(l.o.FirstDirty, l.EndOffset())
	l.manifest.NoteDurable(l.EndOffset())
	return l.saveManifest()
}

// checkFirstDirty lowers an entry of the cleaner's checkpoint that is above the manifest's bound, unless another broker
// has compacted those segments. With an entry that is too high, the cleaner would remove tombstones without first
// removing the records that they delete.
func (l *Log) checkFirstDirty() error {
	m := l.manifest.Saved()
	v := l.view.Load()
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
	if !l.o.Kind.InCluster() {
		return l.removeUnusedMarkers()
	}
	v := l.view.Load()
	l.manifest.NoteDurable(l.RecoveryPoint())
	err := l.manifest.Save(l.o.FS, l.Dir(), v.segments, replaced, func(i int) bool {
		_, unlisted := l.unlistedGapIn(v, i)
		return unlisted || v.segments[i].HasHoles()
	})
	if IsFull(err) {
		err = l.manifest.Remove(l.o.FS, l.Dir())
	}
	if err != nil && !IsFull(err) {
		return err
	}
	return l.removeUnusedMarkers()
}

// ListedSize returns the size of a segment according to the manifest, or 0.
func (l *Log) ListedSize(s *segment.Segment) int64 {
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	return l.manifest.Saved().Sizes[s.BaseOffset()]
}

// updateManifest is saveManifest for a caller that holds no lock.
func (l *Log) updateManifest() error {
	if !l.o.Kind.InCluster() && l.env.Corruptions() == 0 { // holes count as corruption
		return nil
	}
	l.flushMu.Lock()
	defer l.flushMu.Unlock()
	if l.writable() != nil {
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
	compactedTo := original.manifest.CompactedTo
	original.flushMu.Unlock()
	l.flushMu.Lock()
	l.manifest.CompactedTo = compactedTo
	l.flushMu.Unlock()
	return l.updateManifest()
}
