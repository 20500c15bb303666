package scan

import (
	"math"

	"tidemark/internal/offline/rawlog"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/search/filter"
	"tidemark/vfs"
)

// Files is like [Records], but reads whole files of known size and ignores o.Range. It includes the records below the
// log start offset, and reports a torn tail as corruption. It reads an index only to skip corruption.
func Files[P Part](fsys vfs.FS, files []rawlog.Segment, o Options, newPart func() P, take func(P) error) error {
	all := filter.Offsets(math.MinInt64, math.MaxInt64)
	return decodeChunks(all, o, newPart, take, func(emit func(*chunk) error) error {
		r := newSegmentReader(fsys, all, o.Progress, emit)
		for _, r.Segment = range files {
			if err := r.read([]commitlog.Stretch{{End: r.Size}}); err != nil {
				return err
			}
		}
		return nil
	})
}
