package replica

import (
	"context"

	"tidemark/internal/storage/commitlog"
)

// skipDeletedHoles raises the start offset of a leader past the holes at the start of its log, as far as every other
// replica has deleted those records too. Retention on Kafka followers can cause that, and so can a wrong checkpoint.
func (p *Partition) skipDeletedHoles(ctx context.Context, log *commitlog.Log, peers []*repairPeer) {
	start := log.StartOffset()
	end := start
	for _, c := range log.CorruptRanges() {
		if c.IsHole() && c.From <= end {
			end = max(end, c.To)
		}
	}
	if end == start || p.State().Leader != p.nodeID {
		return
	}
	agreed := end
	for _, peer := range peers {
		if _, err := peer.fetch(ctx, end); err != nil {
			return
		}
		agreed = min(agreed, peer.logStart)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if current, err := p.leaderLog(peers[0].leaderEpoch); err != nil || current != log || agreed <= log.StartOffset() {
		return
	}
	p.logger.Warn("all other replicas have deleted the first records that this log lacks; raising its start offset",
		"partition", p.Name().String(), "from", start, "to", agreed)
	_ = log.AdoptStart(agreed) // on a full disk the offset still moves, and the log reports other errors
	p.setHighWatermark(log, max(p.hw.Load(), minHighWatermark(log)))
}
