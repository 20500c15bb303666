package timeline

import (
	"tidemark/internal/human"
	"tidemark/internal/offline/indexstats"
	"tidemark/internal/storage/commitlog"
)

// IndexStats describes the indexes, except for remote ones that were not downloaded.
func (l *Log) IndexStats(nowMs int64) indexstats.Stats {
	stats := indexstats.New(l.Config())
	for i := range l.Placed {
		if s := &l.Placed[i]; !s.MetadataOnly() {
			stats.AddSegment(indexstats.Segment{Dir: l.Dir(), BaseOffset: s.BaseOffset, SizeBytes: s.SizeBytes,
				OffsetEntries: int64(s.OffsetEntries), TimeEntries: int64(s.TimeEntries), TimeGap: s.timeGap,
				Active: i == len(l.Placed)-1, NoIndex: s.NoIndex, NoTimestamps: s.NoTimestamps,
				Future: human.InFuture(s.MaxTimestamp, nowMs)})
		}
	}
	stats.SetResidency(l.cached)
	return stats
}

func (l *Log) indexResidency(segments []commitlog.SegmentOutline) indexstats.KindResidency {
	var local []int64
	for _, s := range segments {
		if !s.Remote {
			local = append(local, s.BaseOffset)
		}
	}
	return indexstats.SampleIndexes(l.FS(), l.Dir(), local)
}

// DeletedMaxTimestamp returns the record with the largest timestamp if it is below the log start offset. It reads the
// log only if that timestamp belongs to a local segment with deleted records.
func (l *Log) DeletedMaxTimestamp() (commitlog.TimestampOffset, bool) {
	newest := &l.Placed[0]
	for i := range l.Placed {
		if s := &l.Placed[i]; s.MaxTimestamp > newest.MaxTimestamp {
			newest = s
		}
	}
	if newest.Remote || newest.BaseOffset >= l.Start {
		return commitlog.TimestampOffset{}, false
	}
	return l.Reader.DeletedMaxTimestamp()
}

// byOffset returns the mean distance in bytes between the entries of the offset index.
func (s *Segment) byOffset() int64 { return s.SizeBytes / int64(s.OffsetEntries+1) }
