package inspect

import (
	"bytes"
	"slices"
	"sort"
	"unicode/utf8"

	"tidemark/internal/offline/target"
)

// LargeRecord gives the sizes of a record's parts, without compression and framing.
type LargeRecord struct {
	Type        string `json:"type"` // "large"
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	Offset      int64  `json:"offset"`
	Timestamp   int64  `json:"timestamp"`
	Bytes       int64  `json:"bytes"` // the sum of the next three
	KeyBytes    int64  `json:"keyBytes"`
	ValueBytes  int64  `json:"valueBytes"`
	HeaderBytes int64  `json:"headerBytes"`
	KeyStart    Text   `json:"keyStart"`
}

// Top collects the largest records.
type Top struct {
	By    string // "key", "value" or "headers"; anything else stands for the whole record
	Limit int    // at least 1
	// Records is sorted, largest first. Among equals, those that were added first win. Sizes of 0 are left out.
	Records []*LargeRecord
}

// Add offers a record of a partition.
func (t *Top) Add(from target.Target, r Record) {
	l := LargeRecord{Type: "large", Topic: from.Topic, Partition: from.Partition, Offset: r.Offset,
		Timestamp: r.Timestamp, KeyBytes: int64(len(r.Key)), ValueBytes: int64(len(r.Value))}
	for _, h := range r.Headers {
		l.HeaderBytes += int64(len(h.Key) + len(h.Value))
	}
	l.Bytes = l.KeyBytes + l.ValueBytes + l.HeaderBytes
	size := t.size(&l)
	rank := sort.Search(len(t.Records), func(i int) bool { return t.size(t.Records[i]) < size })
	if rank < t.Limit && size > 0 {
		l.KeyStart = keyStart(r.Key)
		t.Records = slices.Insert(t.Records[:min(len(t.Records), t.Limit-1)], rank, new(l))
	}
}

func (t *Top) size(l *LargeRecord) int64 {
	switch t.By {
	case "key":
		return l.KeyBytes
	case "value":
		return l.ValueBytes
	case "headers":
		return l.HeaderBytes
	}
	return l.Bytes
}

// keyStart copies the first bytes of a key without splitting a character.
func keyStart(key []byte) []byte {
	const most = 40
	end := min(len(key), most)
	for end < len(key) && end > most-utf8.UTFMax && !utf8.RuneStart(key[end]) {
		end--
	}
	return bytes.Clone(key[:end])
}
