package clusterlog

import (
	"errors"
	"fmt"
	"math"

	"tidemark/internal/human"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/offline/target"
	"tidemark/record"
)

// scanTimeRange finishes a pass with standard requests.
func (s *stream) scanTimeRange() error {
	s.usage.Fallback.Store(true)
	first, err := s.startOfTime(s.query.Earliest)
	if err != nil {
		return err
	}
	if first > s.next {
		start, _, err := s.currentOffsets() // the lookup also passes over records that have just been deleted
		if err != nil {
			return err
		}
		s.skipDeleted(start)
		if err := s.readMissedRemote(first); err != nil {
			return err
		}
		s.gaps = max(s.gaps, unknownGaps)
		s.advance(result{next: first})
	}
	end, err := s.endOfTime()
	if err != nil {
		return err
	}
	if err = s.scanUpTo(min(end, s.end)); err == nil && s.next < s.end {
		s.gaps = noGaps // a record that replaces another cannot be in the time range either
		s.advance(result{next: s.end, omission: s.omitLate(end)})
	}
	return err
}

// readMissedRemote reads the remote offsets that a timestamp lookup with the result first may have passed over. Kafka
// searches only the first remote segment whose largest timestamp is large enough. If DeleteRecords has removed the
// matches there, it continues in the local log. Only a remote result is therefore reliable.
func (s *stream) readMissedRemote(first int64) error {
	if s.info.Start == 0 {
		return nil
	}
	local, err := s.listOffset(earliestLocal)
	if errors.Is(err, errUnsupported) {
		return nil
	}
	remote := protocol.OffsetRange{From: s.next, To: min(local.offset, s.end)}
	if err != nil || remote.To <= remote.From || first < remote.To {
		return err
	}
	found, err := s.lookUpBefore(remote.To, s.query.Earliest)
	if err != nil {
		return err
	}
	if found.offset < remote.To {
		remote.From = max(remote.From, found.offset)
	}
	return s.readRanges([]protocol.OffsetRange{remote})
}

// endOfTime returns the offset from which the maximum lateness rules out a record in the time range of the query.
func (s *stream) endOfTime() (int64, error) {
	const none = math.MaxInt64
	c := s.cluster
	if c.MaxLateness == nil {
		return none, nil
	}
	lateness := c.MaxLateness.Milliseconds()
	if s.next >= s.end || s.query.Latest < 0 || s.query.Latest >= math.MaxInt64-lateness {
		return none, nil
	}
	ms := s.query.Latest + lateness + 1
	found, err := s.listOffset(ms)
	if errors.Is(err, errUnsupported) {
		return none, nil
	}
	if err != nil || found.offset < 0 || found.offset >= s.end {
		return none, err
	}
	late := s.firstDataBatch(found.offset, ms)
	if late == nil || human.InFuture(late.MaxTimestamp, c.env.Now().UnixMilli()) { // that only shows a wrong clock
		return none, nil
	}
	return late.NextOffset(), nil
}

// omitLate covers the rest of the log, so that all windows of a backward search report the same omission.
func (s *stream) omitLate(from int64) *omission {
	cause := fmt.Errorf("the search stops early and may miss matches from offset %d on, if timestamps are out of order "+
		"by more than %s (--max-lateness)", from, s.cluster.MaxLateness)
	return &omission{s.target().OmitOffsets(target.MaxLateness, from, s.info.End, "%v", cause), cause}
}

// firstDataBatch tries a few batches from an offset for a record at or after ms. A transaction marker does not count,
// because it has the broker's time even if the records are much older.
func (s session) firstDataBatch(offset, ms int64) *record.Header {
	const maxBatches = 8
	for i := 0; i < maxBatches && offset < s.info.End; i++ {
		h, _ := s.headerAt(offset) // the scan reports the error
		if h == nil || !h.IsControl() && h.MaxTimestamp >= ms {
			return h
		}
		offset = h.NextOffset()
	}
	return nil
}
