package replica

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/protocol"
	"tidemark/internal/storage/commitlog"
)

var (
	errPartitionMissing = errors.New("the leader's response lacks the partition")
	errNoProgress       = errors.New("the leader rejects this replica's log end offset, but reports no other offset")
)

// finish handles the response to a request, or its connection error.
func (f *fetcher) finish(sent *fetcherRequest, response kmsg.Response, err error) {
	if err == nil {
		switch r := response.(type) {
		case *kmsg.FetchResponse:
			err = f.handleFetch(sent, r)
		case *kmsg.ListOffsetsResponse:
			f.handleOffsets(sent, r)
		case *kmsg.OffsetForLeaderEpochResponse:
			f.handleEpochs(sent, r)
		}
	}
	if err == nil {
		f.backoff = backoff{}
		return
	}
	f.disconnect()
	for _, state := range sent.requested {
		state.partition.stalled.Store(true)
	}
	for _, state := range f.session.known {
		state.partition.stalled.Store(true)
	}
	f.session.startOver()
	if f.cluster.startBackoff(&f.backoff) {
		f.cluster.logger.Warn("cannot fetch from a leader; retrying", "leader", f.leader, "error", err)
	}
}

func (f *fetcher) handleFetch(sent *fetcherRequest, r *kmsg.FetchResponse) error {
	incremental := f.session.incremental()
	switch err := kerr.ErrorForCode(r.ErrorCode); {
	case incremental && isAny(err, sessionErrors...): // a leader may evict a session at any time
		f.session.startOver()
		return nil
	case err != nil:
		return err
	}
	f.cluster.manager.ExchangeClocks(f.leader, protocol.Clock(&r.UnknownTags))
	f.responses++
	for _, t := range r.Topics {
		for i := range t.Partitions {
			result := &t.Partitions[i]
			state := f.session.known[kafka.TopicIDPartition{TopicID: t.TopicID, Partition: result.Partition}].fetchState
			if state != nil && state.lastResponse != f.responses {
				state.lastResponse = f.responses
				f.handlePartition(state, result)
			}
		}
	}
	f.appendConcurrently()
	f.session.handleResponse(r.SessionID)
	for _, state := range sent.requested {
		switch {
		case state.lastResponse == f.responses: // handled above
		case !incremental: // a full response must list every partition
			f.scheduleNext(state, errPartitionMissing)
		case !state.stored:
			// The follower has not stored the last high watermark, and the leader repeats it only in a full response.
			f.session.startOver()
		}
	}
	return nil
}

// handlePartition handles one partition of a Fetch response. After an offset error it sets state.lookup, and
// handleOffsets continues.
func (f *fetcher) handlePartition(state *fetchState, result *kmsg.FetchResponseTopicPartition) {
	state.stored = false
	state.entry.MarkDirty()
	switch {
	case state.at.phase == backfilling &&
		isAny(kerr.ErrorForCode(result.ErrorCode), kerr.OffsetOutOfRange, kerr.OffsetMovedToTieredStorage):
		state.lookup = Earliest
	case result.ErrorCode == kerr.OffsetOutOfRange.Code:
		state.lookup = Latest
	case result.ErrorCode == kerr.OffsetMovedToTieredStorage.Code:
		f.beginTierStart(state)
	case result.ErrorCode != 0:
		f.scheduleNext(state, kerr.ErrorForCode(result.ErrorCode))
	case result.DivergingEpoch.EndOffset >= 0:
		f.scheduleNext(state,
			f.truncate(state, EpochEnd{Epoch: result.DivergingEpoch.Epoch, EndOffset: result.DivergingEpoch.EndOffset}))
	default:
		if len(result.RecordBatches) > 0 {
			state.entry.MoveToBack()
		}
		f.cluster.manager.Replication.BytesIn.Add(int64(len(result.RecordBatches)))
		f.cluster.receiving.count(state.partition, len(result.RecordBatches))
		d := fetchedData{result.RecordBatches, result.HighWatermark, result.LogStartOffset}
		if state.at.phase == backfilling {
			// state.stored stays unset, so that the leader repeats even a response without batches.
			f.scheduleNext(state, state.partition.backfill(state.at, d))
			return
		}
		if state.at.end >= d.highWatermark {
			state.wasAbsent = false
		} else if f.missesExpiry(state, d, protocol.Expiry(&result.UnknownTags)) {
			f.scheduleNext(state, f.copyAgain(state, d.logStart))
			return
		}
		// These appends may wait for a sync, so they are left to appendConcurrently.
		if len(d.batches) > 0 && (state.at.lastEpoch != state.at.leaderEpoch || state.partition.defersFlushes()) {
			f.pendingAppends = append(f.pendingAppends, pendingAppend{to: state, fetchedData: d})
			return
		}
		f.scheduleNext(state, f.appendData(state, d))
	}
}

// handleOffsets handles a ListOffsets response.
//
// If the leader has rejected the fetch offset as out of range, the follower first asks for the latest offset, and
// truncates its log if that is longer. Otherwise it asks for the earliest offset, and restarts there if its log ends
// before it.
//
// A follower also uses ListOffsets to poll the leader's log start offset, to begin a backfill, to start from remote
// storage, and to reach the leader before it truncates a log without leader epochs.
func (f *fetcher) handleOffsets(sent *fetcherRequest, r *kmsg.ListOffsetsResponse) {
	responses := map[kafka.TopicPartition]*kmsg.ListOffsetsResponseTopicPartition{}
	for _, t := range r.Topics {
		for i := range t.Partitions {
			responses[kafka.TopicPartition{Topic: t.Topic, Partition: t.Partitions[i].Partition}] = &t.Partitions[i]
		}
	}
	for _, state := range sent.requested {
		switch result := responses[state.partition.Name()]; {
		case state.polling:
			if result != nil && result.ErrorCode == 0 && state.partition.adoptStart(state.leaderEpoch, result.Offset) {
				f.starts.requested = append(f.starts.requested, state.partition)
			}
		case result == nil:
			f.scheduleNext(state, errPartitionMissing)
		case result.ErrorCode != 0:
			f.scheduleNext(state, kerr.ErrorForCode(result.ErrorCode))
		case state.at.phase == locating, state.at.phase == backfilling:
			f.scheduleNext(state, state.partition.beginBackfill(state.at, result.Offset))
		case state.at.phase == truncating:
			f.scheduleNext(state, f.truncateUnchecked(state))
		case state.tier != nil:
			f.handleTierOffset(state, result)
		case state.lookup == Latest && result.Offset > 0 && f.skipsUploaded(state):
			f.beginTierStart(state)
		case state.lookup == Latest && result.Offset >= 0 && result.Offset < state.at.end:
			f.scheduleNext(state, f.truncate(state, EpochEnd{Epoch: NoEpoch, EndOffset: result.Offset}))
		case state.lookup == Latest:
			state.lookup = Earliest
		case result.Offset > state.at.end:
			f.scheduleNext(state, f.restart(state, result.Offset))
		default:
			f.scheduleNext(state, errNoProgress)
		}
	}
}

// isPermanent reports whether retrying a change to the log is pointless. commitlog.ErrClosed is not permanent, because
// a closed log is about to be replaced.
func isPermanent(err error) bool {
	return err != nil && !isAny(err, errOutdated, commitlog.ErrClosed, commitlog.ErrDiskFull)
}

// scheduleNext decides when a partition is fetched next. Most errors only mean that one side's metadata is behind, so
// the backoff starts short and only a persistent error is logged.
func (f *fetcher) scheduleNext(state *fetchState, err error) {
	p := state.partition
	state.lookup = 0
	state.refusesTruncation = errors.Is(err, errLeaderLacksCommitted)
	state.endTierStart()
	if errors.Is(err, errOutdated) {
		return
	}
	p.stalled.Store(err != nil)
	switch {
	case err == nil:
		state.backoff = backoff{}
	case errors.Is(err, kerr.FencedLeaderEpoch): // the metadata with the newer epoch will resume fetching
		state.stopped = true
	case state.stopped:
		f.cluster.logger.Error("partition is not replicated until its leader changes; remove the cause and restart "+
			"this broker", "partition", p.Name().String(), "leader", f.leader, "error", err)
	case f.cluster.startBackoff(&state.backoff):
		f.cluster.logger.Warn("cannot replicate a partition; retrying", "partition", p.Name().String(),
			"leader", f.leader, "error", err)
	}
}
