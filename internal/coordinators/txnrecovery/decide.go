package txnrecovery

import (
	"slices"

	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka"
)

// version2 is the transaction version in which each transaction has its own epoch, and its markers have the next.
const version2 = 2

// decision is what a partition's leader does with an open transaction.
type decision int

const (
	undecided decision = iota // a coordinator that has not responded may know the transaction
	live                      // the coordinator will write the marker
	unlisted                  // the producer has a transaction without this partition; its end may show the outcome
	commitV1                  // the commit marker was lost, and the producer keeps its epoch
	abortV1                   // the abort marker was lost, and the producer keeps its epoch
	commitV2                  // the commit marker, which has the next epoch, was lost
	abort                     // no log shows a commit; the marker has the next epoch, which fences the producer
)

// evidence is what is known about an open transaction. The coordinators must be asked after the partition was read, and
// a marker may be written only if the transaction is unchanged since then. Otherwise it may have ended normally.
type evidence struct {
	partition kafka.TopicPartition
	open      replica.OpenTxn
	state     *producerState // nil if no coordinator that responded has the producer id
	// allResponded means that each partition of __transaction_state was searched by its current leader.
	allResponded bool
	history      history
	position     *position // nil if unknown
}

// producerState is the current state of a producer id in its coordinator.
type producerState struct {
	ProducerID int64
	Epoch      int16
	State      txn.State
	Version    int16
	StartMs    int64
	UpdatedMs  int64
	Partitions []kafka.TopicPartition // those that the coordinator will send a marker to
}

// history is what the logs show about one epoch of a producer.
type history struct {
	// Committed means that the epoch ended with a commit under transactions v2.
	Committed bool
	// Outcomes lists the epoch's transactions v1 that included the partition, from the first. It is empty if unknown.
	Outcomes []outcome
}

type outcome struct {
	Commit    bool
	DecidedMs int64
}

// position bounds the index of an open transaction in history.Outcomes. It is not exact, because a marker without
// records may be a duplicate, or belong to a transaction that wrote nothing to the partition.
type position struct{ first, last int }

func decide(e evidence) decision {
	s := e.state
	if s == nil {
		if !e.allResponded {
			return undecided
		}
		s = &producerState{Epoch: txn.NoProducerEpoch}
	}
	same, next := s.Epoch == e.open.ProducerEpoch, s.Epoch == e.open.ProducerEpoch+1
	v2, listed := s.Version >= version2, slices.Contains(s.Partitions, e.partition)
	switch {
	case e.history.Committed && !(next && s.State == txn.PrepareCommit && listed):
		return commitV2
	case next && listed && (s.State == txn.PrepareAbort || s.State == txn.PrepareCommit && v2):
		return live
	case next && v2 && (s.State == txn.PrepareCommit || s.State == txn.CompleteCommit):
		return commitV2
	}
	preparing := same && !v2 && (s.State == txn.PrepareCommit || s.State == txn.PrepareAbort)
	if d := e.decideByPosition(preparing); d != undecided {
		return d
	}
	switch active := preparing || same && s.State == txn.Ongoing; {
	case active && listed:
		return live
	case active && (v2 || preparing):
		return unlisted
	}
	// An ongoing transaction v1 sends no marker to a partition that it does not list. The producer's next one would, in
	// the same epoch, and so commit these records even after an abort.
	return abort
}

// decideByPosition identifies a transaction v1, which shares its epoch with others, by counting. An earlier loss can
// distort the count, so the timestamps must agree with it. preparing means that the last outcome still lacks markers.
func (e evidence) decideByPosition(preparing bool) decision {
	at, outcomes := e.position, e.history.Outcomes
	if at == nil || len(outcomes) == 0 {
		return undecided
	}
	if preparing {
		if at.first >= len(outcomes) && e.open.LastTimestamp >= e.state.UpdatedMs {
			return abort // the coordinator is repeating the marker of an earlier transaction
		}
		outcomes = outcomes[:len(outcomes)-1]
	} else if s := e.state; s != nil && s.State == txn.Ongoing && outcomes[len(outcomes)-1].DecidedMs > s.StartMs &&
		s.Epoch == e.open.ProducerEpoch {
		outcomes = outcomes[:len(outcomes)-1] // the transaction was decided after the coordinator had responded
	}
	if at.last >= len(outcomes) || e.open.LastTimestamp > outcomes[at.last].DecidedMs {
		return undecided
	}
	switch commit := outcomes[at.last].Commit; {
	case slices.ContainsFunc(outcomes[at.first:at.last], func(o outcome) bool { return o.Commit != commit }):
		return abort
	case commit:
		return commitV1
	}
	return abortV1
}

// historyOf interprets a producer's consecutive records in __transaction_state.
func historyOf(records []txn.Value, epoch int16, tp kafka.TopicPartition) (h history) {
	began := false
	for _, v := range records {
		commit := v.State == txn.PrepareCommit
		switch {
		case v.State == txn.Empty:
			began = began || v.Epoch == epoch
		case !commit && v.State != txn.PrepareAbort:
		case v.ClientVersion >= version2:
			h.Committed = h.Committed || commit && v.Epoch == epoch+1
		case began && v.Epoch == epoch && slices.Contains(v.Partitions, tp):
			h.Outcomes = append(h.Outcomes, outcome{commit, v.LastUpdateMs})
		}
	}
	return h
}

// producerBatch is a transactional batch or a marker.
type producerBatch struct {
	epoch          int16
	sequence       int32
	leaderEpoch    int32
	marker, commit bool
}

// showsCommit reports whether a producer's consecutive batches in a partition commit an epoch under transactions v2.
func showsCommit(batches []producerBatch, epoch int16) bool {
	for i := 1; i < len(batches); i++ {
		if data, end := batches[i-1], batches[i]; !data.marker && data.epoch == epoch && end.commit && end.epoch == epoch+1 {
			return true
		}
	}
	return false
}

// positionOf counts the transactions of an epoch before the open one. batches must include the whole epoch. It returns
// nil if the producer's first batches are missing, or if the open transaction spans an election: it may then consist of
// two transactions, with a lost marker between them.
func positionOf(batches []producerBatch, epoch int16) *position {
	var at position
	var open []producerBatch
	for _, b := range batches {
		switch {
		case b.epoch != epoch:
		case b.marker:
			at.first, at.last, open = at.first+min(len(open), 1), at.last+1, open[:0]
		case at.first == 0 && len(open) == 0 && b.sequence > 0:
			return nil
		default:
			open = append(open, b)
		}
	}
	if len(open) == 0 || open[0].leaderEpoch != open[len(open)-1].leaderEpoch {
		return nil
	}
	return &at
}
