package target

import (
	"fmt"
	"strings"

	"tidemark/internal/human"
)

// Only what the user has selected can be omitted. Offset bounds narrow the selection. Time bounds do not, because a
// record that could not be read can have any timestamp.

// OmissionReason says why a result lacks some partitions or offsets.
type OmissionReason string

// The reasons for leaving out partitions.
const (
	OtherBrokers OmissionReason = "other-brokers"
	OtherLogDirs OmissionReason = "other-log-dirs"
	NotInBucket  OmissionReason = "not-in-bucket"
	NotFound     OmissionReason = "not-found"
	Unreadable   OmissionReason = "unreadable"
	UnknownCount OmissionReason = "unknown-partition-count"
)

// The reasons for leaving out offsets.
const (
	OutOfSync       OmissionReason = "out-of-sync"
	RemoteOnly      OmissionReason = "remote-only"
	NotUploaded     OmissionReason = "not-uploaded"
	OtherHistory    OmissionReason = "other-history"
	Gap             OmissionReason = "gap"
	Corrupt         OmissionReason = "corrupt"
	Compacted       OmissionReason = "compacted"
	Undecoded       OmissionReason = "undecoded"
	MaxLateness     OmissionReason = "max-lateness"
	OpenTransaction OmissionReason = "open-transaction"
)

// Omission is a part of a topic that the user asked for, and that the result does not cover.
type Omission struct {
	Reason     OmissionReason `json:"kind"`
	Topic      string         `json:"topic"`
	Partitions []int32        `json:"partitions"`
	// The offsets [StartOffset, EndOffset) are omitted. A bound is -1 if it is open or unknown.
	StartOffset int64  `json:"startOffset"`
	EndOffset   int64  `json:"endOffset"`
	What        string `json:"what"`
	// Records is the number of omitted records among these offsets. It is set only for [Undecoded].
	Records int64 `json:"records,omitempty"`

	// Dir is the directory that lacks the offsets, or "" if whole partitions are omitted.
	Dir string `json:"-"`
}

// OmitPartitions describes partitions that are omitted. There may be none if their numbers are unknown.
func OmitPartitions(reason OmissionReason, topic string, partitions []int32, format string, args ...any) Omission {
	return Omission{Reason: reason, Topic: topic, Partitions: append([]int32{}, partitions...), StartOffset: -1,
		EndOffset: -1, What: topic + ": " + fmt.Sprintf(format, args...)}
}

// OmitOffsets describes offsets of the target that are omitted.
func (t Target) OmitOffsets(reason OmissionReason, start, end int64, format string, args ...any) Omission {
	return Omission{Reason: reason, Topic: t.Topic, Partitions: []int32{t.Partition}, StartOffset: start, EndOffset: end,
		What: t.Name() + ": " + fmt.Sprintf(format, args...), Dir: t.Dir}
}

// OmitCorrupt says that a scan has skipped corrupt batches, whose offsets cannot be trusted.
func (t Target) OmitCorrupt() Omission {
	return t.OmitOffsets(Corrupt, -1, -1, "corrupt batches were skipped; tidemark log verify lists them")
}

// Overlaps reports whether the omission can affect the offsets [from, to). A nil bound is open.
func (o Omission) Overlaps(from, to *int64) bool {
	return (from == nil || o.EndOffset < 0 || *from < o.EndOffset) && (to == nil || o.StartOffset < *to)
}

// FormatNumbers lists ascending numbers of partitions or brokers, as in "0-3, 7 and 8".
func FormatNumbers(numbers []int32) string {
	var items []string
	for len(numbers) > 0 {
		run := 1
		for run < len(numbers) && numbers[run] == numbers[run-1]+1 {
			run++
		}
		if run < 3 {
			items = append(items, fmt.Sprint(numbers[0]))
			numbers = numbers[1:]
		} else {
			items = append(items, fmt.Sprintf("%d-%d", numbers[0], numbers[run-1]))
			numbers = numbers[run:]
		}
	}
	if last := len(items) - 1; last > 0 && last < human.MaxListed {
		return strings.Join(items[:last], ", ") + " and " + items[last]
	}
	return human.List(items)
}
