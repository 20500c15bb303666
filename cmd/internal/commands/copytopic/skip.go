package copytopic

import (
	"cmp"
	"fmt"
	"slices"
	"sort"
	"strconv"
	"strings"
)

// offsetSet holds ranges that are sorted, and neither overlap nor touch.
type offsetSet []offsetRange

func newOffsetSet(ranges []offsetRange) (set offsetSet) {
	slices.SortFunc(ranges, func(a, b offsetRange) int { return cmp.Compare(a.start, b.start) })
	for _, r := range ranges {
		if n := len(set); n > 0 && r.start <= set[n-1].end {
			set[n-1].end = max(set[n-1].end, r.end)
		} else {
			set = append(set, r)
		}
	}
	return set
}

// overlaps reports whether an offset from first to last is in the set.
func (set offsetSet) overlaps(first, last int64) bool {
	i := sort.Search(len(set), func(i int) bool { return set[i].end > first })
	return i < len(set) && set[i].start <= last
}

func (c *copier) applySkipOffsets() error {
	ranges := make([][]offsetRange, len(c.partitions))
	for _, item := range c.skipOffsets {
		number, offsets, _ := strings.Cut(item, "=")
		firstText, lastText, isRange := strings.Cut(offsets, "-")
		if !isRange {
			lastText = firstText
		}
		id, badID := strconv.ParseUint(number, 10, 31)
		first, badFirst := strconv.ParseUint(firstText, 10, 62)
		last, badLast := strconv.ParseUint(lastText, 10, 62)
		switch {
		case cmp.Or(badID, badFirst, badLast) != nil || last < first:
			return fmt.Errorf("--skip-offsets %q is not valid: use PARTITION=FIRST-LAST, as in 0=20-25", item)
		case int(id) >= len(ranges):
			return fmt.Errorf("--skip-offsets: topic %s has no partition %d", c.topic, id)
		}
		ranges[id] = append(ranges[id], offsetRange{int64(first), int64(last) + 1})
	}
	for i, p := range c.partitions {
		p.omitted = newOffsetSet(ranges[i])
	}
	return nil
}
