package clusterlog

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/internal/storage/search/filter"
	"tidemark/record"
)

// confirmsGap reports whether the leader states that it has no batch from an offset to the end of the snapshot, as can
// happen after a power loss. An empty fetch response does not imply that: a broker also sends one while it waits for
// object storage or for memory.
func (s session) confirmsGap(r route, q fetchQuery) bool {
	if q.committed && s.info.Stable < s.info.End { // the first batch of an open transaction can show where a gap ends
		f, err := r.fetches.do(s, r.epoch, fetchQuery{offset: q.offset, maxBytes: usualBatchBytes})
		h, invalid := record.ParseHeader(f.RecordBatches)
		return err == nil && invalid == nil && h.BaseOffset >= s.info.Stable
	}
	for offset := q.offset; offset < s.info.End; {
		found, err := s.candidates(scan.Query{Filter: filter.Offsets(offset, s.info.End)})
		if err != nil || len(found.Ranges) > 0 {
			return false
		}
		offset = found.NextOffset
	}
	return true
}

// checkGapBySize tries to confirm a possible gap from an offset on. For the error, see [ReadError.SizeErr].
func (s session) checkGapBySize(from int64) (confirmed bool, _ error) {
	switch leader, size, err := s.localSize(); {
	case err != nil && !errors.Is(err, errUnsupported):
		return false, fmt.Errorf("cannot get the size of %v: %w", s.name, err)
	case size <= 0: // a broker without disks may report 0 for any log
		return false, nil
	case !s.sizeConfirmsGap(from, leader, size):
		return false, fmt.Errorf("the size of %v does not confirm a gap, so either records are missing, or its first "+
			"segment still holds records that DeleteRecords has removed", s.name)
	}
	return true, nil
}

// sizeConfirmsGap reports whether the batches before an offset account for every byte of the leader's local log, which
// leaves no room for a later one. It works without FindRanges, but reads the whole local log. The result is also false
// if the first segment still holds batches below the log start offset, because no fetch returns them.
func (s session) sizeConfirmsGap(from int64, leader route, size int64) bool {
	start, err := s.listOffset(earliestLocal)
	if errors.Is(err, errUnsupported) {
		start, err = s.listOffset(earliest)
	}
	if err != nil || start.offset < 0 || start.offset >= from {
		return false
	}
	var counted int64
	q := scan.Query{Filter: filter.Offsets(start.offset, from), Progress: func(int64) {}, Usage: s.usage}
	err = s.read(query{Query: q}, func(batches []byte) error {
		for b, err := range batchlog.Split(batches) {
			if err == nil && b.Header.LastOffset < from {
				counted += int64(len(b.Bytes))
			}
		}
		return nil
	}, (*omission).asError)
	leaderAfter, sizeAfter, _ := s.localSize()
	return err == nil && counted == size && sizeAfter == size && leaderAfter == leader
}

// localSize returns the leader and the bytes of its local segments. The size is 0 if it is unknown, as it is to a user
// without Describe permission on the cluster. It fails if the log may be in an offline directory.
func (s session) localSize() (leader route, size int64, _ error) {
	leader, err := s.cluster.routeTo(s.name)
	if err != nil {
		return leader, 0, err
	}
	response, err := sendBalanced[*kmsg.DescribeLogDirsResponse](leader.broker, &kmsg.DescribeLogDirsRequest{
		Topics: []kmsg.DescribeLogDirsRequestTopic{{Topic: s.name.Topic, Partitions: []int32{s.name.Partition}}}}, false)
	if err != nil {
		return leader, 0, err
	}
	for _, dir := range response.Dirs {
		err = cmp.Or(err, kerr.ErrorForCode(dir.ErrorCode))
		for _, t := range dir.Topics {
			for _, p := range t.Partitions {
				if t.Topic == s.name.Topic && p.Partition == s.name.Partition && !p.IsFuture {
					return leader, p.Size, nil
				}
			}
		}
	}
	return leader, 0, err
}

func (p *Partition) reportTrailingGap(from, to int64) {
	if report := p.cluster.OnTrailingGap; report != nil {
		report(from, to, p.name)
	}
}

// skipConfirmedGap completes a pass.
func (s *stream) skipConfirmedGap() {
	s.reportTrailingGap(s.next, s.end)
	s.gaps = someGaps
	s.advance(result{next: s.end})
}

// mayBeGap is false if the leader shows that the offsets from the given one on are in object storage, or have a record.
func (s session) mayBeGap(from int64) bool {
	// A local log that starts after from shows the first, and a largest timestamp at or after from shows the second.
	for timestamp, lowest := range map[int64]int64{earliestLocal: from + 1, maxTimestamp: from} {
		found, err := s.listOffset(timestamp)
		if !errors.Is(err, errUnsupported) && (err != nil || found.offset >= lowest) {
			return false
		}
	}
	return true
}

// reachesPossibleGap reports whether an empty fetch needs no timeout of its own, because an earlier one has waited for
// the same gap. A backward search meets a long gap in several windows.
func (s session) reachesPossibleGap(q fetchQuery) bool {
	from := s.info.possibleGap.Load()
	return from != nil && (q.offset >= *from || q.waits && q.readEnd >= *from && s.mayBeGap(q.offset))
}

// giveUpAtPossibleGap records the offset for later fetches.
func (s session) giveUpAtPossibleGap(offset int64) error {
	if from := s.info.possibleGap.Load(); from == nil || offset < *from {
		s.info.possibleGap.Store(&offset)
	}
	return s.giveUp(ErrPossibleGap, s.cluster.Timeout)
}

// omitPossibleGap reports the offsets [from, to).
func (p *Partition) omitPossibleGap(from, to int64) {
	p.cluster.omit(p.target().OmitOffsets(target.Gap, from, to, "the broker returned no records for offsets %d to %d; "+
		"either the log ends in an offset gap, or the broker cannot read them", from, to-1))
}
