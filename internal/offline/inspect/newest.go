package inspect

import (
	"cmp"
	"maps"
	"slices"

	"tidemark/internal/kafka"
)

// Newest keeps the newest line of each topic. Within a partition, that is the one with the highest offset, which
// compaction would keep. Offsets of different partitions cannot be compared, so there the larger timestamp wins, and
// then the higher partition number. The zero value is ready for use.
type Newest struct {
	last map[kafka.TopicPartition]Line
}

// Add copies the line if it is the newest of its partition so far. It never fails.
func (n *Newest) Add(l Line) error {
	if n.last == nil {
		n.last = map[kafka.TopicPartition]Line{}
	}
	if before, ok := n.last[l.TopicPartition]; !ok || l.Offset > before.Offset {
		l.Text = append(before.Text[:0], l.Text...)
		n.last[l.TopicPartition] = l
	}
	return nil
}

// Lines returns one line for each topic, sorted by topic.
func (n *Newest) Lines() []Line {
	lines := slices.SortedFunc(maps.Values(n.last), func(a, b Line) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), newestFirst(a, b))
	})
	return slices.CompactFunc(lines, func(a, b Line) bool { return a.Topic == b.Topic })
}

// newestFirst orders lines from different partitions of a topic.
func newestFirst(a, b Line) int {
	return cmp.Or(cmp.Compare(b.Timestamp, a.Timestamp), cmp.Compare(b.Partition, a.Partition))
}
