package txnrecovery

import (
	"context"
	"errors"
	"maps"
	"math"
	"time"

	"tidemark/internal/base/await"
	"tidemark/internal/base/locks"
	"tidemark/internal/cluster/replica"
	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka"
	"tidemark/internal/kafka/metadata"
)

const (
	minBackoff = 10 * time.Millisecond
	maxBackoff = 5 * time.Second
	// maxDelay limits how long a live transaction waits for failing searches, and an abort for an unreachable broker
	// that is not the coordinator.
	maxDelay = 30 * time.Second
	// maxSearchDelay limits how long an abort waits for such a broker if it responds, but cannot finish its search.
	maxSearchDelay = 15 * time.Minute
)

// Resolver ends hanging transactions in the partitions that this broker leads. A log loses records only across an
// election, so it checks the transactions that are open when their partition or any coordinator gets a new leader.
type Resolver struct {
	node         Node
	transactions *coordinator.Transactions
	markers      coordinator.MarkerWriter
	wake         await.Signal

	mu      locks.Mutex                // a leaf
	elected map[*replica.Partition]int // counts the calls of Check, until discover has handled the last one
	tracked map[txnKey]progress
	running bool
}

// txnKey identifies an open transaction during one leader epoch.
type txnKey struct {
	replica     *replica.Partition
	leaderEpoch int32
	producerID  int64
	firstOffset int64
}

func keyOf(p *replica.Partition, open replica.OpenTxn) txnKey {
	return txnKey{p, open.LeaderEpoch, open.ProducerID, open.FirstOffset}
}

type progress struct {
	since time.Time
	stage stage
}

// stage says which of a producer's batches and markers may follow its open transaction. The others wait.
type stage int

const (
	checking  stage = iota // none
	sameEpoch              // those of its epoch; a later transaction would otherwise commit its records
	anyEpoch               // all, because no decision is possible for now
	settled                // all, and no further check is needed before the next election
)

// check is one attempt to decide on a transaction.
type check struct {
	evidence
	replica *replica.Partition
	waited  time.Duration
}

func (c *check) producer() txn.Producer {
	return txn.Producer{ID: c.open.ProducerID, Epoch: c.open.ProducerEpoch}
}

// NewResolver returns a broker's Resolver. markers writes to local partitions.
func NewResolver(n Node, transactions *coordinator.Transactions, markers coordinator.MarkerWriter) *Resolver {
	return &Resolver{node: n, transactions: transactions, markers: markers, wake: await.NewSignal(),
		elected: map[*replica.Partition]int{}, tracked: map[txnKey]progress{}}
}

// Check schedules a check of the open transactions in partitions. It must follow each election of this broker.
func (r *Resolver) Check(partitions ...*replica.Partition) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range partitions {
		r.elected[p]++
	}
	r.wake.Raise()
	if !r.running {
		r.running = true
		go r.run()
	}
}

// Follow checks all partitions if a transaction coordinator was elected or has become unavailable. The latter matters
// because the markers of its successor can arrive before this broker learns of the election.
func (r *Resolver) Follow(d *metadata.Delta) {
	for _, topic := range d.Topics() {
		if topic.After == nil || topic.After.Name != kafka.TransactionsTopic {
			continue
		}
		for p := range topic.Partitions() {
			if p.Before != nil && p.After != nil && p.After.LeaderEpoch != p.Before.LeaderEpoch {
				r.Check(r.node.Replicas().Partitions()...)
				return
			}
		}
	}
}

// DelaysMarker reports whether a marker must be retried, because it could end an earlier transaction than its own.
func (r *Resolver) DelaysMarker(tp kafka.TopicPartition, m coordinator.Marker) bool {
	p, err := r.node.Replicas().Partition(tp.Topic, tp.Partition)
	if err != nil || m.Ends != nil {
		return false
	}
	if _, err := p.Leading(); errors.Is(err, replica.ErrNotLeader) {
		return true // the broker could be elected between this check and the append
	}
	open, _ := p.OpenTxn(m.Producer.ID)
	// An operator's abort is meant for the open transaction. It repeats the partition's coordinator epoch.
	if !m.Commit && m.Producer.Epoch == open.ProducerEpoch && m.CoordinatorEpoch <= max(open.CoordinatorEpoch, 0) {
		return false
	}
	if m.Version >= version2 {
		m.Producer.Epoch-- // the epoch of the transaction's records
	}
	return r.delays(p, m.Producer, m.Commit && mayRepeat(open, m.Version, m.CoordinatorEpoch))
}

// mayRepeat reports whether a coordinator's marker may belong to an earlier transaction than the open one, although the
// producer epochs match. That takes transactions v1 and a coordinator that has lost records, and so has been elected,
// since the producer's last marker.
func mayRepeat(open replica.OpenTxn, version int16, coordinatorEpoch int32) bool {
	return version < version2 && coordinatorEpoch != open.CoordinatorEpoch
}

// Admit waits briefly while a producer's batch could become part of a hanging transaction. If it returns false, the
// producer must retry. r may be nil.
func (r *Resolver) Admit(ctx context.Context, p *replica.Partition, producer txn.Producer) bool {
	for waited := time.Duration(0); r != nil && r.delays(p, producer, false); waited += minBackoff {
		if waited >= lookupTimeout || !await.Sleep(ctx, minBackoff) {
			return false
		}
	}
	return true
}

// doubts reports whether the logs must confirm that an open transaction is the producer's current one, although the
// epochs match. Usually they need not, so that a failover takes no longer.
func (r *Resolver) doubts(open replica.OpenTxn, mayRepeatCommit bool) bool {
	return mayRepeatCommit || open.Inherited && r.node.Crashed()
}

func (r *Resolver) delays(p *replica.Partition, producer txn.Producer, mayRepeatCommit bool) bool {
	open, ok := p.OpenTxn(producer.ID)
	if !ok || producer.Epoch < open.ProducerEpoch ||
		producer.Epoch == open.ProducerEpoch && !r.doubts(open, mayRepeatCommit) {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	state, tracked := r.tracked[keyOf(p, open)]
	allowed := state.stage >= anyEpoch || state.stage == sameEpoch && producer.Epoch == open.ProducerEpoch ||
		!tracked && !open.Inherited
	if allowed && r.elected[p] == 0 {
		return false
	}
	r.wake.Raise()
	return true
}

// run ends when all tracked transactions have ended.
func (r *Resolver) run() {
	ctx := r.node.Lifetime
	for backoff := minBackoff; ctx.Err() == nil; backoff = min(2*backoff, maxBackoff) {
		if r.discover() {
			backoff = minBackoff
		}
		if checks := r.unsettled(); len(checks) > 0 {
			r.resolve(checks)
		}
		if r.stopIfIdle() {
			return
		}
		await.Sleep(ctx, min(backoff, 10*minBackoff)) // waiting producers raise the signal constantly
		r.wake.Wait(ctx, backoff)
	}
}

func (r *Resolver) stopIfIdle() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running = len(r.elected)+len(r.tracked) > 0
	return !r.running
}

// discover tracks the open transactions after an election, and reports whether there was one.
func (r *Resolver) discover() bool {
	r.mu.Lock()
	elected := maps.Clone(r.elected)
	r.mu.Unlock()
	for p, calls := range elected {
		all := p.OpenTxns()
		r.mu.Lock()
		for _, open := range all {
			r.tracked[keyOf(p, open)] = progress{since: r.node.Clock()}
		}
		if r.elected[p] == calls {
			delete(r.elected, p)
		}
		r.mu.Unlock()
	}
	return len(elected) > 0
}

// unsettled drops the transactions that have ended, and returns those that need a check.
func (r *Resolver) unsettled() (checks []*check) {
	r.mu.Lock()
	tracked := maps.Clone(r.tracked)
	r.mu.Unlock()
	for key, state := range tracked {
		switch open, ok := key.replica.OpenTxn(key.producerID); {
		case !ok || keyOf(key.replica, open) != key:
			r.mu.Lock()
			delete(r.tracked, key)
			r.mu.Unlock()
		case state.stage != settled:
			checks = append(checks, &check{evidence: evidence{partition: key.replica.Name(), open: open},
				replica: key.replica, waited: r.node.Clock().Sub(state.since).Abs()})
		}
	}
	return checks
}

func (r *Resolver) update(c *check, next stage) {
	r.mu.Lock()
	defer r.mu.Unlock()
	key := keyOf(c.replica, c.open)
	r.tracked[key] = progress{r.tracked[key].since, next}
}

func (r *Resolver) resolve(checks []*check) {
	producerIDs := make([]int64, len(checks))
	for i, c := range checks {
		producerIDs[i] = c.open.ProducerID
	}
	replies := askBrokers(r.node, askStates, producerIDs)
	topic := r.node.Image().Topic(kafka.TransactionsTopic)
	if topic == nil { // the logs come from another cluster
		for _, c := range checks {
			r.update(c, settled)
		}
		return
	}
	view := combineStates(topic, replies)
	var active, hanging []*check
	for _, c := range checks {
		c.state, c.allResponded = view.states[c.open.ProducerID], view.allResponded
		current, _ := c.replica.OpenTxn(c.open.ProducerID)
		mayRepeatCommit := c.state != nil && c.state.State == txn.PrepareCommit &&
			mayRepeat(c.open, c.state.Version, topic.Partition(view.partitions[c.open.ProducerID]).LeaderEpoch)
		switch d := decide(c.evidence); {
		case d == live && !r.doubts(c.open, mayRepeatCommit):
			r.update(c, settled)
		case awaitsRepair(c.replica):
			r.update(c, anyEpoch)
		case d == undecided && view.unsupported:
			r.update(c, anyEpoch)
		case d == undecided: // no time limit, because a returning coordinator may repeat an earlier marker at once
			r.update(c, checking)
		case current != c.open:
		case d == live:
			active = append(active, c)
		default:
			hanging = append(hanging, c)
		}
	}
	r.resolveFromLogs(active, view) // their producers do not wait for the longer search
	r.resolveFromLogs(hanging, view)
}

func (r *Resolver) resolveFromLogs(checks []*check, view coordinatorView) {
	failed := r.addHistory(checks, view)
	complete := r.addCommits(checks, view.brokers)
	r.addPositions(checks)
	for _, c := range checks {
		switch d := decide(c.evidence); {
		case r.node.Lifetime.Err() != nil: // the search was cut short
		case (d == live || d == unlisted) && (!complete || failed[c]) && c.waited < maxDelay:
		case d == live:
			r.update(c, settled)
		case d == unlisted && c.state.Version < version2: // the next transaction has the same epoch
			r.update(c, checking)
		case d == unlisted:
			r.update(c, sameEpoch)
		case failed[c] && d != commitV2:
		case d == abort && (!complete && c.waited < maxSearchDelay || view.unreachable && c.waited < maxDelay):
		default:
			r.end(c, d)
		}
	}
}

// awaitsRepair reports whether a log has lost a range, which may include markers that another replica still has.
func awaitsRepair(p *replica.Partition) bool {
	log, err := p.Log()
	return err == nil && log.HasHoles()
}

// end writes a marker. If that fails, the transaction stays open and is checked again.
func (r *Resolver) end(c *check, d decision) {
	// The coordinator epoch is unchanged, so that the marker fences no coordinator.
	m := coordinator.Marker{Producer: c.producer(), Commit: d == commitV1 || d == commitV2,
		CoordinatorEpoch: max(c.open.CoordinatorEpoch, 0), Ends: &c.open}
	if (d == commitV2 || d == abort) && m.Producer.Epoch < math.MaxInt16 {
		m.Producer.Epoch++
	}
	message := "aborted a hanging transaction that its coordinator no longer tracks; no commit was found"
	if m.Commit {
		message = "committed a hanging transaction whose commit marker was lost"
	}
	r.markers.Write(m, []kafka.TopicPartition{c.partition}, func(errs []error) {
		logger := r.node.Logger.With("partition", c.partition.String(), "producer id", c.open.ProducerID,
			"producer epoch", c.open.ProducerEpoch, "first offset", c.open.FirstOffset)
		if err := errs[0]; err != nil && !errors.Is(err, coordinator.ErrTimedOut) {
			logger.Debug("cannot end a hanging transaction yet", "error", err)
			return
		}
		logger.Warn(message)
	})
}
