package filter

import (
	"bytes"
	"slices"

	"tidemark/record"
)

// Content holds the conditions that no index covers, and that need no decoding. The zero value selects every record.
type Content struct {
	Headers   []Header // the record must have all of these headers
	Producers []int64  // unless it is empty, the record must have one of these producer ids
}

// Matches reports whether a record of a batch meets the conditions.
func (c *Content) Matches(h *record.Header, r *record.Record) bool {
	return HasProducer(c.Producers, h) && HasHeaders(c.Headers, r)
}

// Header selects the records that have a header with exactly its name and one of its values.
type Header struct {
	Name   []byte
	Values [][]byte // nil matches every value, including null
}

func (h Header) matches(other record.RecordHeader) bool {
	equals := func(value []byte) bool { return other.Value != nil && bytes.Equal(value, other.Value) }
	return bytes.Equal(h.Name, other.Key) && (h.Values == nil || slices.ContainsFunc(h.Values, equals))
}

// HasHeaders reports whether a record matches all of the given headers.
func HasHeaders(all []Header, r *record.Record) bool {
	for _, h := range all {
		if !slices.ContainsFunc(r.Headers, h.matches) {
			return false
		}
	}
	return true
}

// HasProducer reports whether a batch has one of the producer ids, or whether there are none.
func HasProducer(ids []int64, h *record.Header) bool {
	return len(ids) == 0 || slices.Contains(ids, h.ProducerID)
}
