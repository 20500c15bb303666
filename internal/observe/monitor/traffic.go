package monitor

import "tidemark/internal/cluster/replica"

var trafficCounters = map[string]func(*replica.Traffic) int64{
	"produces_total":        func(t *replica.Traffic) int64 { return t.Produces.Load() },
	"failed_produces_total": func(t *replica.Traffic) int64 { return t.FailedProduces.Load() },
	"fetches_total":         func(t *replica.Traffic) int64 { return t.Fetches.Load() },
	"failed_fetches_total":  func(t *replica.Traffic) int64 { return t.FailedFetches.Load() },
	"records_in_total":      func(t *replica.Traffic) int64 { return t.RecordsIn.Load() },
	"bytes_in_total":        func(t *replica.Traffic) int64 { return t.BytesIn.Load() },
	"bytes_rejected_total":  func(t *replica.Traffic) int64 { return t.BytesRejected.Load() },
	"bytes_out_total":       func(t *replica.Traffic) int64 { return t.BytesOut.Load() },
}

// collectTraffic adds the traffic by topic and in total. The totals have counters of their own, so that they do not
// fall when a topic is deleted.
func (n *Node) collectTraffic(totals, topics *Page) {
	partitions := n.Replicas.Partitions()
	for name, read := range trafficCounters {
		totals.Add("tidemark_"+name, float64(read(&n.Replicas.Traffic)))
		sums := map[string]int64{}
		for _, p := range partitions {
			sums[p.Topic] += read(&p.Traffic)
		}
		for topic, sum := range sums {
			topics.Add("tidemark_topic_"+name, float64(sum), topic)
		}
	}
}
