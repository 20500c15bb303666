package topicrestore

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"slices"

	"tidemark/cmd/internal/commands/copytopic"
	"tidemark/internal/offline/backup"
	"tidemark/internal/offline/scan"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/search/filter"
	"tidemark/record"
)

// survey reads one partition of the restore point before it is copied. It collects the statistics of its
// committed records, and counts how many of them each group has consumed.
type survey struct {
	log     backup.Log
	source  scan.Source
	exact   bool // all batches are decompressed
	aborted scan.AbortedBatches
	ahead   []*GroupOffset // the offsets that the read has not reached yet
	// open has, by producer, the first offset of an aborted transaction whose marker has not followed. The source may
	// have committed it after the point.
	open map[int64]int64
	// completed has, by producer, the end of the records that followed the point and were added to it to complete a
	// transaction. The point lacks the records of other producers between them.
	completed map[int64]int64

	stats        recordStats
	end          int64 // after the last committed record
	largestBatch int
	reported     int64 // the offset up to which progress was reported
}

// errTransactions ends the survey of a [plainSource].
var errTransactions = errors.New("the partition has transactions")

func newSurvey(l backup.Log, source scan.Source, groups []*group, exact bool) *survey {
	s := &survey{log: l, source: source, exact: exact, open: map[int64]int64{}, completed: map[int64]int64{},
		end: l.Start, reported: l.Start}
	s.stats.oldestMs = math.MaxInt64
	for _, g := range groups {
		s.ahead = append(s.ahead, &g.offsets[l.Name.Partition])
	}
	slices.SortFunc(s.ahead, func(a, b *GroupOffset) int { return cmp.Compare(a.Saved, b.Saved) })
	return s
}

func (s *survey) read(ctx context.Context, progress func(int64)) error {
	defer s.reach(math.MaxInt64)
	l := s.log
	if l.Start >= l.End {
		return nil
	}
	s.stats.stored.partition = 2 * l.Bytes
	var records record.Iterator
	defer records.Close()
	q := scan.Query{Filter: filter.Offsets(l.Start, l.End), Aborted: &s.aborted, Progress: func(int64) {},
		Usage: new(scan.Usage)}
	return s.source.Read(q, func(batches []byte) error {
		for b, err := range batchlog.Split(batches) {
			if err == nil {
				err = s.addBatch(&b.Header, b.Bytes, &records)
			}
			if err != nil {
				return err
			}
		}
		progress(s.end - s.reported)
		s.reported = s.end
		return ctx.Err()
	})
}

func (s *survey) addBatch(h *record.Header, data []byte, records *record.Iterator) error {
	if _, plain := s.source.(plainSource); plain && h.IsTransactional() {
		return errTransactions
	}
	if h.IsControl() {
		delete(s.open, h.ProducerID)
		return nil
	}
	if h.IsTransactional() && s.aborted.Contains(h) {
		if _, begun := s.open[h.ProducerID]; !begun {
			s.open[h.ProducerID] = max(h.BaseOffset, s.log.Start)
		}
		return nil
	}
	if h.BaseOffset >= s.log.PlainEnd {
		s.completed[h.ProducerID] = h.NextOffset()
	}
	s.largestBatch = max(s.largestBatch, len(data))
	s.stats.codecs |= 1 << h.Codec()
	if !s.exact && copytopic.NeedsOnlyHeader(h) && h.BaseOffset >= s.log.Start && h.BaseTimestamp >= 0 {
		s.addHeader(h)
		return nil
	}
	err := records.Reset(data, record.IterOptions{MaxBytes: math.MaxInt32})
	for err == nil && records.Next() {
		if r := records.Record(); r.Offset >= s.log.Start {
			s.reach(r.Offset)
			s.stats.add(r, len(data))
			s.end = r.Offset + 1
		}
	}
	return cmp.Or(err, records.Err())
}

// addHeader counts a batch without offset gaps.
func (s *survey) addHeader(h *record.Header) {
	for len(s.ahead) > 0 && s.ahead[0].Saved <= h.LastOffset {
		s.ahead[0].consumed = s.stats.records + max(s.ahead[0].Saved-h.BaseOffset, 0)
		s.ahead = s.ahead[1:]
	}
	s.stats.addHeader(h)
	s.end = h.NextOffset()
}

// reach sets the number of consumed records for each group whose saved offset is at or before an offset. It must be
// called before the record at that offset is counted.
func (s *survey) reach(offset int64) {
	for len(s.ahead) > 0 && s.ahead[0].Saved <= offset {
		s.ahead[0].consumed = s.stats.records
		s.ahead = s.ahead[1:]
	}
}

func (s *survey) importSource() copytopic.ImportSource {
	info := scan.Info{TopicID: s.log.Topic.ID, Start: s.log.Start, Stable: s.end, End: s.end}
	return copytopic.ImportSource{Source: trimmedSource{s.source, info}, Records: s.stats.records,
		LargestBatch: s.largestBatch}
}

// continuation has the original offsets from which a restore lacks the records of each producer.
type continuation struct {
	byProducer map[int64]int64
	others     int64
}

func (s *survey) continuation() continuation {
	c := continuation{byProducer: maps.Clone(s.completed), others: min(s.end, s.log.PlainEnd)}
	for id, first := range s.open {
		if first < c.others {
			c.byProducer[id] = first
		}
	}
	return c
}

// trimmedSource ends after the last committed record.
type trimmedSource struct {
	scan.Source
	info scan.Info
}

func (s trimmedSource) Info() scan.Info { return s.info }

// plainSource is for a partition without transactions. It saves the pass that finds the aborted ones.
type plainSource struct {
	scan.Source
	log backup.Log
}

func (s plainSource) Read(_ scan.Query, emit func(batches []byte) error) error {
	return s.log.Read(emit)
}
