package inspect

import (
	"bytes"
	"cmp"
)

// NewNewest returns a sorter that keeps only the newest line for each value of [Line.Key] in a topic, and sorts the
// lines by topic and key.
//
// Within a partition, the newest line is the one with the highest offset, which compaction would keep. Offsets of
// different partitions cannot be compared, so there the larger timestamp wins, and then the higher partition number.
func NewNewest() *Newest {
	n := new(Newest)
	n.order = func(a, b *Line) int {
		return cmp.Or(compareKeys(a, b), cmp.Compare(a.Partition, b.Partition), cmp.Compare(b.Offset, a.Offset))
	}
	n.redundant = func(a, b *Line) bool { return a.Partition == b.Partition && compareKeys(a, b) == 0 }
	return n
}

// Newest is the result of [NewNewest]. It must be closed.
type Newest struct{ Sorter }

func compareKeys(a, b *Line) int {
	if a.Topic != b.Topic {
		return cmp.Compare(a.Topic, b.Topic)
	}
	return bytes.Compare(a.Key, b.Key)
}

// Finish calls visit with the newest line of each key.
func (n *Newest) Finish(visit func(Line) error) error {
	var best Line
	found := false
	err := n.Sorter.Finish(func(l Line) error {
		otherKey := !found || compareKeys(&best, &l) != 0
		if found && otherKey {
			if err := visit(best); err != nil {
				return err
			}
		}
		if otherKey || newestFirst(l, best) < 0 {
			best.copyFrom(&l)
			found = true
		}
		return nil
	})
	if err != nil || !found {
		return err
	}
	return visit(best)
}

// newestFirst orders lines from different partitions of a topic.
func newestFirst(a, b Line) int {
	return cmp.Or(cmp.Compare(b.Timestamp, a.Timestamp), cmp.Compare(b.Partition, a.Partition))
}
