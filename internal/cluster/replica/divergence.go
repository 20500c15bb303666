package replica

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"tidemark/internal/storage/commitlog"
)

var errLeaderLacksCommitted = errors.New("the leader lacks committed records; asking it to give up its leadership")

// truncation is a leader's demand that a follower truncate its log.
type truncation struct {
	to             int64 // the new log end offset
	highWatermark  int64 // the follower's
	inSync         bool  // the follower is in the ISR of the leader's epoch
	leaderCanYield bool  // the leader runs Tidemark
}

// refused reports whether the follower keeps its records, and asks the leader to yield, that is, to give up its
// leadership.
//
// Only an unclean election justifies the loss of committed records. Under any controller, such an election leaves only
// the leader in the ISR, and a follower rejoins only with a matching log. So if the follower is in the ISR, it has
// missed no unclean election, and it is the leader that has lost records.
//
// Yielding is safe even if the follower's high watermark is wrong, because another member of the ISR takes over. The
// old leader leaves the ISR, so it cannot refuse in turn. If a leader does not yield, the refusal ends when it removes
// the follower from the ISR.
func (t truncation) refused() bool { return t.to < t.highWatermark && t.inSync && t.leaderCanYield }

// refusesTruncation applies [truncation.refused] to this replica. The caller holds mu.
func (p *Partition) refusesTruncation(to int64) bool {
	return truncation{to: to, highWatermark: p.hw.Load(), inSync: p.state.inSync(p.nodeID),
		leaderCanYield: p.cluster != nil && p.cluster.image.Load().Broker(p.state.Leader).IsTidemark()}.refused()
}

// checkFetchedEpoch verifies the leader epochs that checkDivergence depends on against the log's batches. It runs first
// and without the lock, because it may read the disk.
func (p *Partition) checkFetchedEpoch(r ReadRequest) error {
	if r.LastFetchedEpoch == NoEpoch {
		return nil
	}
	return p.readUnlocked(func() (*commitlog.Log, error) { return p.logToFetch(r) }, func(log *commitlog.Log) error {
		err := checkEpochEnd(log, r.LastFetchedEpoch)
		if err == nil && r.Replica >= 0 {
			log.ConfirmEpoch(r.Offset-1, r.LastFetchedEpoch)
		}
		return err
	})
}

// checkDivergence is like diverging, and also yields the leadership to a follower that refuses to truncate. The caller
// holds mu.
func (p *Partition) checkDivergence(log *commitlog.Log, r ReadRequest) (*EpochEnd, error) {
	d, err := diverging(log, r)
	if d != nil && r.RefusesTruncation && p.state.inSync(r.Replica) && p.cluster != nil {
		p.cluster.yields.add(p, r.Replica, p.cluster.Clock())
		p.StepAside(Resignation{Cause: fmt.Sprintf("it lacks committed records that broker %d has", r.Replica),
			Diverged: true})
	}
	return d, err
}

// yieldTimeout is long enough for all other replicas to yield in turn.
const yieldTimeout = 5 * time.Second

// yields keeps a leader that has yielded out of the ISR until the follower with the records leads. The controller may
// first elect another replica that lacks them, and the two would otherwise succeed each other forever.
type yields struct {
	byPartition sync.Map // from *Partition to yield
}

type yield struct {
	to    int32 // the follower that has the records
	until time.Time
}

func (y *yields) add(p *Partition, to int32, now time.Time) {
	y.byPartition.Store(p, yield{to, now.Add(yieldTimeout)})
}

func (y *yields) remove(p *Partition) { y.byPartition.Delete(p) }

// firstFetch returns when a replica may begin to fetch from a new leader. The zero time means at once.
func (y *yields) firstFetch(p *Partition, leader int32, now time.Time) time.Time {
	found, _ := y.byPartition.Load(p)
	if last, ok := found.(yield); ok && last.to != leader && now.Before(last.until) {
		return last.until
	}
	y.remove(p)
	return time.Time{}
}

// checkEpochEnd returns an error that callers retry if the end of a leader epoch may be wrong. It may read the disk.
func checkEpochEnd(log *commitlog.Log, epoch int32) error {
	if err := log.CheckEpochEnd(epoch); err != nil {
		return fmt.Errorf("%w: %w", ErrAwaitingRepair, err)
	}
	return nil
}

// diverging compares the epoch of the caller's last record with this log's epochs. It returns nil if the logs match,
// and otherwise the last epoch that they may share, with its end offset.
//
// For example, this log has epoch 1 below offset 10, and then epoch 3. A caller at offset 12 whose last record has
// epoch 1 or 2 gets (1, 10), because its records from offset 10 on are not in this log.
//
// If this log knows no end for the caller's epoch, it cannot say where the two logs differ. It then returns
// *commitlog.OffsetOutOfRangeError, as for an offset below the log start.
//
// Kafka's equivalent is in Partition.readRecords (KIP-595).
func diverging(log *commitlog.Log, r ReadRequest) (*EpochEnd, error) {
	if r.LastFetchedEpoch == NoEpoch {
		return nil, nil
	}
	epoch, end := log.EpochEnd(r.LastFetchedEpoch)
	switch {
	case epoch < 0 || end < 0 || r.Offset < log.StartOffset():
		return nil, &commitlog.OffsetOutOfRangeError{Requested: r.Offset, Start: log.StartOffset(), End: log.EndOffset()}
	case epoch == r.LastFetchedEpoch && end >= r.Offset:
		return nil, nil
	}
	return &EpochEnd{Epoch: epoch, EndOffset: end}, nil
}

// EpochEnd returns the largest leader epoch that is not above epoch, and its end offset.
//
// Errors: ErrNotLeader, ErrFencedLeaderEpoch, ErrUnknownLeaderEpoch, ErrAwaitingRepair, *logdir.OfflineError.
func (p *Partition) EpochEnd(callerEpoch, epoch int32) (EpochEnd, error) {
	var found EpochEnd
	var state State
	err := p.readUnlocked(func() (*commitlog.Log, error) {
		state = p.state
		return p.logFor(Consumer, callerEpoch, false)
	}, func(log *commitlog.Log) error {
		if err := checkEpochEnd(log, epoch); err != nil {
			return err
		}
		found.Epoch, found.EndOffset = log.EpochEnd(epoch)
		if found.Epoch < 0 && state.Leader != p.nodeID && epoch >= 0 && epoch <= state.LeaderEpoch {
			found = EpochEnd{epoch, log.EndOffset()} // a standby's log learns of an epoch only with its first record
		}
		return nil
	})
	if err != nil {
		return EpochEnd{Epoch: -1, EndOffset: -1}, err
	}
	return found, nil
}
