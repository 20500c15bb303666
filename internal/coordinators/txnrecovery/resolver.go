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
)

// Resolver ends hanging transactions in the partitions that this broker leads. A log loses records only across an
// election, so it checks the transactions that are open when their partition or any coordinator gets a new leader.
//
// The batches and markers of an open transaction never wait for its check. Only those of a later epoch do, which a
// coordinator does not allow while the transaction is live.
type Resolver struct {
	node         Node
	transactions *coordinator.Transactions
	markers      coordinator.MarkerWriter
	wake         await.Signal

	mu      locks.Mutex                // a leaf
	elected map[*replica.Partition]int // counts the calls of Check, until discover has handled the last one
	tracked map[txnKey]stage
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

// stage is the progress of an open transaction's check.
type stage int

const (
	checking  stage = iota // the producer's later transactions wait, because their markers would also end this one
	postponed              // no decision is possible for now, so nothing waits
	settled                // no further check is needed before the next election
)

// check is one attempt to decide on a transaction. The coordinators must be asked after the partition was read, and a
// marker may be written only if the transaction is unchanged since then. Otherwise it may have ended normally.
type check struct {
	replica *replica.Partition
	open    replica.OpenTxn
}

func (c *check) producer() txn.Producer {
	return txn.Producer{ID: c.open.ProducerID, Epoch: c.open.ProducerEpoch}
}

// NewResolver returns a broker's Resolver. markers writes to local partitions.
func NewResolver(n Node, transactions *coordinator.Transactions, markers coordinator.MarkerWriter) *Resolver {
	return &Resolver{node: n, transactions: transactions, markers: markers, wake: await.NewSignal(),
		elected: map[*replica.Partition]int{}, tracked: map[txnKey]stage{}}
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
	// A transaction's own marker has the next epoch with transactions v2, or if it fences the producer. m.Version does
	// not tell, because older versions of the request lack it.
	m.Producer.Epoch--
	return r.delays(p, m.Producer)
}

// Admit waits briefly while a producer's batch could become part of a hanging transaction. If it returns false, the
// producer must retry. r may be nil.
func (r *Resolver) Admit(ctx context.Context, p *replica.Partition, producer txn.Producer) bool {
	for waited := time.Duration(0); r != nil && r.delays(p, producer); waited += minBackoff {
		if waited >= lookupTimeout || !await.Sleep(ctx, minBackoff) {
			return false
		}
	}
	return true
}

// delays reports whether a write of a producer must wait, because the partition has an open transaction of an earlier
// epoch whose check is still due. It then wakes the resolver.
func (r *Resolver) delays(p *replica.Partition, producer txn.Producer) bool {
	open, ok := p.OpenTxn(producer.ID)
	if !ok || producer.Epoch <= open.ProducerEpoch {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	state, tracked := r.tracked[keyOf(p, open)]
	electionPending := r.elected[p] != 0
	// A transaction from before the election needs a check even if it is not tracked yet.
	checkPending := tracked && state == checking || !tracked && open.Inherited
	if !electionPending && !checkPending {
		return false
	}
	r.wake.Raise()
	return true
}

// run repeats the checks with a growing backoff. It ends when all tracked transactions have ended.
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
			r.tracked[keyOf(p, open)] = checking
		}
		if r.elected[p] == calls {
			delete(r.elected, p)
		}
		if len(r.elected) == 0 { // a map keeps its capacity, and startup has added all partitions to it
			r.elected = map[*replica.Partition]int{}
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
		case state != settled:
			checks = append(checks, &check{key.replica, open})
		}
	}
	return checks
}

func (r *Resolver) update(c *check, next stage) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tracked[keyOf(c.replica, c.open)] = next
}

// resolve asks the coordinators about open transactions, and ends those that are hanging. It writes no marker on
// incomplete evidence: if a coordinator that may know the producer has not responded, if the log awaits a repair, or if
// the transaction has changed since it was read. Such a transaction is checked again.
func (r *Resolver) resolve(checks []*check) {
	producerIDs := make([]int64, len(checks))
	for i, c := range checks {
		producerIDs[i] = c.open.ProducerID
	}
	replies := askBrokers(r.node, coordinatorsIn(r.node.Image()), askStates, producerIDs)
	topic := r.node.Image().Topic(kafka.TransactionsTopic)
	if topic == nil { // the logs come from another cluster
		for _, c := range checks {
			r.update(c, settled)
		}
		return
	}
	view := combineStates(topic, replies)
	var searches []*check
	for _, c := range checks {
		state := view.states[c.open.ProducerID]
		coordinatorMissing := state == nil && !view.allResponded
		current, _ := c.replica.OpenTxn(c.open.ProducerID)
		switch d := decide(state, c.replica.Name(), c.open.ProducerEpoch); {
		case d == live && state.State == txn.Ongoing:
			r.update(c, settled)
		case d == live: // the previous leader may have acknowledged the marker, so that the coordinator sends no other
			r.update(c, checking)
		case c.hasHoles(), coordinatorMissing && view.unsupported:
			r.update(c, postponed)
		case coordinatorMissing, d == unlisted, current != c.open, d != commit && c.markerMayBeCorrupt():
			r.update(c, checking)
		case d == search:
			searches = append(searches, c)
		default:
			r.end(c, d == commit)
		}
	}
	r.resolveFromHistory(searches, view)
}

// hasHoles reports whether the log has lost a range, which may include markers that another replica still has.
func (c *check) hasHoles() bool {
	log, err := c.replica.Log()
	return err == nil && log.HasHoles()
}

// markerMayBeCorrupt reports whether the transaction may have ended in a corrupt range. Until that is repaired, neither
// an abort nor the marker of a later transaction may decide its outcome. It may read the log from the transaction's
// start, because a broker does not know all corruption after a restart.
func (c *check) markerMayBeCorrupt() bool {
	log, err := c.replica.Log()
	if err != nil {
		return true
	}
	lost, err := log.MarkerMayBeLost(c.open.FirstOffset)
	return lost || err != nil
}

// end writes a marker. If that fails, the transaction stays open and is checked again.
func (r *Resolver) end(c *check, committed bool) {
	// The coordinator epoch is unchanged, so that the marker fences no coordinator.
	m := coordinator.Marker{Producer: c.producer(), Commit: committed,
		CoordinatorEpoch: max(c.open.CoordinatorEpoch, 0), Ends: &c.open}
	if m.Producer.Epoch < math.MaxInt16 { // the producer must not continue the transaction
		m.Producer.Epoch++
	}
	message := "aborted a hanging transaction that its coordinator no longer tracks; no commit was found"
	if m.Commit {
		message = "committed a hanging transaction whose commit marker was lost"
	}
	r.markers.Write(m, []kafka.TopicPartition{c.replica.Name()}, func(errs []error) {
		logger := r.node.Logger.With("partition", c.replica.Name().String(), "producer id", c.open.ProducerID,
			"producer epoch", c.open.ProducerEpoch, "first offset", c.open.FirstOffset)
		if err := errs[0]; err != nil && !errors.Is(err, coordinator.ErrTimedOut) {
			logger.Debug("cannot end a hanging transaction yet", "error", err)
			return
		}
		logger.Warn(message)
	})
}
