package web

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// bookmark is the pagination cursor of a list of records. It holds offsets, because timestamps may be out of order. The
// zero value is the start of the list.
type bookmark struct {
	begun   int32           // all partitions below this number have been started
	offsets map[int32]int64 // next offset of each unfinished partition; unset until its timestamp lookup is done
	// topic tells a search that its topic was deleted and created again. It is the start of the id, or empty.
	topic string
}

// maxOpenPartitions limits the unfinished partitions of a list, and so the length of a URL.
const maxOpenPartitions = 400

// String returns the value of the parameter "next", such as "3_0.120_2.75", or "3-5f0c9a1e_0.120" with a topic.
func (b bookmark) String() string {
	parts := []string{itoa(int64(b.begun))}
	if b.topic != "" {
		parts[0] += "-" + b.topic
	}
	for _, id := range slices.Sorted(maps.Keys(b.offsets)) {
		parts = append(parts, fmt.Sprintf("%d.%d", id, b.offsets[id]))
	}
	return strings.Join(parts, "_")
}

var errBookmark = errors.New(`the parameter "next" is invalid: remove it from the URL`)

func parseBookmark(text string) (bookmark, error) {
	if text == "" {
		return bookmark{}, nil
	}
	parts := strings.Split(text, "_")
	number, topic, _ := strings.Cut(parts[0], "-")
	begun, err := strconv.ParseUint(number, 10, 31)
	if err != nil || len(parts) > 1+maxOpenPartitions {
		return bookmark{}, errBookmark
	}
	b := bookmark{begun: int32(begun), offsets: map[int32]int64{}, topic: topic}
	for _, part := range parts[1:] {
		left, right, _ := strings.Cut(part, ".")
		id, idErr := strconv.ParseUint(left, 10, 31)
		offset, offsetErr := strconv.ParseInt(right, 10, 64)
		if idErr != nil || offsetErr != nil || id >= begun || offset < 0 && offset != unset {
			return bookmark{}, errBookmark
		}
		b.offsets[int32(id)] = offset
	}
	return b, nil
}

// topicBookmarks holds the positions in some partitions of several topics.
type topicBookmarks map[string]bookmark

// String returns the value of a parameter, such as "orders:3_0.120,payments:1_0.7".
func (all topicBookmarks) String() string {
	var parts []string
	for _, topic := range slices.Sorted(maps.Keys(all)) {
		parts = append(parts, topic+":"+all[topic].String())
	}
	return strings.Join(parts, ",")
}

func (all *topicBookmarks) parse(text string) error {
	*all = topicBookmarks{}
	for part := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' }) {
		topic, positions, _ := strings.Cut(part, ":")
		b, err := parseBookmark(positions)
		if err != nil || len(b.offsets) == 0 {
			return errors.New(`the parameter "skipped" or "retry" is invalid: remove it from the URL`)
		}
		(*all)[topic] = b
	}
	return nil
}

// add stores positions in a topic, unless a URL has no room for them.
func (all topicBookmarks) add(topic, id string, offsets map[int32]int64) (added bool) {
	b := bookmark{begun: math.MaxInt32, offsets: maps.Clone(offsets), topic: id} // no other partition is to be started
	maps.Copy(b.offsets, all[topic].offsets)
	extended := maps.Clone(all)
	extended[topic] = b
	if len(b.offsets) > maxOpenPartitions || len(extended.String()) > maxLongParameter {
		return false
	}
	all[topic] = b
	return true
}
