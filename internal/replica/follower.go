package replica

import (
	"fmt"
)

// AppendFetched appends batches fetched from the leader without changing them, and adopts the leader's high watermark
// and log start offset as far as the log reaches. It is kept for replication; no fetcher calls it yet.
//
// Errors: ErrNotLeader if this broker leads the partition; the errors of commitlog.Log.AppendFetched.
func (p *Partition) AppendFetched(batches []byte, leaderHighWatermark, leaderLogStart int64) error {
	err := p.appendFetched(batches, leaderHighWatermark, leaderLogStart)
	if err == nil {
		p.notify()
	}
	return err
}

func (p *Partition) appendFetched(batches []byte, leaderHighWatermark, leaderLogStart int64) error {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.offline != nil {
		return p.offline
	}
	if p.state.Leader == p.nodeID {
		return fmt.Errorf("append fetched batches to %s: %w", p.Name(), ErrNotLeader)
	}
	if len(batches) > 0 {
		if _, err := p.log.AppendFetched(batches, p.state.LeaderEpoch); err != nil {
			return err
		}
	}
	p.hwMu.Lock()
	defer p.hwMu.Unlock()
	if hw := min(leaderHighWatermark, p.log.EndOffset()); hw > p.hw.Load() {
		p.setHighWatermark(p.log, hw)
	}
	if leaderLogStart > p.log.StartOffset() {
		return p.log.SetStartOffset(leaderLogStart)
	}
	return nil
}

// TruncateDiverging truncates a follower's log where it differs from the leader's. diverging is the leader's answer:
// its largest epoch that is not above the follower's last one, and the end of that epoch. The result is the new log end
// offset, where the next fetch starts.
func (p *Partition) TruncateDiverging(diverging EpochEnd) (int64, error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.offline != nil {
		return 0, p.offline
	}
	if p.state.Leader == p.nodeID {
		return 0, fmt.Errorf("truncate %s: %w", p.Name(), ErrNotLeader)
	}
	to := diverging.EndOffset
	if epoch, end := p.log.EpochEnd(diverging.Epoch); epoch >= 0 {
		to = min(to, end)
	}
	to = min(to, p.log.EndOffset())
	if err := p.log.TruncateTo(to); err != nil {
		return 0, err
	}
	p.hwMu.Lock()
	defer p.hwMu.Unlock()
	if to < p.hw.Load() {
		p.setHighWatermark(p.log, to)
	}
	return p.log.EndOffset(), nil
}
