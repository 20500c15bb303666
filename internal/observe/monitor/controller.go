package monitor

import "tidemark/internal/kafka/metadata"

var (
	controllerBrokers = ofReplication.gauge("tidemark_controller_brokers",
		"On a controller: registered brokers, active or fenced. Kafka: ActiveBrokerCount, FencedBrokerCount.",
		"state")
	controllerOffline = ofReplication.gauge("tidemark_controller_offline_partitions",
		"On a controller: partitions of the whole cluster that have no leader. Kafka: OfflinePartitionsCount.")
)

// WatchController adds the metrics that only a controller can give.
func (m *Metrics) WatchController(image func() *metadata.Image) {
	m.watch(func(s *samples) {
		now := image()
		var active, fenced float64
		for registered := range now.Brokers() {
			active += oneIf(!registered.Fenced)
			fenced += oneIf(registered.Fenced)
		}
		s.add(controllerBrokers, active, "active")
		s.add(controllerBrokers, fenced, "fenced")
		s.addInt(controllerOffline, countLeaderless(now))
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
