package stored

import (
	"maps"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/internal/kafka/wire"
)

// Target is a target assignment: the sorted partitions that a member should own, by topic id.
type Target map[kafka.UUID][]int32

// Same reports whether both have the same partitions.
func (t Target) Same(o Target) bool {
	return maps.EqualFunc(t, o, func(a, b []int32) bool { return slices.Equal(a, b) })
}

// Has reports whether p is among the partitions.
func (t Target) Has(p kafka.TopicIDPartition) bool {
	_, ok := slices.BinarySearch(t[p.TopicID], p.Partition)
	return ok
}

// Add adds partitions, which need not be sorted.
func (t Target) Add(more Target) {
	for id, partitions := range more {
		all := slices.Concat(t[id], partitions)
		slices.Sort(all)
		t[id] = slices.Compact(all)
	}
}

// EncodeTarget encodes the value of a member's target assignment:
//
//	int16 0 | [] { UUID topic id, [] int32 partition }
func EncodeTarget(t Target) []byte { return wire.AppendTags(appendTarget(newValue(), t, nil)) }

// appendTarget appends partitions by topic. If names is not nil, each topic's name follows its id.
func appendTarget(b []byte, t Target, names map[kafka.UUID]string) []byte {
	b = wire.AppendCompactArrayLen(b, len(t))
	for _, id := range SortedIDs(t) {
		b = wire.AppendUUID(b, id)
		if names != nil {
			b = wire.AppendCompactString(b, names[id])
		}
		b = wire.AppendTags(appendPartitions(b, t[id]))
	}
	return b
}

// DecodeTarget is the inverse of EncodeTarget.
func DecodeTarget(b []byte) (Target, error) {
	r, f, err := valueReader(b)
	if err != nil {
		return nil, err
	}
	t := readTarget(r, f, nil)
	f.tags()
	return t, r.Err()
}

// readTarget reads what appendTarget wrote, and adds the topics' names to names.
func readTarget(r *wire.Reader, f framing, names map[kafka.UUID]string) Target {
	t := Target{}
	for range max(0, f.length(smallestTopicEntry)) {
		id := r.UUID()
		if names != nil {
			names[id] = f.text()
		}
		partitions := readPartitions(r, f)
		slices.Sort(partitions)
		t[id] = slices.Compact(partitions)
		f.tags()
	}
	return t
}

// OwnedPartitions maps a member's partitions to the epoch in which it received each.
type OwnedPartitions map[kafka.UUID]map[int32]int32

// Same reports whether o and p have the same partitions with the same assignment epochs.
func (o OwnedPartitions) Same(p OwnedPartitions) bool {
	return maps.EqualFunc(o, p, func(a, b map[int32]int32) bool { return maps.Equal(a, b) })
}

// Has reports whether a partition is owned.
func (o OwnedPartitions) Has(id kafka.UUID, partition int32) bool {
	_, ok := o[id][partition]
	return ok
}

func appendOwned(b []byte, o OwnedPartitions) []byte {
	b = wire.AppendCompactArrayLen(b, len(o))
	for _, id := range SortedIDs(o) {
		partitions := slices.Sorted(maps.Keys(o[id]))
		epochs := make([]int32, len(partitions))
		for i, p := range partitions {
			epochs[i] = o[id][p]
		}
		b = appendPartitions(wire.AppendUUID(b, id), partitions)
		b = wire.AppendTags(b, wire.Tag{Tag: tagAssignmentEpochs, Data: appendPartitions(nil, epochs)})
	}
	return b
}

// readOwned reads what appendOwned wrote. If the record has no assignment epochs, each partition gets the member's
// epoch, or 0 if that is negative.
func readOwned(r *wire.Reader, f framing, epoch int32) OwnedPartitions {
	o := OwnedPartitions{}
	for range max(0, f.length(smallestTopicEntry)) {
		id := r.UUID()
		partitions := readPartitions(r, f)
		epochs := readEpochs(r)
		assignedEpochs := map[int32]int32{}
		for i, p := range partitions {
			assignedEpochs[p] = max(epoch, 0)
			if len(epochs) == len(partitions) {
				assignedEpochs[p] = epochs[i]
			}
		}
		o[id] = assignedEpochs
	}
	return o
}

// readEpochs reads the tagged fields after a member's partitions and returns their assignment epochs, or nil.
func readEpochs(r *wire.Reader) (epochs []int32) {
	r.Tags(func(tag uint32, data []byte) {
		if tag == tagAssignmentEpochs {
			d := wire.NewReader(data)
			epochs = readPartitions(d, newFraming(d, true))
		}
	})
	return epochs
}

// SortedIDs returns the topics in the order in which records list them.
func SortedIDs[V any](m map[kafka.UUID]V) []kafka.UUID {
	return slices.SortedFunc(maps.Keys(m), kafka.UUID.Compare)
}

// Target returns the same partitions without their epochs.
func (o OwnedPartitions) Target() Target {
	t := Target{}
	for id, partitions := range o {
		t[id] = slices.AppendSeq(slices.Grow([]int32(nil), len(partitions)), maps.Keys(partitions))
		slices.Sort(t[id])
	}
	return t
}
