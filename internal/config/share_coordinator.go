package config

import "time"

// ShareCoordinator holds the configs of the share coordinator, except for those of its topic.
type ShareCoordinator struct {
	UpdatesPerSnapshot   int32
	ColdSnapshotInterval time.Duration
	PruneInterval        time.Duration
	WriteTimeout         time.Duration
	LoadBufferSizeBytes  int32
	Codec                int32
}

func (n *Node) shareCoordinator() ShareCoordinator {
	return ShareCoordinator{
		UpdatesPerSnapshot:   n.int("share.coordinator.snapshot.update.records.per.snapshot"),
		ColdSnapshotInterval: n.ms("share.coordinator.cold.partition.snapshot.interval.ms"),
		PruneInterval:        n.ms("share.coordinator.state.topic.prune.interval.ms"),
		WriteTimeout:         n.ms("share.coordinator.write.timeout.ms"),
		LoadBufferSizeBytes:  n.int("share.coordinator.load.buffer.size"),
		Codec:                n.int("share.coordinator.state.topic.compression.codec"),
	}
}
