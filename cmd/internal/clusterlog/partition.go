package clusterlog

import (
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/scan"
	"tidemark/internal/offline/target"
)

// Partition is the log of a partition, up to its high watermark at the time of [Cluster.Open].
type Partition struct {
	cluster   *Cluster
	name      kafka.TopicPartition
	readAhead *readAhead
	position  int // in readAhead.partitions

	// These fields do not change after open.
	info      scan.Info
	openEpoch int32 // the leader epoch of info.End, or -1
	opened    bool

	checkedEpoch atomic.Int32          // the last leader epoch that is known to have all records below info.End
	failure      atomic.Pointer[error] // if set, no more requests are sent
	early        *stream               // started before its Read; guarded by readAhead.mu
}

// Info implements [scan.Source].
func (p *Partition) Info() scan.Info { return p.info }

// Err returns the reason why the partition could not be opened, or nil.
func (p *Partition) Err() error { return p.info.Err }

func (p *Partition) target() target.Target { return target.InCluster(p.name, p) }

func (p *Partition) newSession() session { return session{p, p.cluster.ctx, new(scan.Usage)} }

func (p *Partition) fail(err error) error {
	p.failure.Store(&err)
	return err
}

func (p *Partition) open() error {
	s := p.newSession()
	err := s.retry(func(r route) error {
		end, err := r.offsets.do(s, r.epoch, latest)
		if p.info.End, p.openEpoch = end.offset, r.epoch; err == nil && end.offset < 0 {
			return kerr.OffsetNotAvailable
		}
		return err
	})
	if err == nil {
		p.info.Start, p.info.Stable, err = s.currentOffsets()
	}
	p.checkedEpoch.Store(p.openEpoch)
	p.opened = true
	return err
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

// checkTruncation verifies that a new leader has the records that the search began with (KIP-320). After an unclean
// election, it may have other records at the same offsets.
func (s session) checkTruncation(r route) error {
	if !s.opened || s.openEpoch < 0 || r.epoch <= s.checkedEpoch.Load() {
		return nil
	}
	end, err := r.epochEnds.do(s, r.epoch, s.openEpoch)
	if errors.Is(err, errUnsupported) {
		end = -1
	} else if err != nil {
		return err
	}
	if 0 <= end && end < s.info.End {
		return fmt.Errorf("%w: the new leader lacks offsets %d to %d", errTruncated, end, s.info.End-1)
	}
	s.checkedEpoch.Store(r.epoch)
	return nil
}

// findEpochEnds requests the end offset of a leader epoch for each call.
func (b *broker) findEpochEnds(calls []*call[int32, int64]) error {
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
				c.result, c.err = p.EndOffset, kerr.ErrorForCode(p.ErrorCode)
			}
		}
	}
	return nil
}
