package backuprun

import (
	"cmp"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/offline/backup"
	"tidemark/internal/offline/backup/cut"
)

func (p *pass) completePoint() error {
	slices.SortFunc(p.partitions, func(a, b *partition) int { return a.name.Compare(b.name) })
	history := cut.History{Samples: p.sampler.samples}
	for _, part := range p.partitions {
		history.Logs = append(history.Logs, &part.history)
	}
	found := history.Find()
	if found == nil {
		p.failedCuts++
		return cmp.Or(p.stuckTransaction(), errNoCut)
	}
	for i, part := range p.partitions {
		at := found.Partitions[i]
		stored := &backup.Partition{Start: min(part.start, at.End), End: at.End, PlainEnd: at.End,
			LeaderEpoch: part.source.LeaderEpoch(), Commit: at.Commit}
		if kafka.IsInternalTopic(part.name.Topic) {
			stored.PlainEnd = max(at.Before, stored.Start)
		}
		if part.topic.Partitions = append(part.topic.Partitions, stored); part.name.Partition == 0 {
			p.point.Topics = append(p.point.Topics, &part.topic.Topic)
		}
	}
	p.point.TimeMs, p.point.ClusterID = p.sampler.times[found.Instant].UnixMilli(), p.clusterID
	p.point.TransactionOffsets = p.transactionOffsets
	return p.omitDeleted(found.Instant)
}

func (p *pass) omit(kind, what string) {
	p.point.Omitted = append(p.point.Omitted, backup.Omission{Kind: kind, What: what})
}
