package inspect

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sort"
	"sync/atomic"
	"unicode/utf8"

	"tidemark/internal/offline/schemas"
	"tidemark/internal/offline/target"
	"tidemark/internal/storage/commitlog"
	"tidemark/record"
	"tidemark/vfs"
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
	Aborted     bool   `json:"aborted,omitempty"`
}

// LargestRecords collects the largest records.
type LargestRecords struct {
	By    string // "key", "value" or "headers"; anything else selects the whole record
	Limit int    // at least 1
	// Records is sorted, largest first. Among equals, those that were added first win. Sizes of 0 are omitted.
	Records []*LargeRecord
}

// Scan adds the largest selected records of a partition.
func (t *LargestRecords) Scan(fsys vfs.FS, from target.Target, cfg commitlog.Config, o CatOptions,
	registry *schemas.Registry) error {
	var floor atomic.Int64
	floor.Store(t.floor())
	ranked := slices.Index([]string{"key", "value", "headers"}, t.By)
	o.matters = func(r *record.Record) bool {
		sizes := sizesOf(r)
		if ranked >= 0 {
			return sizes[ranked] > floor.Load()
		}
		return sizes[0]+sizes[1]+sizes[2] > floor.Load()
	}
	describe := func(out []byte, _ *record.Header, r *record.Record) []byte {
		for _, n := range sizesOf(r) {
			out = binary.BigEndian.AppendUint32(out, uint32(n))
		}
		if r.Key == nil {
			return out
		}
		return append(append(out, hasKey), startOf(r.Key, maxKeyStart)...)
	}
	return Extract(fsys, from, cfg, o, registry, describe, func(found Line) error {
		t.insert(parseLarge(found))
		floor.Store(t.floor())
		return nil
	})
}

const (
	maxKeyStart = 40
	hasKey      = 1 // precedes the key in the text of a line, because a null key differs from an empty one
)

// sizesOf returns the sizes of the key, the value and the headers.
func sizesOf(r *record.Record) [3]int64 {
	sizes := [3]int64{int64(len(r.Key)), int64(len(r.Value))}
	for _, h := range r.Headers {
		sizes[2] += int64(len(h.Key) + len(h.Value))
	}
	return sizes
}

func withSizes(sizes [3]int64) LargeRecord {
	return LargeRecord{Type: "large", KeyBytes: sizes[0], ValueBytes: sizes[1], HeaderBytes: sizes[2],
		Bytes: sizes[0] + sizes[1] + sizes[2]}
}

func parseLarge(found Line) *LargeRecord {
	var sizes [3]int64
	text := found.Text
	for i := range sizes {
		sizes[i] = int64(binary.BigEndian.Uint32(text))
		text = text[4:]
	}
	l := withSizes(sizes)
	l.Topic, l.Partition = found.Topic, found.Partition
	l.Offset = found.Offset
	l.Timestamp = found.Timestamp
	l.Aborted = found.Aborted
	if len(text) > 0 {
		l.KeyStart = bytes.Clone(text[1:])
	}
	return &l
}

// floor returns the size that a record must exceed to enter the list.
func (t *LargestRecords) floor() int64 {
	if len(t.Records) < t.Limit {
		return 0
	}
	return t.size(t.Records[t.Limit-1])
}

func (t *LargestRecords) insert(l *LargeRecord) {
	size := t.size(l)
	if rank := sort.Search(len(t.Records), func(i int) bool { return t.size(t.Records[i]) < size }); rank < t.Limit {
		t.Records = slices.Insert(t.Records[:min(len(t.Records), t.Limit-1)], rank, l)
	}
}

func (t *LargestRecords) size(l *LargeRecord) int64 {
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

// startOf copies the first bytes of data without splitting a character.
func startOf(data []byte, most int) []byte {
	end := min(len(data), most)
	for end < len(data) && end > most-utf8.UTFMax && !utf8.RuneStart(data[end]) {
		end--
	}
	return bytes.Clone(data[:end])
}
