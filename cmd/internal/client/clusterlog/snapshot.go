package clusterlog

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"tidemark/internal/offline/scan"
)

// A snapshot holds the offsets that a partition had at one time.
type snapshot struct {
	scan.Info
	known       bool  // false if only the topic id is set
	epoch       int32 // the leader epoch of End, or -1
	onlyInEpoch bool  // a read fails if the leader epoch changes

	checkedEpoch atomic.Int32          // the latest leader epoch that is confirmed to have all records below End
	possibleGap  atomic.Pointer[int64] // the lowest offset whose fetch has ended with ErrPossibleGap
}

// takeSnapshot returns the current offsets, provided that the log has not been truncated below those of the session.
func (s session) takeSnapshot() (*snapshot, error) {
	before := s.info
	end, epoch, err := s.currentEnd()
	if err != nil {
		return before, err
	}
	if before.known && end == before.Stable { // there are no new records, and no transaction was open
		return before, nil
	}
	info := before.Info
	info.End = end
	s.info = &snapshot{Info: info, known: before.known, epoch: epoch} // s is a copy, so this affects only the next call
	info.Start, info.Stable, err = s.currentOffsets()
	if before.known { // a read reports the offsets that were deleted since the first snapshot
		info.Start, info.Stable = before.Start, max(info.Stable, before.Stable)
	}
	return &snapshot{Info: info, known: true, epoch: epoch}, err
}

// UpdateStable raises the last stable offset to the current one, but not past the end of the snapshot. It must not be
// called during a read.
func (p *Partition) UpdateStable() error {
	s := p.newSession()
	_, stable, err := s.currentOffsets()
	if err == nil && stable > s.info.Stable {
		next := &snapshot{Info: s.info.Info, known: true, epoch: s.info.epoch, onlyInEpoch: s.info.onlyInEpoch}
		next.Stable = stable
		p.current.Store(next)
	}
	return err
}

// currentEnd returns the high watermark and the leader's epoch, once the high watermark has reached the session's end.
func (s session) currentEnd() (end int64, epoch int32, err error) {
	err = s.retry(func(r route) error {
		listed, err := r.offsets.do(s, r.epoch, latest)
		end, epoch = listed.offset, r.epoch
		if err != nil || end >= s.info.End {
			return err
		}
		if end < 0 {
			return kerr.OffsetNotAvailable
		}
		// The high watermark of a new leader can lag. A fetch is out of range only if the log itself is shorter.
		if _, err := r.fetches.do(s, r.epoch, fetchQuery{offset: s.info.End}); errors.Is(err, kerr.OffsetOutOfRange) {
			return truncationError{end, s.info.End}
		}
		return errLeaderBehind
	})
	return end, epoch, err
}

// currentOffsets returns the log start offset and the last stable offset, each limited to the end of the search. It
// fetches at that end, because ListOffsets checks neither the Read permission nor the topic id.
func (s session) currentOffsets() (start, stable int64, err error) {
	var f fetched
	end := s.info.End
	err = s.retry(func(r route) (err error) {
		f, err = r.fetches.do(s, r.epoch, fetchQuery{offset: end, committed: true})
		return err
	})
	if errors.Is(err, kerr.OffsetOutOfRange) { // all records up to end were deleted, or the log was truncated
		_, err = s.startAfter(end)
		return end, end, err
	}
	start, stable = f.LogStartOffset, f.LastStableOffset
	if err == nil && start < 0 { // before Kafka 0.11, which also introduced transactions
		var first listedOffset
		first, err = s.listOffset(earliest)
		start = max(first.offset, 0)
	}
	if stable < 0 {
		stable = end
	}
	return min(start, end), min(max(start, stable), end), err
}

// startAfter returns the log start offset after the leader has rejected an offset as out of range. If the offset is not
// below the start of the log, it must be past the end.
func (s session) startAfter(offset int64) (int64, error) {
	start, err := s.listOffset(earliest)
	if err == nil && start.offset <= offset {
		err = fmt.Errorf("%w, and now ends before offset %d", errTruncated, offset)
	}
	return start.offset, err
}
