package segment

import (
	"errors"
	"io/fs"

	"tidemark/internal/storage/index/keyindex"
	"tidemark/internal/storage/search/filter"
)

// stretchesByKey returns false if the segment has no usable key index. A failure of object storage is an error, because
// trying again costs far less than downloading the segment.
func (s *Segment) stretchesByKey(f filter.Filter, whole Stretch, stats *IndexStats) (found []Stretch, ok bool,
	err error) {
	if s.isActive() {
		return nil, false, nil
	}
	ranges, err := s.searchKeyIndex(f, &stats.BytesRead)
	if errors.Is(err, ErrRemoteFailed) && !errors.Is(err, ErrRemoteUnusable) {
		return nil, false, err
	}
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			s.env.Metrics.KeyIndexesInvalid.Add(1)
		}
		s.env.report(Finding{Kind: KeyIndexUnusable, Segment: s, Cause: err})
		return nil, false, nil
	}
	stats.KeyIndexes++
	s.env.Metrics.KeyIndexSearches.Add(1)
	if len(ranges) > 0 {
		if whole.End, whole.To, err = s.Extent(whole.End, whole.To); err != nil {
			return nil, false, err
		}
	}
	for _, r := range ranges {
		if r.Start.Pos < whole.End {
			found = append(found, Stretch{
				Segment: s.base, Pos: r.Start.Pos, End: min(r.End.Pos, whole.End),
				From: r.Start.Offset, To: min(r.End.Offset, whole.To),
			})
		}
	}
	return found, true, nil
}

func (s *Segment) searchKeyIndex(f filter.Filter, bytesRead *int64) ([]keyindex.Range, error) {
	k, err := s.backend.loadKeyIndex(bytesRead)
	if err != nil {
		return nil, err
	}
	defer k.file.Close()
	ranges, err := k.Search(f.Keys, f.Earliest, f.Latest)
	if err != nil || !s.env.Offline {
		return ranges, err
	}
	return ranges, s.confirmPositions(ranges, k.Fingerprint().SizeBytes)
}

// confirmPositions protects the offline tools, which read by position. Compaction by Kafka and "log cut" of an earlier
// release keep the modification time and the index file, and with compression they may keep the size too. They only
// remove records, so the offsets in the index remain right, but batches may have moved.
func (s *Segment) confirmPositions(ranges []keyindex.Range, size int64) error {
	for _, r := range ranges {
		for _, at := range [...]keyindex.Boundary{r.Start, r.End} {
			sum, err := s.headerSum(at.Pos, size)
			if err != nil {
				return err
			}
			if sum != at.HeaderSum {
				return errOutdated
			}
		}
	}
	return nil
}
