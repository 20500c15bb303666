package backuprun

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"tidemark/cmd/internal/cli"
	"tidemark/internal/base/parallel"
	"tidemark/internal/coordinators/group/stored"
	"tidemark/internal/kafka"
	"tidemark/internal/offline/backup/cut"
	"tidemark/internal/storage/format/batchlog"
	"tidemark/record"
)

// To create a restore point, a run needs one round trip to the transaction coordinators during which no relevant
// transaction ends. A transaction is relevant if it writes to a selected topic or commits offsets for one. By
// calculation, a run stops succeeding at about eight transactions per round trip, such as 1,000 per second over a link
// of 8 ms. For transaction version 1, a round trip must also be shorter than a transaction.

// findCut first tries all transactions, and then only those that can affect the topics of the point. If that fails
// too, it omits the topics whose transactions prevent a cut.
func (p *pass) findCut(failed *failures) *cut.Cut {
	if found := p.history().Find(); found != nil {
		return found
	}
	_ = parallel.For(parallelCopies, len(p.partitions), func(i int) error {
		p.partitions[i].findAffectedTopics()
		return nil
	})
	if obstacles := p.history().Obstacles(); len(obstacles) > 0 {
		p.failedCuts++
		causes := map[string]error{}
		for _, o := range obstacles {
			part := p.partitions[o.Log]
			for _, name := range part.topicsAffectedBy(o.Producer) {
				causes[name] = cmp.Or(part.stuckTransaction(o.Producer), causes[name], errNoCut)
			}
		}
		for _, part := range p.partitions {
			part.err = causes[part.name.Topic]
		}
		p.omitFailed(failed)
	}
	return p.history().Find()
}

// history drops the decisions that affect no topic of the point. The committed offsets of other topics may then be
// inconsistent, but a restore deletes them.
func (p *pass) history() cut.History {
	h := cut.History{Samples: p.sampler.samples}
	for _, part := range p.partitions {
		maps.DeleteFunc(part.history.Decisions, func(producer int64, _ []*cut.Decision) bool {
			return !slices.ContainsFunc(part.topicsAffectedBy(producer), func(name string) bool { return p.topics[name] != nil })
		})
		h.Logs = append(h.Logs, &part.history)
	}
	return h
}

func (p *partition) topicsAffectedBy(producer int64) []string {
	if p.affected == nil {
		return []string{p.name.Topic}
	}
	return p.affected[producer]
}

// findAffectedTopics reads the log from its last stable offset. All earlier records had their markers before the first
// sample, so no cut changes their outcome. The read pays off only for offset commits, and for a transaction that waits
// for the marker of another partition.
func (p *partition) findAffectedTopics() {
	useful := false
	for producer := range p.history.Decisions {
		useful = useful || p.name.Topic == kafka.OffsetsTopic || p.stuckTransaction(producer) != nil
	}
	if !useful {
		return
	}
	affected, seen := affectedTopics{}, coverage{next: min(p.source.Info().Stable, p.firstEnd)}
	err := p.pass.read(p.sourceLog, seen.next, p.highWatermark, func(batches []byte) error {
		return seen.add(batches, func(h record.Header, batch []byte) error {
			return affected.addBatch(p.name.Topic, h, batch)
		})
	})
	if err == nil && !seen.hasGaps && seen.next >= p.highWatermark {
		p.affected = affected
	}
}

// affectedTopics lists, by producer, the topics whose records or committed offsets its transactions write in one log.
type affectedTopics map[int64][]string

func (a affectedTopics) addBatch(topic string, h record.Header, batch []byte) error {
	switch {
	case !h.IsTransactional() || h.IsControl():
	case topic != kafka.OffsetsTopic:
		a.add(h.ProducerID, topic)
	default:
		for r, err := range batchlog.Records(batch, record.IterOptions{}) {
			if err != nil {
				return err
			}
			if key, err := stored.DecodeKey(r.Key); err != nil {
				return err
			} else if key.IsOffset() {
				a.add(h.ProducerID, key.Topic)
			}
		}
	}
	return nil
}

func (a affectedTopics) add(producer int64, topic string) {
	if !slices.Contains(a[producer], topic) {
		a[producer] = append(a[producer], topic)
	}
}

// stuckTransaction describes a decision that was pending throughout the pass, which rules out every cut.
func (p *partition) stuckTransaction(producer int64) error {
	d := p.history.Decisions[producer][0]
	if d.Complete != cut.Incomplete || d.Prepare >= p.pass.coordinators[d.Coordinator].firstEnd {
		return nil
	}
	return cli.Temporary(fmt.Errorf("no consistent cut was found: the transaction of producer %d in %v is still "+
		"waiting for its markers; check that all its partitions have a leader and enough in-sync replicas",
		producer, p.name))
}
