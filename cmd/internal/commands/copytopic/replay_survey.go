package copytopic

import (
	"errors"

	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/targetconfig"
	"tidemark/record"
)

// replaySurvey describes the records that a run of a [Replay] has to write.
type replaySurvey struct {
	forNewTopic bool
	sources     []ReplaySource // with the offsets and counts that remain
	partitions  []partitionSurvey
	spool       *spool // nil if the records have to be read again
	lost        int64  // the records that were gone when they were read again
}

// partitionSurvey describes the records for one target partition.
type partitionSurvey struct {
	survey
	count int64
	// Each batch has a record between these times.
	earliestMs, latestMs int64
}

func (s *replaySurvey) total() (n int64) {
	for _, p := range s.partitions {
		n += p.count
	}
	return n
}

func (s *replaySurvey) records() (all targetconfig.Records) {
	for _, p := range s.partitions {
		all.Merge(p.records)
	}
	return all
}

// survey reads the remaining records. In the first run, it also completes the sources of the plan.
func (r *Replay) survey() error {
	s := &r.remaining
	keys := map[uint64]bool{} // shared, so that its limit applies to all partitions together
	for range r.partitions {
		s.partitions = append(s.partitions, partitionSurvey{survey: survey{needs: r.planner().Needs(), keys: keys}})
	}
	if r.options.Writes {
		s.spool = new(spool)
	}
	sources := r.plan.Sources
	if r.resumed {
		sources = r.unwritten()
	}
	var base int64
	return r.selection.Read("count", sources, func(i int, scan BatchScan) error {
		source := sources[i]
		if !r.resumed {
			source.Base = base
		}
		found, err := r.route(source, scan, r.surveyBatch)
		source.Start, source.End, source.Records = found.first, found.end, found.records
		if !r.resumed {
			r.plan.Sources[i] = source
			base += source.End
		}
		if found.records > 0 {
			s.sources = append(s.sources, source)
		}
		return err
	})
}

func (r *Replay) surveyBatch(id int32, b batch) error {
	s := &r.remaining
	if s.spool != nil && s.spool.add(id, b) != nil {
		s.spool.close()
		s.spool = nil
	}
	p := &s.partitions[id]
	if err := p.add(b); err != nil && !errors.Is(err, scan.ErrStop) {
		return err
	}
	first, latest := b.data.BaseTimestamp(), b.data.MaxTimestamp()
	if p.count == 0 {
		p.earliestMs = first
	}
	p.earliestMs = min(p.earliestMs, first)
	p.latestMs = max(p.latestMs, latest)
	p.count += b.records
	p.records.AddTimestamp(first)
	p.records.AddTimestamp(latest)
	if b.records == 1 { // any other batch can be split
		p.records.RecordBytes = max(p.records.RecordBytes, int64(len(b.data)))
	}
	decompresses := r.configs["compression.type"] == "uncompressed" && b.data.Codec() != record.None
	if !decompresses && !r.configs.Compacts() {
		return nil
	}
	return eachRecord(b.data, func(x *record.Record) error {
		p.records.NullKeys = p.records.NullKeys || x.Key == nil
		if decompresses {
			p.records.RecordBytes = max(p.records.RecordBytes, int64(record.HeaderSize+MaxSize(x)))
		}
		return nil
	})
}
