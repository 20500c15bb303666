package rescue

import (
	"slices"

	"tidemark/internal/coordinators/txn"
	"tidemark/internal/kafka"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
)

// A partition that was deleted, or truncated at a point in time, can hold a transaction for which no marker will ever
// come. It would block read_committed consumers forever, so the tools write that marker, with the coordinator's
// decision.

// txnDecisions holds the coordinator's view of the last transaction that each producer began in each partition.
type txnDecisions map[producerPartition]*txnDecision

type producerPartition struct {
	producer  int64
	partition kafka.TopicPartition
}

type txnDecision struct {
	epoch       int16 // producer epoch of the transaction's records
	markerEpoch int16
	state       txn.State
}

// readDecisions replays __transaction_state. The wanted callback selects transactions by topic and start time.
//
// The records of one transaction share a txnDecision, so its later states reach all of its partitions, although the
// final record lists none.
func (p *planRunner) readDecisions(partitionDirs []*partitionDir, wanted func(topic string, startMs int64) bool,
) (txnDecisions, error) {
	all, open := txnDecisions{}, map[string]*txnDecision{} // open is keyed by transactional id
	starts := map[string]int64{}
	visit := func(_ record.Header, r *record.Record) {
		v, err := txn.DecodeValue(r.Value)
		id := string(r.Key)
		if d := open[id]; d != nil && (err != nil || starts[id] != v.StartMs && v.State == txn.Ongoing) {
			d.state = txn.Dead // compaction has removed the transaction's final state
			delete(open, id)
		}
		if err != nil {
			return
		}
		if open[id] == nil {
			open[id] = &txnDecision{epoch: v.Epoch}
			starts[id] = v.StartMs
		}
		d := open[id]
		d.state = v.State
		if !d.pending() {
			delete(open, id)
			return
		}
		d.markerEpoch = v.Epoch
		for _, tp := range v.Partitions {
			if wanted(tp.Topic, v.StartMs) {
				all[producerPartition{v.ID, tp}] = d
			}
		}
	}
	for _, f := range liveDirs(partitionDirs, kafka.TransactionsTopic) {
		if err := p.eachRecord(f, visit); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// pending reports whether the coordinator will still write markers.
func (d *txnDecision) pending() bool {
	return slices.Contains([]txn.State{txn.Ongoing, txn.PrepareCommit, txn.PrepareAbort}, d.state)
}

// endTransactions writes the markers that the coordinator will not write. tp is the name under which the coordinator
// knows the partition, and reachable is true if it still has that name. A transaction without a recorded decision is
// aborted.
func (p *planRunner) endTransactions(log *commitlog.Log, tp kafka.TopicPartition, reachable bool,
	read func() (txnDecisions, error)) error {
	for _, e := range log.ActiveProducers() {
		if e.CurrentTxnFirstOffset < 0 {
			continue
		}
		all, err := read()
		if err != nil {
			return err
		}
		d := all[producerPartition{e.ProducerID, tp}]
		if d != nil && reachable && d.pending() && d.epoch >= e.ProducerEpoch {
			continue
		}
		if d == nil || d.epoch != e.ProducerEpoch {
			switch lost, err := log.MarkerMayBeLost(e.CurrentTxnFirstOffset); {
			case err != nil:
				return err
			case lost:
				p.warn("transaction", "%v: the transaction of producer %d from offset %d stays open, because its marker may "+
					"be corrupt; run tidemark log verify", tp, e.ProducerID, e.CurrentTxnFirstOffset)
				continue
			}
			d = &txnDecision{state: txn.Dead, markerEpoch: e.ProducerEpoch}
		}
		end := record.EndTxn{Commit: d.state == txn.PrepareCommit || d.state == txn.CompleteCommit,
			CoordinatorEpoch: max(e.CoordinatorEpoch, 0)}
		if err := p.appendMarker(log, e.ProducerID, d.markerEpoch, end); err != nil {
			return err
		}
		reason := "as the coordinator decided"
		if d.state == txn.Dead || d.state == txn.Ongoing {
			reason = "because no decision is recorded"
		}
		p.warn("transaction", "%v: the transaction of producer %d from offset %d had no marker; wrote %v, %s", tp,
			e.ProducerID, e.CurrentTxnFirstOffset, end.ControlType(), reason)
	}
	return nil
}

func (p *planRunner) appendMarker(log *commitlog.Log, producer int64, epoch int16, end record.EndTxn) error {
	o := nextBatch(log)
	o.ProducerID = producer
	o.ProducerEpoch = epoch
	marker, err := record.EndTxnMarker(o, p.Clock().UnixMilli(), end)
	if err == nil {
		_, err = log.AppendAsFollower(marker)
	}
	return err
}
