package copytopic

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// producerOffsets holds the offset of a partition from which the records of each producer are copied. The zero value
// selects all records.
type producerOffsets struct {
	byID   map[int64]int64
	others int64
}

func (o producerOffsets) of(producerID int64) int64 {
	if offset, ok := o.byID[producerID]; ok {
		return offset
	}
	return o.others
}

func (c *copier) applyProducerOffsets() error {
	for _, item := range c.producerOffsets {
		name, offsetText, _ := strings.Cut(item, "=")
		number, producerText, hasProducer := strings.Cut(name, ":")
		id, badID := strconv.ParseUint(number, 10, 31)
		producerID, badProducer := strconv.ParseUint(producerText, 10, 63)
		offset, badOffset := strconv.ParseUint(offsetText, 10, 63)
		switch {
		case cmp.Or(badID, badOffset) != nil || hasProducer && badProducer != nil:
			return fmt.Errorf("--producer-offsets %q is not valid: use PARTITION:PRODUCER=OFFSET for a producer id, and "+
				"PARTITION=OFFSET for all others, as in 0:1007=20,0=25", item)
		case int(id) >= len(c.partitions):
			return fmt.Errorf("--producer-offsets: topic %s has no partition %d", c.topic, id)
		}
		starts := &c.partitions[id].starts
		if !hasProducer {
			starts.others = int64(offset)
			continue
		}
		if starts.byID == nil {
			starts.byID = map[int64]int64{}
		}
		starts.byID[int64(producerID)] = int64(offset)
	}
	return nil
}
