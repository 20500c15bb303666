package web

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"tidemark/internal/observe/timeline"
	"tidemark/internal/offline/schemas"
	"tidemark/record"
)

// Limits of a key, a value and the headers together, in bytes.
const (
	listedBytes = 240       // in a list of records
	singleBytes = 256 << 10 // when one record is shown
	// headerBytes is what a header counts besides its text, so that the limit also holds for many empty ones.
	headerBytes = 28
)

// row is a record as the page shows it.
type row struct {
	Partition int32
	Offset    int64
	Address   string // of this record alone
	Time      string
	timestamp int64

	// A marker has only these two.
	Marker     string
	ProducerID int64

	Aborted     bool
	Key, Value  field
	Headers     []header
	MoreHeaders int64
}

type header struct {
	Key   clientName
	Value field
}

// field is a key or value: text if it is text, and otherwise hexadecimal.
type field struct {
	Null, Hex bool
	Text      string
	Size      int64  // is set if Text is only the start
	Format    string // of the schema that decoded it
	Remark    string // why all or a part is not decoded
}

func (v *view) newRow(partition int32, r timeline.Record) row {
	out := row{Partition: partition, Offset: r.Offset, Address: v.addressAt(partition, r.Offset, showRecord),
		Time: v.format(r.Timestamp, toMilli), timestamp: r.Timestamp}
	if r.Batch.IsControl() {
		kind, _ := record.ParseControlKey(r.Key)
		out.Marker, out.ProducerID = strings.ToLower(kind.String()), r.Batch.ProducerID
		return out
	}
	limit := listedBytes
	if v.show == showRecord && len(v.loaded) == 1 {
		limit = singleBytes
	}
	out.Aborted = r.Aborted
	out.Key, out.Value = v.decode(r, schemas.KeyHeader, r.Key, limit), v.decode(r, schemas.ValueHeader, r.Value, limit)
	out.Headers = firstHeaders(r.Headers, limit)
	out.MoreHeaders = int64(len(r.Headers) - len(out.Headers))
	return out
}

// firstHeaders returns the headers up to the one that passes the limit.
func firstHeaders(all []record.RecordHeader, limit int) (shown []header) {
	used := 0
	for _, h := range all {
		one := header{newClientName(string(atMost(h.Key, maxName+1))), newField(h.Value, limit)}
		shown = append(shown, one)
		if used += headerBytes + len(one.Key.Text) + len(one.Value.Text); used > limit {
			break
		}
	}
	return shown
}

func newField(data []byte, limit int) field {
	head := atMost(data, limit+1)
	binary := func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) }
	f := field{Null: data == nil, Hex: !utf8.Valid(data) || bytes.ContainsFunc(head, binary)}
	if f.Hex {
		f.Text = clip(fmt.Sprintf("% x", head), limit)
	} else {
		f.Text = clip(string(head), limit)
	}
	if len(data) > limit {
		f.Size = int64(len(data))
	}
	return f
}
