package logfiles

import (
	"cmp"
	"slices"

	"tidemark/internal/storage/format/layout"
	"tidemark/internal/storage/integrity/dataloss"
	"tidemark/internal/storage/integrity/verification"
	"tidemark/internal/storage/segment"
)

// LostRanges describes the losses that checkpoints, leader epochs, the manifest, hole markers and seals (verification
// records) prove.
type LostRanges struct {
	First int64          // the lowest missing offset
	Gaps  []dataloss.Gap // between segments, except those that only a marker shows
}

// FindLosses returns the offset ranges that a replica has certainly lost, or nil. It adds the manifest to known, and
// reads a segment only if its recorded size suggests a loss.
func (d Dir) FindLosses(known *dataloss.Log, found *Listing) (*LostRanges, error) {
	if err := d.readManifest(known); err != nil || len(known.Segments) == 0 {
		return nil, err
	}
	var seals map[int64]segment.Seal
	var err error
	if len(known.Segments) > 1 {
		if seals, err = verification.Read(d.FS, d.Path); err != nil {
			return nil, err
		}
	}
	gaps, err := d.findGaps(known, found, seals)
	all := slices.Concat(gaps, known.MarkedGaps())
	slices.SortStableFunc(all, func(a, b dataloss.Gap) int { return cmp.Compare(a.From, b.From) })
	switch start := known.Start(); {
	case start.Certain:
		return &LostRanges{start.Offset, gaps}, err
	case len(all) > 0:
		return &LostRanges{all[0].From, gaps}, err
	}
	return nil, err
}

func (d Dir) readManifest(known *dataloss.Log) (err error) {
	if slices.Contains(known.Others, layout.ManifestFile) {
		known.Manifest, err = dataloss.ReadManifest(d.FS, d.Path)
	}
	return err
}

func (d Dir) findGaps(known *dataloss.Log, found *Listing, seals map[int64]segment.Seal) ([]dataloss.Gap, error) {
	sizeOf := func(i int) (int64, error) {
		info, err := d.statLog(found, known.Segments[i])
		if err != nil {
			return 0, err
		}
		return info.Size(), nil
	}
	scan := func(i int) (int64, error) {
		base := known.Segments[i]
		next, err := segment.ScanNextOffset(d.Files, d.Join(layout.FileName(base, layout.Log)), base)
		if next > known.Segments[i+1] { // no checksum covers the base offset of a batch
			next = base
		}
		return next, err
	}
	return known.Gaps(seals, sizeOf, scan)
}
