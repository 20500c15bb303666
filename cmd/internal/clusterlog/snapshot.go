package clusterlog

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/offline/scan"
)

// A snapshot holds the offsets that a partition had at one time.
type snapshot struct {
	scan.Info
	known       bool  // false if only the topic id is set
	epoch       int32 // the leader epoch of End, or -1
	onlyInEpoch bool  // see Partition.UpTo

	checkedEpoch atomic.Int32          // the last later leader epoch that is known to have all records below End
	possibleGap  atomic.Pointer[int64] // the lowest offset whose fetch has ended with ErrPossibleGap
}

// truncationError says that a log has lost the offsets [from, to).
type truncationError struct{ from, to int64 }

func (e truncationError) Error() string {
	return fmt.Sprintf("%v: the leader lacks offsets %d to %d", errTruncated, e.from, e.to-1)
}

func (truncationError) Unwrap() error { return errTruncated }

// takeSnapshot returns the current offsets, provided that the log has not been truncated below those of the session.
func (s session) takeSnapshot() (*snapshot, error) {
	before := s.info
	info, epoch := before.Info, before.epoch
	err := s.retry(func(r route) error {
		end, err := r.offsets.do(s, r.epoch, latest)
		switch info.End, epoch = end.offset, r.epoch; {
		case err != nil || info.End >= before.End:
			return err
		case info.End < 0:
			return kerr.OffsetNotAvailable
		}
		if _, err := r.fetches.do(s, r.epoch, fetchQuery{offset: before.End}); errors.Is(err, kerr.OffsetOutOfRange) {
			return truncationError{info.End, before.End}
		}
		return errLeaderBehind
	})
	if err != nil || before.known && info.End == before.Stable {
		return before, err
	}
	s.info = &snapshot{Info: info, known: before.known, epoch: epoch}
	info.Start, info.Stable, err = s.currentOffsets()
	if before.known { // a read reports the offsets that were deleted since the first snapshot
		info.Start, info.Stable = before.Start, max(info.Stable, before.Stable)
	}
	return &snapshot{Info: info, known: true, epoch: epoch}, err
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
	if errors.Is(err, kerr.OffsetOutOfRange) {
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

// checkTruncation verifies that a new leader has the records of the snapshot (KIP-320). After an unclean election, it
// may have other records at the same offsets.
func (s session) checkTruncation(r route) error {
	if !s.info.known || s.info.epoch < 0 || r.epoch <= max(s.info.epoch, s.info.checkedEpoch.Load()) {
		return nil
	}
	if s.info.onlyInEpoch {
		return errNewLeader
	}
	end, err := r.epochEnds.do(s, r.epoch, s.info.epoch)
	if errors.Is(err, errUnsupported) {
		end.offset = -1
	} else if err != nil {
		return err
	}
	if 0 <= end.offset && end.offset < s.info.End {
		return truncationError{end.offset, s.info.End}
	}
	s.info.checkedEpoch.Store(r.epoch)
	return nil
}

// epochEnd is the leader's last epoch up to a requested one, and its end offset.
type epochEnd struct {
	epoch  int32
	offset int64
}

// findEpochEnds requests the end offset of a leader epoch for each call.
func (b *broker) findEpochEnds(calls []*call[int32, epochEnd]) error {
	request := kmsg.NewPtrOffsetForLeaderEpochRequest()
	request.ReplicaID = -1
	topics, index := byTopic(calls)
	for _, calls := range topics {
		t := kmsg.OffsetForLeaderEpochRequestTopic{Topic: calls[0].name.Topic}
		for _, c := range calls {
			t.Partitions = append(t.Partitions, kmsg.OffsetForLeaderEpochRequestTopicPartition{
				Partition: c.name.Partition, CurrentLeaderEpoch: c.leaderEpoch, LeaderEpoch: c.query})
		}
		request.Topics = append(request.Topics, t)
	}
	response, err := send[*kmsg.OffsetForLeaderEpochResponse](b, request)
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if c := index[t.Topic][p.Partition]; c != nil {
				c.result, c.err = epochEnd{p.LeaderEpoch, p.EndOffset}, kerr.ErrorForCode(p.ErrorCode)
			}
		}
	}
	return nil
}
