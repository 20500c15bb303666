package txn

import (
	"slices"
	"strings"

	"tidemark/internal/kafka"
)

// maxTargets limits the memory of a transactional id. With more targets, they count as unknown.
const maxTargets = 16

// targets collects [Description.Targets]. It is only for diagnosis, and never affects responses to clients.
type targets []kafka.TopicPartition

func (t targets) with(partitions []kafka.TopicPartition) targets {
	for _, tp := range partitions {
		if tp.Topic != kafka.OffsetsTopic {
			tp.Partition = -1
		}
		if len(t) <= maxTargets && !slices.Contains(t, tp) {
			tp.Topic = strings.Clone(tp.Topic) // the original may keep a request alive
			t = append(t, tp)
		}
	}
	return t
}

func (t targets) list() []kafka.TopicPartition {
	if len(t) > maxTargets {
		return nil
	}
	return slices.Clone(t)
}
