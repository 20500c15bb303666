package checkpoint

import (
	"fmt"
	"maps"
	"slices"

	"tidemark/internal/kafka"
	"tidemark/vfs"
)

// Offsets are the entries of an offset checkpoint.
type Offsets map[kafka.TopicPartition]int64

// ReadOffsets reads a checkpoint with lines of "topic partition offset". A missing or empty file has no entries, and
// the last line for a partition wins. The error is a *MalformedError or an I/O error.
func ReadOffsets(fsys vfs.FS, name string) (Offsets, error) {
	o := make(Offsets)
	err := readText(fsys, name, 3, o.parse)
	if err != nil {
		return nil, err
	}
	return o, nil
}

func (o Offsets) parse(fields []string) error {
	partition, err := parseInt(fields[1], 32)
	if err != nil {
		return err
	}
	offset, err := parseInt(fields[2], 64)
	if err != nil {
		return err
	}
	o[kafka.TopicPartition{Topic: fields[0], Partition: int32(partition)}] = offset
	return nil
}

// WriteOffsets replaces an offset checkpoint, durably. Entries are sorted by topic
// and partition; Kafka's order is that of a hash map, and is not significant.
func WriteOffsets(fsys vfs.FS, name string, o Offsets) error {
	keys := slices.SortedFunc(maps.Keys(o), kafka.TopicPartition.Compare)
	lines := make([]string, len(keys))
	for i, tp := range keys {
		lines[i] = fmt.Sprintf("%s %d %d", tp.Topic, tp.Partition, o[tp])
	}
	return writeText(fsys, name, lines)
}
