package monitor

import "tidemark/internal/kafka/metadata"

// WatchController adds the metrics that only a controller can give.
func (m *Metrics) WatchController(image func() *metadata.Image) {
	brokers := func(fenced bool) func() int64 {
		return func() (n int64) {
			for registered := range image().Brokers() {
				if registered.Fenced == fenced {
					n++
				}
			}
			return n
		}
	}
	m.watch(map[string]func() int64{
		`tidemark_controller_brokers{state="active"}`: brokers(false),
		`tidemark_controller_brokers{state="fenced"}`: brokers(true),
		"tidemark_controller_offline_partitions":      func() int64 { return countLeaderless(image()) },
	})
}

func countLeaderless(image *metadata.Image) (n int64) {
	for topic := range image.Topics() {
		for _, p := range topic.Partitions() {
			if p.Leader == metadata.NoLeader {
				n++
			}
		}
	}
	return n
}
