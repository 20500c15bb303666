package replica

import (
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"

	"tidemark/internal/base/locks"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/disk/readpool"
	"tidemark/internal/storage/logdir"
)

// NoEpoch means that the caller does not know the leader epoch, which disables the epoch check.
const NoEpoch = -1

// Consumer is the replica id of a client that is not a broker.
const Consumer = -1

// DebuggingReplica is Kafka's replica id for a reader that may fetch committed records from any replica. Repairs use
// it, because a leader takes the fetch offset of a follower as its log end offset.
const DebuggingReplica = -2

// Partition is one partition of which this broker has a replica.
type Partition struct {
	Topic   string
	TopicID kafka.UUID
	ID      int32
	Traffic Traffic

	nodeID  int32
	logger  *slog.Logger
	cluster *replication    // nil on a single node
	dirs    *logdir.Manager // nil outside a Manager
	readers *remoteReaders  // nil outside a Manager
	pool    *readpool.Pool  // nil outside a Manager
	streams *readpool.Streams
	admit   AdmitFunc // nil without remote storage

	mu    locks.RWMutex // guards the fields up to hwMu
	state State
	log   *commitlog.Log
	// offline is the reason why the log is unavailable, or nil.
	offline error
	// config is kept for a log that is created or reopened later, as after a full disk.
	config TopicConfig
	// epochStart is the log end offset at which this broker became leader in the current epoch, so it never exceeds the
	// log end offset. While hw is below it, the previous leader may have exposed a higher high watermark, so consumers
	// cannot look up the latest offset. It is unused on a follower.
	epochStart int64
	// ledSince is the leader epoch since which this broker has led continuously.
	ledSince int32
	// following says what a follower must do before it fetches at its log end.
	following following
	// acknowledgedEnd is the offset below which this broker may have acknowledged uncommitted records with acks=1 since
	// it started. Access requires hwMu, or mu for writing.
	acknowledgedEnd int64
	// tracker is nil unless this broker leads and has followers. Access to its fields requires hwMu, or mu for writing.
	tracker *isrTracker

	hwMu locks.Mutex // guards the movement of hw, and a follower's appends
	// hw is the high watermark: log start ≤ last stable offset ≤ hw ≤ log end. setHighWatermark is its only writer.
	//
	// A leader raises it to the lowest log end among the replicas that it waits for, and never lowers it. Records are
	// deleted only below it. A follower raises it to the leader's, as far as its own log reaches. It falls only when a
	// follower truncates its log below it, or when the partition gets another log.
	//
	// The inequality has two exceptions, both on a follower. During rewrite, hw can be outside the log; mu blocks all
	// readers except [Partition.HighWatermark]. During storeFetched, the log start offset advances just before hw does.
	hw atomic.Int64

	lag       atomic.Int64 // see Health
	stalled   atomic.Bool  // see Health
	withdrawn atomic.Bool  // see Manager.Withdraw

	flushing atomic.Bool        // a background flush is scheduled or running
	spawn    func(flush func()) // starts it; simulations replace it to choose when it runs

	watchMu      locks.Mutex // guards watchers and cleanEntries
	watchers     watcherSet
	cleanEntries []*SessionEntry // the entries of the fetch sessions that skip this partition until it changes
	changes      atomic.Uint64   // counts the calls of markDirty and notify; written under watchMu

	verifyMu      locks.Mutex // taken after mu; held during transactional appends, because they end verifications
	verifications verifications

	expiry        expiryState
	remoteFailure atomic.Pointer[RemoteFailure] // see LastRemoteFailure
	repairFailure atomic.Pointer[string]        // see RepairFailure
}

// State is a partition's part of the cluster metadata.
type State struct {
	Leader         int32 // broker id, or -1 if there is no leader
	LeaderEpoch    int32
	PartitionEpoch int32
	UncleanEpoch   int32 // see metadata.Partition
	Replicas       []int32
	ISR            []int32
	Adding         int // number of Replicas that a reassignment is adding
	// MinInSyncReplicas is the topic's min.insync.replicas. The effective value is capped at the number of replicas.
	MinInSyncReplicas int
}

func newPartition(topic string, id kafka.UUID, partition, nodeID int32) *Partition {
	return &Partition{Topic: topic, TopicID: id, ID: partition, nodeID: nodeID,
		logger: slog.New(slog.DiscardHandler), state: noState(),
		spawn: func(flush func()) { go flush() }, streams: new(readpool.Streams)}
}

// noState is the state before the first metadata image.
func noState() State { return State{Leader: -1, LeaderEpoch: -1, PartitionEpoch: -1} }

// Name returns the topic and partition.
func (p *Partition) Name() kafka.TopicPartition {
	return kafka.TopicPartition{Topic: p.Topic, Partition: p.ID}
}

// State returns the partition's current metadata. Its slices must not be changed.
func (p *Partition) State() State {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.state
}

// Log returns the partition's log.
//
// Errors: *logdir.OfflineError when its directory failed.
func (p *Partition) Log() (*commitlog.Log, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.log, p.offline
}

// HighWatermark returns the offset below which every record is on all in-sync replicas.
func (p *Partition) HighWatermark() int64 { return p.hw.Load() }

// open sets the partition's log and its high watermark from the last checkpoint.
func (p *Partition) open(log *commitlog.Log, highWatermark int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.useLog(log, highWatermark)
}

// useLog brings the partition online with a log, and moves the given high watermark into that log's range. The caller
// holds mu for writing.
func (p *Partition) useLog(log *commitlog.Log, highWatermark int64) {
	p.offline = nil
	p.attach(log)
	p.expiry.history.Raise(commitlog.ExpiryBounds{Unknown: log.EndOffset()})
	p.following.noteMissing(log.MayLackRecords())
	p.expiry.loadedEnd = log.EndOffset()
	p.acknowledgedEnd = min(p.acknowledgedEnd, log.EndOffset())
	p.setHighWatermark(log, min(max(highWatermark, minHighWatermark(log)), log.EndOffset()))
}

// minHighWatermark returns the lowest possible high watermark. Only committed records are deleted, or left to remote
// storage.
func minHighWatermark(log *commitlog.Log) int64 {
	if log.Tiered() {
		return log.LocalStartOffset()
	}
	return log.StartOffset()
}

// fail takes the partition offline and wakes its watchers.
func (p *Partition) fail(cause error) {
	p.mu.Lock()
	p.offline = cause
	p.following.cancelBackfill()
	p.mu.Unlock()
	p.notify()
}

// drop is like fail, for a partition that this broker no longer hosts. It releases the log, because an abandoned fetch
// session may refer to the partition indefinitely.
func (p *Partition) drop() {
	p.mu.Lock()
	p.following.cancelBackfill()
	p.offline = ErrUnknownPartition
	p.log = nil
	p.tracker = nil
	p.mu.Unlock()
	p.notify()
}

// reopen replaces the partition's log and reapplies its current role. The high watermark does not return to the
// checkpointed one, because a leader does not repeat it within a fetch session.
func (p *Partition) reopen(log *commitlog.Log, checkpointed int64) error {
	defer p.notify()
	p.mu.Lock()
	defer p.mu.Unlock()
	log.UpdateConfig(p.config.Log) // it may have changed while the log was being opened
	p.useLog(log, max(checkpointed, p.hw.Load()))
	if err := p.takeRole(noState(), p.state); err != nil {
		return err
	}
	return log.FlushEpochs()
}

// leaderLog returns the log if this broker leads the partition and the caller's leader epoch matches. The caller holds
// mu.
func (p *Partition) leaderLog(callerEpoch int32) (*commitlog.Log, error) {
	if p.offline != nil {
		return nil, p.offline
	}
	if p.state.Leader != p.nodeID {
		if err := p.checkEpoch(callerEpoch); err != nil {
			return nil, err
		}
		return nil, ErrNotLeader
	}
	return p.log, p.checkEpoch(callerEpoch)
}

// anyLog returns the log on a leader or a follower, if the caller's leader epoch matches.
func (p *Partition) anyLog(callerEpoch int32) (*commitlog.Log, error) {
	if p.offline != nil {
		return nil, p.offline
	}
	return p.log, p.checkEpoch(callerEpoch)
}

// logFor returns the log if this replica may serve a reader. Brokers must ask the leader. Consumers may ask a follower
// if they support fetching from followers (KIP-392), or if this broker is a standby.
func (p *Partition) logFor(reader, callerEpoch int32, anyReplica bool) (*commitlog.Log, error) {
	if p.cluster != nil && reader < 0 && (anyReplica || p.cluster.Standby) {
		return p.anyLog(callerEpoch)
	}
	return p.leaderLog(callerEpoch)
}

func (p *Partition) checkEpoch(caller int32) error {
	switch {
	case caller == NoEpoch || caller == p.state.LeaderEpoch:
		return nil
	case caller < p.state.LeaderEpoch:
		return ErrFencedLeaderEpoch
	default:
		return ErrUnknownLeaderEpoch
	}
}

// setHighWatermark updates the log first. That waits for an append that has moved the log end but is not finished, so
// readers never see a high watermark that the last stable offset has yet to catch up with.
func (p *Partition) setHighWatermark(log *commitlog.Log, hw int64) {
	log.UpdateHighWatermark(hw)
	p.hw.Store(hw)
}

// notEnoughReplicas names the config, which Kafka's response does not. The user may never have set it.
func (s State) notEnoughReplicas() error {
	return kafka.Reject(ErrNotEnoughReplicas, fmt.Sprintf("Only %d of %d replicas are in sync, and min.insync.replicas "+
		"is %d. Start the missing brokers, or lower min.insync.replicas for the topic.", len(s.ISR), len(s.Replicas),
		s.MinInSyncReplicas))
}

// enoughInSync reports whether min.insync.replicas allows an append with acks=all.
func (s State) enoughInSync() bool {
	return len(s.ISR) >= s.effectiveMinISR()
}

// effectiveMinISR caps min.insync.replicas at the number of replicas. Unlike in Kafka, the target of a partition's only
// replica does not count, or the partition would reject writes while it moves. That cannot mislead an election: the
// move completes when the target joins the ISR, so it never becomes an eligible leader replica before.
func (s State) effectiveMinISR() int {
	if len(s.Replicas) == 2 && s.Adding == 1 {
		return 1
	}
	return min(s.MinInSyncReplicas, len(s.Replicas))
}

func (s State) inSync(id int32) bool { return slices.Contains(s.ISR, id) }

// isReplica reports whether a broker has a replica of the partition.
func (s State) isReplica(id int32) bool { return slices.Contains(s.Replicas, id) }
