package monitor

import (
	"tidemark/internal/coordinators/coordinator"
	"tidemark/internal/coordinators/share"
	"tidemark/internal/coordinators/share/sharefetch"
)

// WatchShareFetches adds the metrics of the delivery to share groups.
func (m *Metrics) WatchShareFetches(f *sharefetch.Manager) {
	m.watch(map[string]func() int64{
		"tidemark_share_sessions":                               func() int64 { return int64(f.Census().Sessions) },
		"tidemark_share_loaded_partitions":                      func() int64 { return int64(f.Census().Partitions) },
		"tidemark_share_waiting_fetches":                        func() int64 { return int64(f.Census().Waiting) },
		"tidemark_share_acquired_total":                         f.Counts.Acquired.Load,
		"tidemark_share_expired_locks_total":                    f.Counts.Expired.Load,
		`tidemark_share_acknowledgements_total{type="accept"}`:  f.Counts.Verdicts[share.Accept].Load,
		`tidemark_share_acknowledgements_total{type="release"}`: f.Counts.Verdicts[share.Release].Load,
		`tidemark_share_acknowledgements_total{type="reject"}`:  f.Counts.Verdicts[share.Reject].Load,
		`tidemark_share_acknowledgements_total{type="renew"}`:   f.Counts.Verdicts[share.Renew].Load,
	})
}

// WatchShareState adds the metrics of the share coordinator.
func (m *Metrics) WatchShareState(shares *coordinator.Shares, store *coordinator.ShareStore) {
	m.watch(map[string]func() int64{
		"tidemark_share_state_partitions":    shares.Held.Load,
		"tidemark_share_state_writes_total":  shares.Writes.Load,
		"tidemark_share_state_retries_total": store.Retries.Load,
	})
}
