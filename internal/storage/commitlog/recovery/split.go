package recovery

import (
	"slices"

	"tidemark/internal/storage/commitlog/internal/deletedfiles"
	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/segment"
	"tidemark/vfs"
)

// split replaces an overflowed segment with several segments, and returns their base offsets. If the segment is corrupt
// or the disk is full, it returns none, and the segment is served as it is. After a crash, the next recovery completes
// or discards the split like any other replacement.
//
// The resulting files match those of Kafka's LocalLog.splitOverflowedSegment.
func (r *Recovery) split(base int64) (bases []int64, err error) {
	s := r.at(r.floor(base))
	parts, err := s.Parts()
	if err != nil || len(parts) == 0 || len(parts) == 1 && parts[0].Base == base {
		return nil, err
	}
	for _, p := range parts {
		bases = append(bases, p.Base)
	}
	if bases[0] != base { // a swap removes the segment only if its name is in the range of the .swap files
		parts = slices.Insert(parts, 0, segment.Part{Base: base})
	}
	for i, p := range parts {
		err := s.CopyPart(p)
		if vfs.IsFull(err) || vfs.NoDescriptor(err) {
			r.o.Dir.Logger.Warn("disk is full; cannot split a segment with too wide an offset range", "segment", base)
			return nil, r.removeCopies(parts[:i])
		}
		if err != nil {
			return nil, err
		}
	}
	r.o.Dir.Logger.Info("splitting a segment whose offset range is too wide for one index", "segment", base,
		"into", bases)
	r.Release()
	if err := r.swapIn(parts); err != nil || bases[0] == base {
		return bases, err
	}
	// After a crash, an epoch that begins before the first segment would look like a loss.
	if base == r.survey.Segments[0].Base && (r.o.FindHoles || r.o.Kind.InCluster()) {
		r.epochs.TruncateFromStart(r.survey.logStart(bases[0]))
		if err := r.epochs.Flush(); err != nil {
			return nil, err
		}
	}
	return bases, deletedfiles.RemoveDurably(r.o.Dir.FS, r.o.Dir.Path, layout.FileName(base, layout.Log))
}

func (r *Recovery) removeCopies(parts []segment.Part) error {
	for _, p := range parts {
		if err := r.o.Dir.FS.Remove(r.logPath(p.Base) + segment.CleanedSuffix); err != nil {
			return err
		}
	}
	return nil
}

func (r *Recovery) swapIn(parts []segment.Part) error {
	dir := r.o.Dir
	err := dir.RenameAllToSwap(len(parts), func(i int) error {
		name := r.logPath(parts[i].Base)
		return dir.FS.Rename(name+segment.CleanedSuffix, name+segment.SwapSuffix)
	})
	if err != nil {
		return err
	}
	found, err := dir.List()
	if err == nil {
		_, err = dir.FinishSwap(found)
	}
	return err
}
