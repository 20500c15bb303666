package monitor

import "strconv"

func (n *Node) collectReplication(totals, partitions *Page) {
	var leads, leaderless, under, underMin, atMin, stalled, maxLag float64
	for _, p := range n.Replicas.Partitions() {
		h := p.Health()
		leads += oneIf(h.Leads)
		leaderless += oneIf(h.Leaderless)
		under += oneIf(h.UnderReplicated)
		underMin += oneIf(h.UnderMinISR)
		atMin += oneIf(h.AtMinISR)
		stalled += oneIf(h.Stalled)
		if h.Follows {
			maxLag = max(maxLag, float64(h.Lag))
			partitions.Add("tidemark_partition_fetch_lag", float64(h.Lag), p.Topic, strconv.Itoa(int(p.ID)))
		}
	}
	totals.Add("tidemark_partitions_led", leads)
	totals.Add("tidemark_partitions_leaderless", leaderless)
	totals.Add("tidemark_partitions_under_replicated", under)
	totals.Add("tidemark_partitions_under_min_isr", underMin)
	totals.Add("tidemark_partitions_at_min_isr", atMin)
	totals.Add("tidemark_partitions_stalled", stalled)
	totals.Add("tidemark_max_fetch_lag", maxLag)

	c := &n.Replicas.Replication
	totals.Add("tidemark_replication_bytes_in_total", float64(c.BytesIn.Load()))
	totals.Add("tidemark_replication_bytes_out_total", float64(c.BytesOut.Load()))
	totals.Add("tidemark_isr_expands_total", float64(c.ISRExpands.Load()))
	totals.Add("tidemark_isr_shrinks_total", float64(c.ISRShrinks.Load()))
	totals.Add("tidemark_failed_isr_changes_total", float64(c.FailedISRChanges.Load()))
	totals.Add("tidemark_truncations_total", float64(c.Truncations.Load()))
	totals.Add("tidemark_unclean_truncations_total", float64(c.UncleanTruncations.Load()))
}
