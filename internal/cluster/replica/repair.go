package replica

import (
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"tidemark/internal/base/await"
	"tidemark/internal/storage/commitlog"
	"tidemark/internal/storage/integrity/selfheal"
)

const (
	maxConcurrentRepairs = 4
	// reportRepairAfter is the number of failed attempts after which a repair is reported as stuck. The first ones often
	// fail only because a high watermark or the metadata is behind.
	reportRepairAfter = 6
	// repairRetryRate limits the traffic of attempts that keep failing, in bytes per second.
	repairRetryRate = 8 << 20
)

var repairBackoff = await.Backoff{Min: 100 * time.Millisecond, Max: 10 * time.Second}

// repairQueue holds the partitions in which corruption was found since the repair loop last looked.
type repairQueue struct {
	found sync.Map // the keys are *Partition
	begun sync.Map // the partitions that the loop has taken from found and not finished
	added await.Signal
	// passedOver maps a *Partition with holes to the []int32 of replicas that were absent from its unclean election.
	passedOver sync.Map
}

// pendingRepair is the repair loop's state for a corrupt partition.
type pendingRepair struct {
	failures int
	due      time.Time // of the next attempt
	done     bool
	backfill backfillProgress
	giveUp   giveUpSchedule
}

// scheduleRepair may be called with any lock held.
func (p *Partition) scheduleRepair() {
	if p.cluster != nil {
		p.cluster.repairs.found.Store(p, nil)
		p.cluster.repairs.added.Raise()
	}
}

// Unrepaired reports whether this replica has known corruption whose repair keeps failing, or is not being tried.
func (p *Partition) Unrepaired() bool {
	if p.cluster == nil || !p.needsRepair() {
		return false
	}
	_, queued := p.cluster.repairs.found.Load(p)
	_, begun := p.cluster.repairs.begun.Load(p)
	return !queued && !begun || p.RepairFailure() != ""
}

func (p *Partition) needsRepair() bool {
	log, offline := p.Log()
	return offline == nil && log != nil && log.HasPeers() && len(log.CorruptRanges()) > 0
}

// RepairFailure returns why the corruption in this replica cannot be repaired at present, or "".
func (p *Partition) RepairFailure() string {
	if reason := p.repairFailure.Load(); reason != nil {
		return *reason
	}
	return ""
}

// repairCorruption restores corrupt logs from their other replicas, on leaders and followers alike.
func (r *replication) repairCorruption() {
	pending := map[*Partition]*pendingRepair{}
	for r.awaitRepairs(pending) {
		for p := range r.repairs.found.Range {
			r.repairs.begun.Store(p, nil)
			r.repairs.found.Delete(p)
			pending[p.(*Partition)] = new(pendingRepair)
		}
		var group errgroup.Group
		group.SetLimit(maxConcurrentRepairs)
		for p, state := range pending {
			if !r.Clock().Before(state.due) {
				group.Go(func() error {
					r.attemptRepair(p, state)
					return nil
				})
			}
		}
		_ = group.Wait()
	}
}

// awaitRepairs drops the finished repairs, and waits until there is work. It returns false at shutdown.
func (r *replication) awaitRepairs(pending map[*Partition]*pendingRepair) bool {
	wait := repairBackoff.Max
	for p, state := range pending {
		if state.done {
			p.repairFailure.Store(nil)
			r.repairs.begun.Delete(p)
			r.repairs.passedOver.Delete(p)
			delete(pending, p)
		} else {
			wait = min(wait, state.due.Sub(r.Clock()))
		}
	}
	if len(pending) > 0 {
		return r.sleep(r.ctx, max(wait, time.Millisecond), r.repairs.added)
	}
	select {
	case <-r.repairs.added:
	case <-r.ctx.Done():
	}
	return r.ctx.Err() == nil
}

// attemptRepair makes one attempt, and either marks the repair as done or schedules the next attempt.
func (r *replication) attemptRepair(p *Partition, state *pendingRepair) {
	log, offline := p.Log()
	if offline == nil {
		if err := log.CorrectEpochs(r.ctx); isPermanent(err) && r.ctx.Err() == nil {
			r.logger.Error("cannot compare the leader epochs with the batches", "partition", p.Name().String(), "error", err)
		}
	}
	state.done = offline != nil || !p.needsRepair()
	if state.done {
		return
	}
	if state.backfill.advances(p) {
		state.due = r.Clock().Add(backfillPatience)
		return
	}
	fetched, err := r.repairFromPeers(p, log)
	if state.failures+1 >= reportRepairAfter {
		r.giveUpHoles(p, log, &state.giveUp)
	}
	corrupt := log.CorruptRanges()
	state.done = len(corrupt) == 0
	if state.done || r.ctx.Err() != nil {
		return
	}
	state.failures++
	trafficPause := time.Duration(fetched/repairRetryRate) * time.Second
	state.due = r.Clock().Add(max(repairBackoff.Delay(state.failures), trafficPause))
	if err == nil || state.failures < reportRepairAfter {
		return
	}
	if errors.Is(err, commitlog.ErrChanged) {
		err = errors.New("the log changed during the repair")
	}
	if p.repairFailure.Swap(new(err.Error())) == nil {
		r.logger.Error("cannot repair a corrupt log from other replicas; keeping it unchanged and retrying. If no "+
			"replica has an intact copy, \"tidemark cluster accept-loss\" gives up only the affected offsets",
			"partition", p.Name().String(), "first_offset", corrupt[0].From, "error", err)
	}
	// If a leader's corruption reaches above the high watermark, only another leader can commit records again. The
	// followers cannot fetch past it, and those in the ISR do not serve uncommitted records for a repair.
	if p.State().Leader == p.nodeID && corrupt[len(corrupt)-1].To > p.HighWatermark() {
		if replicated, _ := p.acknowledgedState(); replicated { // otherwise only the operator may give up records
			p.StepAside(Resignation{Cause: "uncommitted records are corrupt"})
		}
	}
}

// repairFromPeers returns the number of bytes that it fetched. It does nothing for a partition's only replica.
func (r *replication) repairFromPeers(p *Partition, log *commitlog.Log) (fetched int64, err error) {
	peers := r.repairPeers(p)
	if len(peers) == 0 {
		return 0, nil
	}
	p.skipDeletedHoles(r.ctx, log, peers)
	var sources []selfheal.Source
	for _, peer := range peers {
		sources = append(sources, selfheal.Source{Broker: peer.id, AgreesBelow: peer.agreesBelow, Fetch: peer.fetch})
	}
	repaired, err := r.manager.opts.Dirs.Cleaner().Repair(r.ctx, p.Name(), log, sources)
	for _, peer := range peers {
		fetched += peer.fetched
		peer.close()
	}
	r.manager.Replication.BytesIn.Add(fetched)
	r.manager.Replication.Repairs.Add(int64(repaired))
	if repaired > 0 {
		p.restartBackfill()
	}
	p.notify() // even a failed attempt may have moved the last stable offset
	return fetched, err
}
