package admin

import (
	"context"
	"slices"
	"sync"

	"tidemark/internal/coordinators/txn"
	"tidemark/internal/observe/survey"
	"tidemark/internal/observe/web"
	"tidemark/internal/storage/commitlog"
)

// webSource gives the web UI the partitions and coordinators of a broker that is ready.
type webSource struct {
	node func() *Node
}

func (s *webSource) Partitions(topic string) (out []web.Partition) {
	if s.node() == nil { // controller-only node
		return nil
	}
	image, tasks := s.node().Image(), s.tasks(topic)
	for _, p := range s.node().Replicas.Partitions() {
		if p.Topic != topic {
			continue
		}
		partition := web.Partition{Topic: topic, ID: p.ID, HighWatermark: p.HighWatermark(),
			OnlyTidemark: image.OnlyTidemarkServes(p.Name()), IndexCache: s.node().IndexCache}
		switch log, err := p.Log(); {
		case err != nil:
			partition.Offline = err
		case log == nil:
			continue
		default:
			partition.Log = &log.Reader
			partition.OpenTransactions = func() map[int64]int64 { return openTransactions(log, partition.HighWatermark) }
			partition.StableOffset = func() int64 { return log.LastStableOffset(p.HighWatermark()) }
			partition.CleanedTo = func() (int64, error) { return s.node().Dirs.CleanedTo(p.Name()) }
			if tasks != nil && log.Tiered() {
				partition.Task = func() survey.TieringTask { return tasks()[p.ID] }
			}
		}
		if s.node().ReadOnly {
			partition.RetentionNote = "That applies to a broker that runs on this directory. This one is read-only and " +
				"deletes nothing."
		}
		out = append(out, partition)
	}
	slices.SortFunc(out, func(a, b web.Partition) int { return int(a.ID - b.ID) })
	return out
}

// tasks returns a function that looks up the tiering tasks of a topic, or nil without tiered storage. Collecting the
// status visits every partition of the node, so it happens lazily and only once.
func (s *webSource) tasks(topic string) func() map[int32]survey.TieringTask {
	storage := s.node().Tiers
	if storage == nil {
		return nil
	}
	return sync.OnceValue(func() map[int32]survey.TieringTask {
		tasks := map[int32]survey.TieringTask{}
		for _, p := range storage.Tasks.Status().Partitions {
			if p.ID.Topic == topic && !p.Deleted {
				tasks[p.ID.Partition] = survey.TieringTaskOf(p)
			}
		}
		return tasks
	})
}

func (s *webSource) Transaction(ctx context.Context, at web.Partition) (oldest *web.Transaction) {
	p, err := s.node().Replicas.Partition(at.Topic, at.ID)
	if err != nil {
		return nil
	}
	log, err := p.Log()
	if err != nil || log == nil {
		return nil
	}
	for producer, first := range openTransactions(log, at.HighWatermark) {
		if oldest == nil || first < oldest.FirstOffset {
			oldest = &web.Transaction{ProducerID: producer, FirstOffset: first}
		}
	}
	if oldest != nil {
		oldest.ID = s.transactionalID(ctx, oldest.ProducerID)
	}
	return oldest
}

func openTransactions(log *commitlog.Log, highWatermark int64) map[int64]int64 {
	if log.LastStableOffset(highWatermark) == highWatermark {
		return nil
	}
	firstOffsets := map[int64]int64{}
	for _, e := range log.ActiveProducers() {
		if e.CurrentTxnFirstOffset >= 0 {
			firstOffsets[e.ProducerID] = e.CurrentTxnFirstOffset
		}
	}
	return firstOffsets
}

func (s *webSource) transactionalID(ctx context.Context, producerID int64) string {
	if stored := s.node().StoredTransactionalIDs; stored != nil {
		return stored()[producerID]
	}
	answer := make(chan []txn.Listed, 1)
	s.node().Transactions.List(txn.Filter{ProducerIDs: []int64{producerID}, MinDurationMs: -1},
		func(found []txn.Listed, _ error) { answer <- found })
	select {
	case found := <-answer:
		if len(found) > 0 {
			return found[0].ID
		}
	case <-ctx.Done():
	}
	return ""
}
